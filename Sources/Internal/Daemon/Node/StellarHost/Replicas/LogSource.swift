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
    ///
    /// - Parameter onSearch: Is called repeatedly during a long search.
    func next(onSearch: () async throws -> Void) async throws -> [ReplicaLogRecord]
}

/// Reads one log: either a replica's output or a node's events.
final class ReplicaLog: LogSource {
    /// The lines to read. Times are in nanoseconds since 1970.
    struct Span: Sendable {
        var since: Int64 = 0
        var until = Int64.max
        /// The number of lines to read from the end; nil for all.
        var last: Int?
        /// For a replica's output, the texts of which a line must contain one.
        var literals: LogLiterals?
    }

    private struct State: Sendable {
        var reader: LogReader
        /// The number of last lines to move to before the first read.
        var last: Int?
        var stdout: LogSieve?
        var stderr: LogSieve?
    }

    /// The replica's id; nil for an event log, in which each line starts with its subject.
    let id: String?
    private let node: String
    /// The subjects to include from an event log; empty for all.
    private let selections: [Selection]
    private let path: String
    private let retainedPath: String?
    private let state: Mutex<State>

    /// - Parameter retainedPath: Where the log is kept while its container does not exist.
    convenience init(_ id: String, on node: String, at path: String, or retainedPath: String? = nil, _ span: Span) {
        self.init(id: id, selections: [], node: node, path: path, retainedPath: retainedPath, span: span)
    }

    /// Creates a reader for a node's event log.
    convenience init(events path: String, about selections: [Selection], on node: String, _ span: Span) {
        self.init(id: nil, selections: selections, node: node, path: path, retainedPath: nil, span: span)
    }

    private init(id: String?, selections: [Selection], node: String, path: String, retainedPath: String?, span: Span) {
        self.id = id
        self.node = node
        self.selections = selections
        self.path = path
        self.retainedPath = retainedPath
        let times: LogTimeRange = LogTimeRange(since: span.since, until: span.until)
        var reader: LogReader = LogReader(path, or: retainedPath, times: times)
        reader.stopAtCurrentEnd()
        // The view role must not search events, which are redacted only later.
        let sieve: LogSieve? = id == nil ? nil : span.literals.map { LogSieve($0) }
        state = Mutex(State(reader: reader, last: span.last, stdout: sieve, stderr: sieve))
    }

    /// Extends the reader to include lines that were written since it started.
    func goOn() { state.withLock { $0.reader.goOn() } }

    func next(onSearch: () async throws -> Void = {}) async throws -> [ReplicaLogRecord] {
        while let records = try await blocking({ [self] in search() }) {
            if !records.isEmpty {
                let starts: [Int64] = id == nil ? [] : startTimes()
                return records.map { message($0, starts) }
            }
            try await onSearch()
        }
        return []
    }

    /// See ``LogReader/search(for:)``.
    private func search() -> [LogRecord]? {
        state.withLock { state in
            if let last = state.last.take() { state.reader.skip(toLast: last, where: isSelected) }
            var stdout: LogSieve? = state.stdout
            var stderr: LogSieve? = state.stderr
            let records: [LogRecord]? = state.reader.search { (record: RawLogRecord) -> Bool in
                guard isSelected(record) else { return false }
                switch record.stream {
                case .stdout: return stdout?.keeps(record.text, isPartial: !record.isEnd) ?? true
                case .stderr: return stderr?.keeps(record.text, isPartial: !record.isEnd) ?? true
                }
            }
            state.stdout = stdout
            state.stderr = stderr
            return records
        }
    }

    private func startTimes() -> [Int64] {
        let starts = LogStarts.read(of: path)
        return starts.isEmpty ? retainedPath.map(LogStarts.read) ?? [] : starts
    }

    private static func timestamp(_ nanoseconds: Int64) -> Google_Protobuf_Timestamp {
        .with { ($0.seconds, $0.nanos) = (nanoseconds / 1_000_000_000, Int32(nanoseconds % 1_000_000_000)) }
    }

    private func isSelected(_ record: RawLogRecord) -> Bool {
        guard !selections.isEmpty else { return true }
        // Selecting an app includes its replicas' events. Selecting a replica includes its app's events.
        let subject = String(decoding: subject(of: record.text), as: UTF8.self)
        if let replica = ContainerID(subject) { return selections.contains { $0.contains(replica) } }
        guard let whole = Selection(subject) else { return false }
        return selections.contains {
            $0.app == whole.app && ($0.service == nil || whole.service == nil || $0.service == whole.service)
        }
    }

    /// Returns an event's subject; empty for a replica's output.
    private func subject<Text: Collection<UInt8>>(of text: Text) -> Text.SubSequence {
        text.prefix { id == nil && $0 != UInt8(ascii: " ") }
    }

    /// - Parameter starts: from ``LogStarts``.
    private func message(_ record: LogRecord, _ starts: [Int64]) -> ReplicaLogRecord {
        .with { message in
            let subject = subject(of: record.text)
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
    ///
    /// During a long search it sends empty batches, so that another node does not take this one for unreachable.
    func run(to send: ([ReplicaLogRecord]) async throws -> Void) async throws {
        var heads: [Head] = []
        for source in sources {
            var head = Head(
                source: source,
                records: try await source.next(onSearch: { try await send([]) })[...],
                time: 0
            )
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
            heads[first].records = try await heads[first].source.next(onSearch: { try await send([]) })[...]
            heads[first].advance()
            if heads[first].records.isEmpty { heads.remove(at: first) }
        }
        if !batch.isEmpty { try await send(batch) }
    }
}
