import FoundationEssentials
import StellarAPI
import StellarRPC
import Synchronization

/// Selects the log lines that contain a text, for one request.
///
/// This runs in the daemon, so it takes no regular expression, whose cost has no limit.
final class LogTextSearch: Sendable {
    private struct State: Sendable {
        var joiner: LogLineJoiner = LogLineJoiner()
        var tail: LogTail
    }

    /// Limits the memory for the last matches. It is enough for about 10,000 ordinary lines.
    private static let maximumBytes: Int = 4 << 20

    private let literals: LogLiterals
    private let state: Mutex<State>

    /// Changes the request into a search, and takes over its `last`. Returns nil if the text is empty.
    init?(for text: String, preparing request: inout ReplicaLogsRequest) throws {
        guard !text.isEmpty else { return nil }
        guard let literals = LogLiterals([Array(text.utf8)], ignoresCase: false) else {
            throw RPCError(.invalidArgument, "contains must have at most \(LogLiterals.maximumBytes) bytes")
        }
        self.literals = literals
        state = Mutex(State(tail: LogTail(count: Int(request.last), maximumBytes: Self.maximumBytes)))
        request.search(for: literals)
    }

    /// Returns the matching lines that can be sent now.
    func add(_ response: ReplicaLogsResponse) throws -> [ReplicaLogRecord] {
        try matches(among: state.withLock { $0.joiner.add(response.records) }, endsPast: response.live)
    }

    /// Returns the remaining matches. Call it after the last response.
    func finish() throws -> [ReplicaLogRecord] {
        try matches(among: state.withLock { $0.joiner.finish() }, endsPast: true)
    }

    private func matches(among lines: [ReplicaLogRecord], endsPast: Bool) throws -> [ReplicaLogRecord] {
        let found: [ReplicaLogRecord] = lines.filter { literals.occur(in: $0.text) }
        let ready: [ReplicaLogRecord] = state.withLock { $0.tail.add(found, endsPast: endsPast) }
        guard !endsPast || state.withLock({ $0.tail.isComplete }) else {
            throw RPCError(.outOfRange, "the matching lines exceed \(Self.maximumBytes >> 20) MiB; lower last")
        }
        return ready
    }
}
