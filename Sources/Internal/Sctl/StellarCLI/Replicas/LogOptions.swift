import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

/// The filtering options that `sctl logs` and `sctl events` share.
struct LogOptions: ParsableArguments {
    @Flag(name: [.long, .customShort("f")], help: "Keep printing new lines as they arrive.")
    var follow = false

    @Option(
        name: .lineCount,
        help: ArgumentHelp(
            "Show only this many of the last lines of each replica, or of the last events. (default: all)",
            valueName: "lines"
        )
    )
    var lines: String?

    var last: UInt32? { lines.flatMap { UInt32($0) } }

    @Option(
        name: .long,
        help: ArgumentHelp(
            "Show only lines after this time, such as 10m (ten minutes ago), 14:30 or 2026-12-23T14:00:00.",
            valueName: "time"
        )
    )
    var since: String?

    @Option(
        name: .long,
        help: ArgumentHelp("Show only lines before this time, in the same format as --since.", valueName: "time")
    )
    var until: String?

    @Option(node: "Show only lines from this node.")
    var node: String?

    func validate() throws {
        if let lines, lines != "all", last == nil {
            throw ValidationError("invalid number of lines \"\(lines)\"; use a number, or all")
        }
        _ = try query([])
    }

    func query(_ names: [String]) throws -> LogQuery {
        // A Date is less precise than a log's timestamps. The margin keeps a line whose exact timestamp was given.
        func date(_ time: Google_Protobuf_Timestamp, margin: Double) -> Date {
            max(time.date + (time.nanos == 0 ? 0 : margin), Date(timeIntervalSince1970: 0))
        }
        var query = LogQuery(names: names, last: last.map(Int.init), follow: follow)
        query.node = node
        query.allowsMissingNodes = true
        if let since { query.since = date(try LogMoment.parse(since, "--since"), margin: -0.5e-6) }
        if let until { query.until = date(try LogMoment.parse(until, "--until"), margin: 0.5e-6) }
        return query
    }
}

extension NameSpecification {
    /// `--lines 5`, `--tail 5`, `-n 5` and `-n5`.
    static var lineCount: Self { [.customLong("lines"), .customLong("tail"), .customShort("n", allowingJoined: true)] }
}

/// Parses the values of `--since` and `--until`: a duration ago (`10m`), `14:30`, `2026-12-23` or
/// `2026-12-23T14:30:05`. Times are local unless they end in `Z`.
enum LogMoment {
    /// - Throws: A `ValidationError` that mentions `option` if `text` is not a valid time.
    static func parse(_ text: String, _ option: String) throws -> Google_Protobuf_Timestamp {
        if let ago = GoDuration.parse(text), ago >= .zero {
            return .with { $0.seconds = Int64(time(nil)) - ago.components.seconds }
        }
        // Accept RFC 3339, which `logs --timestamps` and the daemon's log print.
        if let exact = try? Google_Protobuf_Timestamp(jsonString: "\"\(text)\"") { return exact }
        guard let seconds = seconds(text) else {
            throw ValidationError("\(option): invalid time \"\(text)\"; use 10m, 14:30 or 2026-12-23T14:30:00")
        }
        return .with { $0.seconds = seconds }
    }

    private static func seconds(_ text: String) -> Int64? {
        let isUTC = text.hasSuffix("Z")
        let parts = (isUTC ? text.dropLast() : text[...]).split(omittingEmptySubsequences: false) { "T ".contains($0) }
        guard let first = parts.first, parts.count <= 2 else { return nil }
        // The date defaults to today, and the time to midnight.
        var (now, moment) = (time(nil), tm())
        localtime_r(&now, &moment)
        (moment.tm_hour, moment.tm_min, moment.tm_sec, moment.tm_isdst) = (0, 0, 0, -1)
        if first.contains("-") {
            guard let date = numbers(first, "-", [1970...9999, 1...12, 1...31]), date.count == 3 else { return nil }
            (moment.tm_year, moment.tm_mon, moment.tm_mday) = (date[0] - 1900, date[1] - 1, date[2])
        }
        if let clock = parts.last, clock.contains(":") {
            guard let clock = numbers(clock, ":", [0...23, 0...59, 0...60]), clock.count >= 2 else { return nil }
            (moment.tm_hour, moment.tm_min, moment.tm_sec) = (clock[0], clock[1], clock.count > 2 ? clock[2] : 0)
        } else if parts.count == 2 || !first.contains("-") {
            return nil
        }
        return Int64(isUTC ? timegm(&moment) : mktime(&moment))
    }

    private static func numbers(_ text: Substring, _ separator: Character, _ ranges: [ClosedRange<Int32>]) -> [Int32]? {
        let parts = text.split(separator: separator, omittingEmptySubsequences: false)
        guard parts.count <= ranges.count else { return nil }
        let numbers = zip(parts, ranges).compactMap { part, range in
            Int32(part).flatMap { range.contains($0) ? $0 : nil }
        }
        return numbers.count == parts.count ? numbers : nil
    }
}

/// The nodes that a stream of log lines or events lacks.
struct LogGaps {
    let globals: GlobalOptions
    /// Whether the stream may never end, so that the user has to be warned at once.
    let isFollowing: Bool
    private var missing: [ClusterMissingNode] = []

    init(_ globals: GlobalOptions, isFollowing: Bool) {
        self.globals = globals
        self.isFollowing = isFollowing
    }

    /// Reports the missing nodes of a batch. With JSON output, they are a record in the stream.
    mutating func add<Entry>(from batch: LogBatch<Entry>) {
        guard !batch.missing.isEmpty else { return }
        missing = (missing + batch.missing).merged
        if globals.output == .json, globals.style != .name {
            Console.current.writeRecords(Array((batch.missing.record.text(indented: false) + "\n").utf8))
        }
        if isFollowing { for node in batch.missingNodes { Console.current.warn(node.description) } }
    }

    /// Throws if the stream was partial.
    func finish() throws { try missing.requireNone() }
}
