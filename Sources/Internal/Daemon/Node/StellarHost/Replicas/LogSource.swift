import StellarAPI
import StellarCore
import StellarLogs
import StellarState
import StellarSystem
import SwiftProtobuf
import Synchronization

/// A source of log records in chronological order.
protocol LogSource: Sendable {
    /// Returns the next records, or an empty array at the current end of the log.
    func next() async throws -> [ReplicaLogRecord]
}

/// Reads one log: either a replica's output or a node's events.
final class ReplicaLog: LogSource {
    /// The range of lines to read. Times are in nanoseconds since 1970.
    struct Span: Sendable, Hashable {
        var since: Int64 = 0
        var until = Int64.max
        /// The number of lines to read from the end; nil for all.
        var last: Int?
    }

    /// The replica's id; nil for an event log, in which each line starts with its subject.
    let id: String?
    private let node: String
    private let span: Span
    /// The subjects to include from an event log; empty for all.
    private let selections: [Selection]
    private let path: String
    private let retainedPath: String?
    private let reader: Mutex<LogReader>
    /// The number of lines to skip before the requested tail; nil until it has been computed.
    private let surplus = Mutex<Int?>(nil)
    /// The maximum number of lines to buffer in memory.
    private static let fewLines = 1000

    /// - Parameter retainedPath: Where the log is kept while its container does not exist.
    init(_ id: String, on node: String, at path: String, or retainedPath: String? = nil, _ span: Span) {
        (self.id, self.node, self.span, selections) = (id, node, span, [])
        self.path = path
        self.retainedPath = retainedPath
        reader = Mutex(LogReader(path, or: retainedPath))
        reader.withLock { $0.stopAtCurrentEnd() }
    }

    /// Creates a reader for a node's event log.
    init(events path: String, about selections: [Selection], on node: String, _ span: Span) {
        (id, self.node, self.span, self.selections) = (nil, node, span, selections)
        self.path = path
        retainedPath = nil
        reader = Mutex(LogReader(path))
        reader.withLock { $0.stopAtCurrentEnd() }
    }

    /// Extends the reader to include lines that were written since it started.
    func goOn() { reader.withLock { $0.goOn() } }

    func next() async throws -> [ReplicaLogRecord] {
        while true {
            let records = try await blocking { [self] in read() }
            guard !records.isEmpty else { return [] }
            let starts = id == nil ? [] : startTimes()
            let wanted = records.filter(isWanted).map { message($0, starts) }
            // Lines are in chronological order, so stop once one is past the end of the range.
            guard wanted.isEmpty else { return wanted }
            guard records.last?.time ?? 0 <= span.until else { return [] }
        }
    }

    private func read() -> [LogRecord] {
        guard let last = span.last else { return reader.withLock { $0.next() } }
        return surplus.withLock { surplus in
            if surplus == nil, last <= Self.fewLines {
                let records = reader.withLock { $0.last(last, where: isWanted) }
                if records.reduce(0, { $0 + $1.text.count }) < LogReader.maximumLastBytes {
                    surplus = 0
                    return records
                }
                // The lines are too many or too long to buffer, so read them again.
                reader.withLock { $0.rewind() }
            }
            var rest = surplus ?? max(lines() - last, 0)
            defer { surplus = rest }
            while true {
                var records = reader.withLock { $0.next() }[...]
                guard rest > 0, !records.isEmpty else { return Array(records) }
                // A line can span several records.
                while rest > 0, let end = records.firstIndex(where: \.isEnd) {
                    if isWanted(records[end]) { rest -= 1 }
                    records = records[(end + 1)...]
                }
                if rest == 0, !records.isEmpty { return Array(records) }
            }
        }
    }

    private func startTimes() -> [Int64] {
        let starts = LogStarts.read(of: path)
        return starts.isEmpty ? retainedPath.map(LogStarts.read) ?? [] : starts
    }

    /// Returns the current number of lines.
    private func lines() -> Int {
        var all = LogReader(path, or: retainedPath)
        all.stopAtCurrentEnd()
        var count = 0
        while case let records = all.next(), !records.isEmpty {
            count += records.count { $0.isEnd && isWanted($0) }
        }
        return count
    }

    private static func timestamp(_ nanoseconds: Int64) -> Google_Protobuf_Timestamp {
        .with { ($0.seconds, $0.nanos) = (nanoseconds / 1_000_000_000, Int32(nanoseconds % 1_000_000_000)) }
    }

    private func isWanted(_ record: LogRecord) -> Bool {
        guard record.time == 0 || record.time >= span.since && record.time <= span.until else { return false }
        guard !selections.isEmpty else { return true }
        // Selecting an app includes its replicas' events. Selecting a replica includes its app's events.
        let subject = String(decoding: subject(of: record), as: UTF8.self)
        if let replica = ContainerID(subject) { return selections.contains { $0.contains(replica) } }
        guard let whole = Selection(subject) else { return false }
        return selections.contains {
            $0.app == whole.app && ($0.service == nil || whole.service == nil || $0.service == whole.service)
        }
    }

    /// Returns an event's subject; empty for a replica's output.
    private func subject(of record: LogRecord) -> ArraySlice<UInt8> {
        id == nil ? record.text.prefix { $0 != UInt8(ascii: " ") } : []
    }

    /// - Parameter starts: from ``LogStarts``.
    private func message(_ record: LogRecord, _ starts: [Int64]) -> ReplicaLogRecord {
        .with { message in
            let subject = subject(of: record)
            message.replica = id ?? String(decoding: subject, as: UTF8.self)
            message.node = node
            (message.isStderr, message.partial) = (record.stream == .stderr, !record.isEnd)
            let event = id == nil ? EventLog.parse(record.text.dropFirst(subject.count + 1)) : nil
            message.text = .init(event?.text ?? record.text[...])
            if let event { (message.eventType, message.eventFields) = (event.type, event.fields) }
            guard record.time > 0 else { return }
            message.time = Self.timestamp(record.time)
            if let start = starts.last(where: { $0 <= record.time }) { message.startedAt = Self.timestamp(start) }
        }
    }
}

extension ReplicaLogRecord {
    /// The record's time in nanoseconds since 1970; 0 if it is unknown.
    package var nanoseconds: Int64 { Self.nanoseconds(of: time) }
    /// The start time of the process that printed the record, in nanoseconds since 1970.
    package var runNanoseconds: Int64 { Self.nanoseconds(of: startedAt) }

    private static func nanoseconds(of time: Google_Protobuf_Timestamp) -> Int64 {
        max(min(time.seconds, Int64.max / 1_000_000_000 - 1), 0) * 1_000_000_000 + Int64(time.nanos)
    }
}

/// Merges several logs in chronological order.
struct LogMerge: Sendable {
    /// The maximum number of records in one message. Each record is up to 16 KiB.
    private static let batch = 200

    private struct Head {
        var source: any LogSource
        var records: ArraySlice<ReplicaLogRecord>
        /// The time of the source's next record. A record without a timestamp inherits that of the previous record.
        var time: Int64

        mutating func advance() { time = max(time, records.first?.nanoseconds ?? time) }
    }

    var sources: [any LogSource]

    /// Sends the merged records, and returns at the current end of the logs.
    func run(to send: ([ReplicaLogRecord]) async throws -> Void) async throws {
        var heads: [Head] = []
        for source in sources {
            var head = Head(source: source, records: try await source.next()[...], time: 0)
            head.advance()
            if !head.records.isEmpty { heads.append(head) }
        }
        var batch: [ReplicaLogRecord] = []
        while let first = heads.indices.min(by: { heads[$0].time < heads[$1].time }) {
            let next = heads.indices.filter { $0 != first }.map { heads[$0].time }.min() ?? .max
            // Take records from this source until another source has an earlier one.
            while let record = heads[first].records.first, heads[first].time <= next, batch.count < Self.batch {
                batch.append(record)
                heads[first].records.removeFirst()
                heads[first].advance()
            }
            if batch.count >= Self.batch {
                try await send(batch)
                batch = []
            }
            guard heads[first].records.isEmpty else { continue }
            heads[first].records = try await heads[first].source.next()[...]
            heads[first].advance()
            if heads[first].records.isEmpty { heads.remove(at: first) }
        }
        if !batch.isEmpty { try await send(batch) }
    }
}
