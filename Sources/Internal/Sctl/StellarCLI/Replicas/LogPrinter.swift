import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform

/// Formats log records for `sctl logs`, and prefixes each line with its replica.
struct LogPrinter {
    /// Colours that are readable on dark and light backgrounds (ECMA-48 cyan, yellow, green, magenta and blue).
    private static let colours = [36, 33, 32, 35, 34]

    var isJSON = false
    var showsNames = true
    var showsTimes = false
    var isColoured = false
    var isRaw = true

    private var width = 0
    private var order: [String] = []
    /// The prefix of each replica at the current width.
    private var prefixes: [String: [UInt8]] = [:]

    init(
        isJSON: Bool = false,
        showsNames: Bool = true,
        showsTimes: Bool = false,
        isColoured: Bool = false,
        isRaw: Bool = true
    ) {
        (self.isJSON, self.showsNames, self.showsTimes) = (isJSON, showsNames, showsTimes)
        (self.isColoured, self.isRaw) = (isColoured, isRaw)
    }

    mutating func lines(of batch: LogBatch<LogLine>) -> [UInt8] { lines(batch.records) }

    mutating func lines(_ records: [ReplicaLogRecord]) -> [UInt8] {
        var text: [UInt8] = []
        for record in records {
            if isJSON {
                text += JSONNode(record.json).text(indented: false).utf8
            } else {
                if showsTimes, record.hasTime { text += "\(record.time.text) ".utf8 }
                if showsNames { text += prefix(of: record.replica) }
                text += isRaw ? Array(record.text) : Array(visible(Array(record.text)).utf8)
            }
            text.append(UInt8(ascii: "\n"))
        }
        return text
    }

    private mutating func prefix(of replica: String) -> [UInt8] {
        if let known = prefixes[replica] { return known }
        if !order.contains(replica) { order.append(replica) }
        let label: String = Self.label(of: replica)
        if label.count > width {
            width = label.count
            prefixes = [:]
        }
        let name: String = label + String(repeating: " ", count: width - label.count) + " | "
        let colour: Int = Self.colours[(order.firstIndex(of: replica) ?? 0) % Self.colours.count]
        let bytes: [UInt8] = Array((isColoured ? "\u{1B}[\(colour)m\(name)\u{1B}[0m" : name).utf8)
        prefixes[replica] = bytes
        return bytes
    }

    /// The replica's ID, or a name such as `shop.migrate #1` for the run of a job.
    private static func label(of replica: String) -> String {
        guard let id = ContainerID(replica), let run = id.runNumber else { return replica.singleLine }
        return "\(id.app).\(id.service) #\(run)"
    }

    /// Sanitizes a line for the terminal. Colour codes are kept if colour is on; other control characters are replaced.
    private func visible(_ line: [UInt8]) -> String {
        // A container with a terminal ends its lines with CR LF.
        let line = line.dropLast(line.last == UInt8(ascii: "\r") ? 1 : 0)
        var (result, rest) = ("", String(decoding: line, as: UTF8.self)[...])
        while let start = rest.firstIndex(of: "\u{1B}") {
            result += String(rest[..<start]).printable
            let sequence = rest[start...].prefixMatch(of: /\u{1B}\[[0-9;]*m/)
            result += sequence.map { isColoured ? String($0.output) : "" } ?? "\u{FFFD}"
            rest = rest[(sequence?.range.upperBound ?? rest.index(after: start))...]
        }
        return result + String(rest).printable
    }
}

extension String {
    /// The string with control characters replaced. Tabs are kept, because logs use them for columns.
    fileprivate var printable: String {
        String(String.UnicodeScalarView(unicodeScalars.map { $0.isControl && $0 != "\t" ? "\u{FFFD}" : $0 }))
    }
}
