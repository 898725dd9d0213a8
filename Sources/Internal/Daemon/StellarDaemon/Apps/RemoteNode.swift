import FoundationEssentials
import StellarAPI
import StellarAgent
import StellarCore
import StellarHost
import StellarLogs
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Another node's agent, called over gRPC.
///
/// Pulls and graceful stops can take any time, so streams have no overall deadline. They fail when the node is silent for too long.
struct RemoteNode: AppNode {
    var view: NodeView
    var clients: NodeClients

    func responds() async -> Bool { await !clients.responding([view], limit: PeerTimeout.quick).isEmpty }

    func records(of app: String, differentFrom known: AppVersion?) async throws -> AppRecords? {
        let request = PeerAppNewestRequest.with { request in
            request.app = app
            if let known { request.known = known.message }
        }
        let records = AppRecords(try await call(limit: PeerTimeout.witness) { try await $0.newest(request) }.records)
        return records?.app == app ? records : nil
    }

    func store(_ records: AppRecords) async throws {
        let request = PeerAppApplyRequest.with { $0.records = records.messages }
        try await call(limit: PeerTimeout.witness) { try await $0.store(request) }
    }

    func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage {
        let request = PeerAppResolveRequest.with { ($0.image, $0.pullPolicy) = (image, policy?.rawValue ?? "") }
        let response = try await call(limit: PeerTimeout.registry) { try await $0.resolve(request) }
        return ResolvedImage(digest: response.digest, note: response.note.isEmpty ? nil : response.note)
    }

    func prepare(_ images: [Slot], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        let request = PeerAppPrepareRequest.with { request in
            request.images = images.map { slot in
                PeerAppPrepareRequest.Image.with { image in
                    image.slot = slot.id.description
                    image.image = slot.service.image
                    image.snapshotter = slot.service.snapshotter
                    image.pullPolicy = slot.service.pullPolicy?.rawValue ?? ""
                }
            }
        }
        return try await outcome(for: .daemon, progress) { client, receive in try await client.prepare(request, receive)
        }
    }

    func apply(
        _ records: AppRecords,
        _ occasion: Occasion,
        by requester: Requester,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome {
        let request = PeerAppApplyRequest.with { request in
            request.records = records.messages
            request.requested = occasion == .requested
        }
        return try await outcome(for: requester, progress) { client, receive in try await client.apply(request, receive)
        }
    }

    func restart(_ ids: [ContainerID], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        let request = PeerAppRestartRequest.with { $0.slots = ids.map(\.description) }
        return try await outcome(for: .daemon, progress) { client, receive in try await client.restart(request, receive)
        }
    }

    /// How many seconds a process may have started before the time in its status.
    private static let startTimeTolerance: Int64 = 15

    func lastLines(of id: ContainerID, since: Int64) async -> [String] {
        let request = ReplicaLogsRequest.with { request in
            request.names = [id.description]
            request.node = view.id
            request.last = UInt32(SlotFailure.logLines)
        }
        let found = await clients.call([view], limit: PeerTimeout.quick) { client in
            var records: [ReplicaLogRecord] = []
            try await client.replicas.logs(request) { records += $0.records }
            return records
        }
        let all = (try? found.first?.result.get()) ?? []
        // If the process printed nothing, all lines are from an earlier one, which may have been another version.
        let recent = all.filter { !$0.hasStartedAt || $0.startedAt.seconds >= since / 1000 - Self.startTimeTolerance }
        let start = LogStarts.nearest(to: since, in: recent.map(\.runNanoseconds)) ?? 0
        let records = recent.drop { $0.runNanoseconds < start }.map {
            LogRecord(
                time: $0.nanoseconds,
                stream: $0.isStderr ? .stderr : .stdout,
                isEnd: !$0.partial,
                text: Array($0.text)
            )
        }
        return LogRecord.lines(of: records).suffix(SlotFailure.logLines)
    }

    /// Has no deadline. If the node dies, the connection's keepalive ends the call.
    func perform(
        _ request: VolumeRequest,
        by requester: Requester,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> [StoreEntry] {
        var outcome: PeerVolumeOutcome?
        do {
            var client = try await clients.client(view, limit: nil)
            client.options.metadata[Requester.header] = requester.relayed
            try await client.peerVolumes.perform(.with { $0.json = Data(request.encoded) }) { event in
                if event.hasOutcome { outcome = event.outcome }
                if let update = VolumeProgress(Array(event.progress)) { progress(update) }
            }
        } catch {
            throw NodeUnreachable(reason: StellarError(of: error))
        }
        guard let outcome else {
            throw NodeUnreachable(reason: StellarError(.unavailable, "\(view.id) ended the call without a result"))
        }
        if outcome.hasFailure {
            throw StellarError(
                StellarError.Code(rawValue: Int(outcome.failure.code)) ?? .unknown,
                outcome.failure.reason
            )
        }
        return outcome.entries.map(\.entry)
    }

    private func call<Response: Sendable>(
        limit: Duration,
        _ body: @escaping @Sendable (APIClient.PeerApps) async throws -> Response
    ) async throws -> Response {
        let found = await clients.call([view], limit: limit) { try await body($0.peerApps) }
        guard let result = found.first?.result else { throw CancellationError() }
        return try result.get()
    }

    private typealias Receive = @Sendable (PeerAppEvent) async throws -> Void

    /// Makes a streaming call, forwards its progress and returns its outcome. Wraps any error in `NodeUnreachable`.
    private func outcome(
        for requester: Requester,
        _ progress: @escaping ProgressHandler,
        _ call: @escaping @Sendable (APIClient.PeerApps, Receive) async throws -> Void
    ) async throws -> AppOutcome {
        do {
            return try await received(for: requester, progress, call)
        } catch {
            throw NodeUnreachable(reason: StellarError(of: error))
        }
    }

    private func received(
        for requester: Requester,
        _ progress: @escaping ProgressHandler,
        _ call: @escaping @Sendable (APIClient.PeerApps, Receive) async throws -> Void
    ) async throws -> AppOutcome {
        var client = try await clients.client(view, limit: nil)
        client.options.metadata[Requester.header] = requester.relayed
        let events = ReceivedEvents(
            firstWithin: await clients.wasSilent(view) ? PeerTimeout.quick : PeerTimeout.firstMessage,
            distance: view.distance
        )
        do {
            try await race { [client] in
                try await call(client.peerApps) { event in
                    events.receive(event)
                    if event.hasProgress, let line = SlotProgress(event.progress) { progress(line) }
                }
            } against: {
                try await events.waitForSilence("no response from \(view.id)")
            }
        } catch let error as RPCError where error.code == .deadlineExceeded {
            // The host may be gone. Drop the connection so that the next call reconnects.
            await clients.drop(view)
            throw error
        }
        guard let outcome = events.outcome else {
            throw RPCError(.unavailable, "\(view.id) ended the call without a result")
        }
        return outcome
    }
}

/// Tracks a streaming call's outcome and the deadline for its next event.
private final class ReceivedEvents: Sendable {
    private struct State {
        var end: ContinuousClock.Instant
        var outcome: AppOutcome?
    }

    private let state: Mutex<State>
    private let distance: NodeDistance

    init(firstWithin limit: Duration, distance: NodeDistance) {
        self.distance = distance
        state = Mutex(State(end: .now + distance.timeout(limit)))
    }

    var outcome: AppOutcome? { state.withLock { $0.outcome } }

    func receive(_ event: PeerAppEvent) {
        state.withLock { state in
            state.end = .now + distance.timeout(PeerTimeout.silence)
            if event.hasOutcome { state.outcome = AppOutcome(event.outcome) }
        }
    }

    /// Waits until the node misses the deadline for its next event, then throws a `deadlineExceeded` error.
    func waitForSilence(_ message: String) async throws {
        while true {
            let end = state.withLock { $0.end }
            guard end > .now else { throw RPCError(.deadlineExceeded, message) }
            try await Task.sleep(until: end, clock: .continuous)
        }
    }
}

/// Timeouts for calls to another node's agent. They are short because a user is waiting.
package enum PeerTimeout {
    /// The timeout for the first message of a stream. A node that recently timed out gets ``quick`` instead.
    static let firstMessage = Duration.seconds(3)
    /// The timeout between two messages of a stream. The agent sends a heartbeat every second.
    package static let silence = Duration.seconds(5)
    /// The timeout for a request that the node forwards to a registry.
    package static let registry = Duration.seconds(4)
    /// The timeout for a request that the node answers from memory.
    package static let quick = Duration.seconds(1)
    /// The timeout for reading or storing an app's records. It is long, because a command that gives up on its witnesses can undo
    /// the previous one. The caller stops waiting once enough nodes have responded.
    package static let witness = Duration.seconds(15)
}
