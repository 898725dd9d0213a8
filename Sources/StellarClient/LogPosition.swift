import StellarAPI
import StellarPlatform
import SwiftProtobuf

/// How far a log has been read, so that another node can continue it without gaps or repeats.
struct LogPosition {
    /// The time of a stream's last record, and the number of records with that time.
    private typealias Mark = (time: Google_Protobuf_Timestamp, count: Int)

    /// The texts of a search. Nodes differ in which other records they send, so those are not counted.
    private let literals: LogLiterals?
    private var marks: [LogLineJoiner.Source: Mark] = [:]
    /// What the current request is going to send again.
    private var repeats: [LogLineJoiner.Source: Mark] = [:]
    private var liveSince: Date?
    /// The time of each node's newest past record.
    private var pastEnds: [String: Date] = [:]
    /// Whether the current request also returns the older records that the first one left out because of `last`.
    private var isWidened = false

    init(literals: LogLiterals? = nil) { self.literals = literals }

    mutating func resume(_ first: ReplicaLogsRequest) -> ReplicaLogsRequest {
        repeats = marks
        guard let liveSince else { return first }
        var request = first
        isWidened = first.hasLast
        request.clearLast()
        if let earliest = marks.values.map(\.time).min(by: { $0.date < $1.date }) {
            request.since = earliest
        } else if liveSince >= first.since.date {
            request.since = .init(date: liveSince)
        }
        return request
    }

    /// Returns the records that are new.
    mutating func advance(over response: ReplicaLogsResponse, now: Date) -> [ReplicaLogRecord] {
        if response.live, liveSince == nil {
            liveSince = now
            pastEnds = Dictionary(marks.map { ($0.key.node, $0.value.time.date) }, uniquingKeysWith: max)
        }
        return response.records.filter { record in
            let source = LogLineJoiner.Source(of: record)
            if isWidened, marks[source] == nil, let end = pastEnds[record.node], record.time.date <= end {
                return false
            }
            let weight: Int = record.partial || literals?.occur(in: record.text) != false ? 1 : 0
            if let (time, count) = repeats[source] {
                if record.time == time { repeats[source]?.count -= weight }
                if record.time == time ? count > 0 : record.time.date <= time.date { return false }
                repeats[source] = nil
            }
            let earlier: Int = marks[source].map { $0.time == record.time ? $0.count : 0 } ?? 0
            marks[source] = (record.time, earlier + weight)
            return true
        }
    }
}
