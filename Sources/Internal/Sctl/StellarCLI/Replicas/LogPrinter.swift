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
    var pattern: Regex<AnyRegexOutput>?
    /// If set, lines are buffered, and ``flush()`` returns only this many of the last ones.
    var last: Int?

    private var kept: [[UInt8]] = []
    private var width = 0
    private var order: [String] = []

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

    mutating func lines(of batch: LogBatch<LogLine>) -> [UInt8] {
        let past = batch.isCaughtUp ? flush() : []
        return past + lines(batch.records)
    }

    mutating func lines(_ records: [ReplicaLogRecord]) -> [UInt8] {
        var text: [UInt8] = []
        for record in records {
            let line = Array(record.text)
            if let pattern, String(decoding: line, as: UTF8.self).firstMatch(of: pattern) == nil { continue }
            let shown = shown(record, line)
            if let last {
                kept.append(shown)
                if kept.count > last * 2 + 100 { kept.removeFirst(kept.count - last) }
            } else {
                text += shown
            }
        }
        return text
    }

    /// Returns the buffered lines and stops buffering.
    mutating func flush() -> [UInt8] {
        guard let last else { return [] }
        defer { (kept, self.last) = ([], nil) }
        return Array(kept.suffix(last).joined())
    }

    private mutating func shown(_ record: ReplicaLogRecord, _ line: [UInt8]) -> [UInt8] {
        if isJSON { return Array((JSONNode(record.json).text(indented: false) + "\n").utf8) }
        var start = ""
        if showsTimes, record.hasTime { start += record.time.text + " " }
        if showsNames {
            if !order.contains(record.replica) { order.append(record.replica) }
            let label = Self.label(of: record.replica)
            width = max(width, label.count)
            let name = label + String(repeating: " ", count: width - label.count) + " | "
            let colour = Self.colours[(order.firstIndex(of: record.replica) ?? 0) % Self.colours.count]
            start += isColoured ? "\u{1B}[\(colour)m\(name)\u{1B}[0m" : name
        }
        return Array(start.utf8) + (isRaw ? line : Array(visible(line).utf8)) + [UInt8(ascii: "\n")]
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
