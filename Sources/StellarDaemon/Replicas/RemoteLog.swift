import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarSystem
import SwiftProtobuf
import Synchronization

/// What another node sends of its replicas' logs.
final class RemoteLog: LogSource {
    /// A node that does not respond delays the others for no longer.
    private static let firstLimit = Duration.seconds(3)
    /// It may have to search through large files.
    private static let limit = Duration.seconds(30)

    private struct State {
        var hasResponded = false
        /// Since when a response is awaited.
        var waiting: ContinuousClock.Instant?
        var problem: String?
        /// Whether the node answered that it has none of the requested logs, which is not a failure.
        var hasNoLogs = false
    }

    private let node: String
    private let responses: RPCResponses<ReplicaLogsResponse>
    private let clock: HostClock
    private let state = Mutex(State())

    init(node: String, responses: RPCResponses<ReplicaLogsResponse>, clock: HostClock) {
        self.node = node
        self.responses = responses
        self.clock = clock
    }

    /// Why something of it is missing, in words.
    var failure: String? { state.withLock { $0.problem } }

    /// Returns when a response does not come in time, or when cancelled.
    func hold() async {
        while (try? await clock.sleep(for: .milliseconds(50))) != nil {
            let isLate = state.withLock { state in
                let limit = state.hasResponded ? Self.limit : Self.firstLimit
                guard let waiting = state.waiting, clock.now - waiting > limit else { return false }
                state.problem = "\(node) does not respond"
                return true
            }
            if isLate { return }
        }
    }

    func next() async throws -> [ReplicaLogRecord] {
        state.withLock { $0.waiting = clock.now }
        defer { state.withLock { $0.waiting = nil } }
        do {
            var iterator = responses.makeAsyncIterator()
            while let response = try await iterator.next(), !response.live {
                state.withLock { ($0.hasResponded, $0.waiting) = (true, clock.now) }
                if !response.records.isEmpty { return response.records }
            }
        } catch {
            record(error)
        }
        return []
    }

    private func record(_ error: any Error) {
        let cause = Cause(of: error)
        state.withLock { state in
            if cause.code == .notFound {
                state.hasNoLogs = true
            } else {
                state.problem = state.problem ?? "\(node): \(cause.message)"
            }
        }
    }

    /// Passes on what is new, until the node is gone.
    func follow(_ send: ReplicaLogs.Send) async throws {
        var iterator = responses.makeAsyncIterator()
        while true {
            var next: ReplicaLogsResponse?
            do { next = try await iterator.next() } catch { record(error) }
            guard let next else { break }
            if !next.live { try await send(next) }
        }
        guard !Task.isCancelled, !state.withLock({ $0.hasNoLogs }) else { return }
        try await send(.with { $0.warning = "lost the connection to \(node)" })
    }
}
