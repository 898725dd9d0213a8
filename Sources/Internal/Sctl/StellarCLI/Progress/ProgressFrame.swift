import StellarAPI
import StellarCore

/// Renders a `ProgressModel` as lines that fit the terminal.
struct ProgressFrame {
    /// The range of useful progress bar widths. If there is less room than the minimum, the bar is omitted.
    private static let barWidths = 10...30
    /// The number of digest characters to show, the same as in Docker.
    private static let digestLength = 12
    private static let indent = "    "

    /// The lines of one row or download.
    private typealias Block = (condition: ProgressRow.Condition, lines: [String])

    /// The frame of a running command: at most `size.rows - 1` lines of at most `size.columns - 1` characters. The cursor
    /// needs the last row, and writing to the last column makes some terminals wrap.
    static func lines(_ model: ProgressModel, size: TerminalSize, elapsed: Duration = .zero) -> [String] {
        let columns = max(1, size.columns - 1)
        let blocks = blocks(model.downloads, columns: columns) + blocks(model.rows, columns: columns, at: elapsed)
        var room = max(0, size.rows - 2)
        var shown = blocks.map { _ in ArraySlice<String>() }
        for index in blocks.indices.sorted(by: { blocks[$0].condition > blocks[$1].condition }) {
            shown[index] = blocks[index].lines.prefix(room)
            room -= shown[index].count
        }
        let hidden = blocks.indices.count { shown[$0].count < blocks[$0].lines.count }
        let footer = status(of: model, at: elapsed) + (hidden > 0 ? ", … and \(hidden) more" : "")
        return Array(shown.joined()) + [footer.fitting(columns)]
    }

    /// The frame that stays on the screen. It is never redrawn, so it may be taller than the terminal.
    ///
    /// - Parameter failure: How the command ended, such as `Rolled back`; nil if it succeeded.
    static func finalLines(_ model: ProgressModel, columns: Int, elapsed: Duration, failure: String?) -> [String] {
        let columns = max(1, columns - 1)
        let rows = model.rows.filter { !$0.isOnlyPlanned && (failure != nil || $0.state != .starting) }
        // Failures come last, so that they do not scroll away.
        let ordered = rows.filter { $0.condition != .failed } + rows.filter { $0.condition == .failed }
        let blocks =
            blocks(model.downloads.filter(\.isDone), columns: columns)
            + blocks(ordered, columns: columns, at: elapsed, hasFailed: failure != nil)
        guard !blocks.isEmpty else { return [] }
        return blocks.flatMap(\.lines) + [(failure.map { "✘ \($0) after " } ?? "Finished in ") + time(elapsed)]
    }

    /// The elapsed time, or the countdown of a watch in which nothing has failed.
    private static func status(of model: ProgressModel, at elapsed: Duration) -> String {
        guard let end = model.watchEnd, elapsed < end, !model.hasFailed else { return "\(time(elapsed)) elapsed" }
        return "Watching for \((end - elapsed).countdown). Ctrl-C leaves the watch to the cluster"
    }

    private static func time(_ duration: Duration) -> String {
        GoDuration.format(.seconds(duration.components.seconds))
    }

    private static func blocks(_ downloads: [ProgressModel.Download], columns: Int) -> [Block] {
        downloads.map { ($0.isDone ? .removed : .busy, wrap(line($0, columns: columns), to: columns)) }
    }

    private static func blocks(
        _ rows: [ProgressRow],
        columns: Int,
        at now: Duration,
        hasFailed: Bool = false
    ) -> [Block] {
        let width = min(rows.map(\.title.count).max() ?? 0, columns / 2)
        return rows.map { row in
            let (mark, state) =
                switch row.condition {
                case .removed: ("-", row.displayState)
                case .done: ("✔", row.displayState)
                case .busy: ("•", hasFailed ? "unfinished" : row.displayState)
                case .failed: ("✘", "failed")
                }
            let elapsed = row.elapsed(at: now)
            let start =
                "\(mark) \(row.title.padded(to: width))  \(state)" + (row.node.isEmpty ? "" : "  on \(row.node)")
                + (elapsed < .seconds(1) ? "" : "  \(time(elapsed))")
            let whole = row.reason.isEmpty ? start : "\(start)  \(row.reason)"
            let parts = row.reason.isEmpty || whole.displayWidth <= columns ? [whole] : [start, indent + row.reason]
            return (row.condition, parts.flatMap { wrap($0, to: columns) })
        }
    }

    /// Breaks a line at spaces if possible, and indents the continuations.
    private static func wrap(_ text: String, to columns: Int) -> [String] {
        let indent = columns > 2 * Self.indent.count ? Self.indent : ""
        var lines: [String] = []
        var rest = text
        while rest.displayWidth > columns, rest.count > 1 {
            let fitting = max(1, rest.fitting(columns).count)
            let space = rest.prefix(fitting + 1).dropFirst(indent.count + 1).lastIndex(of: " ")
            let end = space ?? rest.index(rest.startIndex, offsetBy: fitting)
            lines.append(String(rest[..<end]))
            rest = indent + rest[end...].drop { $0 == " " }
        }
        return lines + [rest]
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
