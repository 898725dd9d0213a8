import NIOPosix
import StellarAPI
import StellarCore
import StellarLogs
import SwiftProtobuf
import Synchronization

/// Lines that are in the order of their times.
protocol LogSource: Sendable {
    /// The next records; none at the end of what there is now.
    func next() async throws -> [ReplicaLogRecord]
}

/// What the files of one log have: what a replica printed, or the events of a node.
final class ReplicaLog: LogSource {
    /// What a query says of the lines, in nanoseconds since 1970.
    struct Span: Sendable, Hashable {
        var since: Int64 = 0
        var until = Int64.max
        /// The number of last lines; nil is all.
        var last: Int?
    }

    /// The replica; nil where each line begins with what it is about.
    let id: String?
    private let node: String
    private let span: Span
    /// Only events about these; none is all.
    private let selections: [Selection]
    private let path: String
    private let reader: Mutex<LogReader>
    /// The number of lines that come before the last ones that are wanted; nil until that is known.
    private let surplus = Mutex<Int?>(nil)
    /// So many lines can be in memory together.
    private static let fewLines = 1000

    init(_ id: String, on node: String, at path: String, _ span: Span) {
        (self.id, self.node, self.span, selections) = (id, node, span, [])
        self.path = path
        reader = Mutex(LogReader(path))
        reader.withLock { $0.stopAtPresentEnd() }
    }

    /// The events of a node.
    init(events path: String, about selections: [Selection], on node: String, _ span: Span) {
        (id, self.node, self.span, self.selections) = (nil, node, span, selections)
        self.path = path
        reader = Mutex(LogReader(path))
        reader.withLock { $0.stopAtPresentEnd() }
    }

    /// Reads also what is new from now on.
    func goOn() { reader.withLock { $0.goOn() } }

    func next() async throws -> [ReplicaLogRecord] {
        while true {
            let records = try await NIOThreadPool.singleton.runIfActive { [self] in read() }
            guard !records.isEmpty else { return [] }
            let starts = id == nil ? [] : LogStarts.read(of: path)
            let wanted = records.filter(isWanted).map { message($0, starts) }
            // Later lines are later ones.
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
                // Long lines, like many, are not in memory together.
                reader.withLock { $0.rewind() }
            }
            var rest = surplus ?? max(lines() - last, 0)
            defer { surplus = rest }
            while true {
                var records = reader.withLock { $0.next() }[...]
                guard rest > 0, !records.isEmpty else { return Array(records) }
                // A line can have several parts.
                while rest > 0, let end = records.firstIndex(where: \.isEnd) {
                    if isWanted(records[end]) { rest -= 1 }
                    records = records[(end + 1)...]
                }
                if rest == 0, !records.isEmpty { return Array(records) }
            }
        }
    }

    /// The number of lines that there are now.
    private func lines() -> Int {
        var all = LogReader(path)
        all.stopAtPresentEnd()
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
        // Of an app: also the events of its replicas. Of a replica: also what people did with its app.
        let subject = String(decoding: subject(of: record), as: UTF8.self)
        return selections.contains { ContainerID(subject).map($0.contains) ?? ($0.app == subject) }
    }

    /// What an event is about; empty for the output of a replica.
    private func subject(of record: LogRecord) -> ArraySlice<UInt8> {
        id == nil ? record.text.prefix { $0 != UInt8(ascii: " ") } : []
    }

    /// - Parameter starts: from ``LogStarts``.
    private func message(_ record: LogRecord, _ starts: [Int64]) -> ReplicaLogRecord {
        .with { message in
            let subject = subject(of: record)
            message.replica = id ?? String(decoding: subject, as: UTF8.self)
            message.node = node
            (message.error, message.partial) = (record.stream == .stderr, !record.isEnd)
            message.text = .init(id == nil ? record.text.dropFirst(subject.count + 1) : record.text[...])
            guard record.time > 0 else { return }
            message.time = Self.timestamp(record.time)
            if let start = starts.last(where: { $0 <= record.time }) { message.run = Self.timestamp(start) }
        }
    }
}

extension ReplicaLogRecord {
    /// Nanoseconds since 1970; 0 where it is not known.
    var nanoseconds: Int64 { Self.nanoseconds(of: time) }
    /// When the process that printed the record started, in the same unit.
    var runNanoseconds: Int64 { Self.nanoseconds(of: run) }

    private static func nanoseconds(of time: Google_Protobuf_Timestamp) -> Int64 {
        max(min(time.seconds, Int64.max / 1_000_000_000 - 1), 0) * 1_000_000_000 + Int64(time.nanos)
    }
}

/// Joins several logs in the order of their times.
struct LogMerge: Sendable {
    /// The most records of one message: lines have up to 16 KiB.
    private static let batch = 200

    private struct Head {
        var source: any LogSource
        var records: ArraySlice<ReplicaLogRecord>
        /// Of its next record. One without a time belongs to the record before it.
        var time: Int64

        mutating func advance() { time = max(time, records.first?.nanoseconds ?? time) }
    }

    var sources: [any LogSource]

    /// Returns at the end of what there is now.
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
            // As many of it as come before the others.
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
