import StellarAPI
import StellarCore

/// Renders a `ProgressModel` as lines that fit the terminal.
struct ProgressFrame {
    /// The range of useful progress bar widths. If there is less room than the minimum, the bar is omitted.
    private static let barWidths = 10...30
    /// The number of digest characters to show, the same as in Docker.
    private static let digestLength = 12

    /// Returns at most `size.rows - 1` lines of at most `size.columns - 1` characters. The cursor needs the last row,
    /// and writing to the last column makes some terminals wrap.
    static func lines(_ model: ProgressModel, size: TerminalSize) -> [String] {
        let columns = max(1, size.columns - 1)
        let rows = max(1, size.rows - 1)
        let slots = model.slots.map { slotLine($0, model: model) }
        let downloads = model.downloads.map { ($0.isDone, line($0, columns: columns)) }
        return fit(downloads: downloads, slots: slots, rows: rows)
            .map { $0.fitting(columns) }
    }

    /// Fits the lines into `rows`. Drops finished downloads first and then the topmost lines, and says how many it hid.
    private static func fit(downloads: [(done: Bool, line: String)], slots: [String], rows: Int) -> [String] {
        let all = downloads.map(\.line) + slots
        guard all.count > rows else { return all }
        let busy = downloads.filter { !$0.done }.map(\.line)
        let kept = busy + slots
        let room = rows - 1
        return Array(kept.suffix(max(0, room))) + ["… and \(all.count - min(room, kept.count)) more"]
    }

    private static func slotLine(_ slot: ProgressModel.Slot, model: ProgressModel) -> String {
        let width = model.slots.reduce(0) { max($0, $1.name.count) }
        let padding = String(repeating: " ", count: width - slot.name.count)
        let mark =
            switch ReplicaState(rawValue: slot.state) {
            case .running?, .stopped?: "✔"
            case .failed?: "✘"
            default: "•"
            }
        let place = slot.node.isEmpty ? "" : "  on \(slot.node)"
        let message = slot.message.isEmpty ? "" : "  \(slot.message)"
        return "\(mark) \(slot.name)\(padding)  \(slot.displayState)\(place)\(message)"
    }

    private static func line(_ download: ProgressModel.Download, columns: Int) -> String {
        let name = short(download.name)
        let status = download.status.padded(to: 11)  // the length of "downloading", the longest status
        // The daemon reports no progress for unpacking, and a full bar would look like a finished pull.
        let isUnpacking = PullState(rawValue: download.status) == .unpacking
        guard download.total > 0, !download.isDone, !isUnpacking else { return "  \(name)  \(download.status)" }
        let done = HumanSize.format(UInt64(min(download.offset, download.total)))
        let size = "\(done) / \(HumanSize.format(UInt64(download.total)))"
        let room = columns - "  \(name)  \(status) []  \(size)".count
        guard room >= barWidths.lowerBound else { return "  \(name)  \(status)  \(size)" }
        let width = min(room, barWidths.upperBound)
        return "  \(name)  \(status) [\(bar(download, width: width))]  \(size)"
    }

    /// Draws a progress bar, such as `=====>    `.
    private static func bar(_ download: ProgressModel.Download, width: Int) -> String {
        let fraction = Double(min(download.offset, download.total)) / Double(download.total)
        let filled = Int(fraction * Double(width))
        guard filled < width else { return String(repeating: "=", count: width) }
        return String(repeating: "=", count: filled) + ">" + String(repeating: " ", count: width - filled - 1)
    }

    /// Abbreviates a digest. Returns any other name unchanged.
    private static func short(_ name: String) -> String {
        guard let colon = name.lastIndex(of: ":"), name.hasPrefix("sha") else { return name }
        return String(name[name.index(after: colon)...].prefix(digestLength))
    }
}

extension ProgressModel.Download {
    var isDone: Bool { [.done, .exists, .downloaded].contains(PullState(rawValue: status)) }
}

extension String {
    fileprivate func padded(to width: Int) -> String {
        count < width ? self + String(repeating: " ", count: width - count) : self
    }
}
