import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Receives the logs of another node's replicas.
final class RemoteLog: LogSource {
    static let unreachable = "it is unreachable"

    /// The timeout for the first response. It limits how long an unreachable node delays the others.
    private static let firstLimit = Duration.seconds(3)
    /// The timeout for later responses, for which the node may have to search large files.
    private static let limit = Duration.seconds(30)

    private struct State {
        var hasResponded = false
        /// The time at which the current wait for a response began.
        var waiting: ContinuousClock.Instant?
        var problem: String?
        /// Whether the node answered that it has none of the requested logs, which is not a failure.
        var hasNoLogs = false
    }

    private let node: String
    private let distance: NodeDistance
    private let responses: RPCResponses<ReplicaLogsResponse>
    private let clock: HostClock
    private let state = Mutex(State())

    init(node: NodeView, responses: RPCResponses<ReplicaLogsResponse>, clock: HostClock) {
        self.node = node.id
        distance = node.distance
        self.responses = responses
        self.clock = clock
    }

    /// A description of why some of the node's logs are missing; nil if none are.
    var failure: String? { state.withLock { $0.problem } }

    /// Waits until a response times out or the task is cancelled.
    func hold() async {
        while (try? await clock.sleep(for: .milliseconds(50))) != nil {
            let isLate = state.withLock { state in
                let limit = distance.timeout(state.hasResponded ? Self.limit : Self.firstLimit)
                guard let waiting = state.waiting, clock.now - waiting > limit else { return false }
                state.problem = Self.unreachable
                return true
            }
            if isLate { return }
        }
    }

    func next(onSearch: () async throws -> Void) async throws -> [ReplicaLogRecord] {
        state.withLock { $0.waiting = clock.now }
        defer { state.withLock { $0.waiting = nil } }
        do {
            while let response = try await responses.next(), !response.live {
                state.withLock { ($0.hasResponded, $0.waiting) = (true, clock.now) }
                if !response.records.isEmpty { return response.records }
            }
        } catch {
            record(error)
        }
        return []
    }

    private func record(_ error: any Error) {
        let cause = StellarError(of: error)
        state.withLock { state in
            if cause.code == .notFound {
                state.hasNoLogs = true
            } else {
                state.problem = state.problem ?? cause.message
            }
        }
    }

    /// Forwards new records until the connection to the node is lost.
    func follow(_ send: ReplicaLogs.Send) async throws {
        while true {
            var next: ReplicaLogsResponse?
            do { next = try await responses.next() } catch { record(error) }
            guard let next else { break }
            if !next.live { try await send(next) }
        }
        guard !Task.isCancelled, !state.withLock({ $0.hasNoLogs }) else { return }
        try await send(.with { $0.missing = [ClusterMissingNode(node, reason: "the connection was lost")] })
    }
}
