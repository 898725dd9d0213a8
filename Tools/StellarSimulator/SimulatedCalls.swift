import SimulatedGossip
import StellarAgent
import StellarCore
import StellarDaemon
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// The calls and streams that are in flight between daemons.
struct SimulatedCalls {
    struct Call {
        var caller: SimulatedLife
        /// The process that handles the call, or nil until the request has arrived.
        var server: SimulatedLife?
        var lastProgress: Int64
        var fail: (StellarError) -> Void
    }

    var open: [Int: Call] = [:]
    var next = 0
    var streams: [Int: SimulatedStream] = [:]
    var refusesExchanges = false
}

/// Simulated RPCs. A call blocks while the link is down, and fails if the server crashes or a timeout expires.
extension ClusterSimulation {
    /// How often a blocked connection retransmits, in nanoseconds.
    static let retryPeriod: Int64 = 100_000_000
    private static let watchPeriod: Int64 = 1_000_000_000

    /// Runs `body` on the daemon of the node at `index`, as if by a remote call.
    ///
    /// The call fails if the node is unreachable for `silence`, or if the whole call takes longer than `limit`.
    func call<R: Sendable>(
        _ index: Int,
        from caller: SimulatedLife,
        silence: Duration = PeerTimeout.silence,
        limit: Duration? = nil,
        _ body: @escaping @Sendable (SimulatedDaemon) async throws -> R
    ) async throws -> R {
        let id = calls.next
        calls.next += 1
        return try await withTaskCancellationHandler {
            // Use an unsafe continuation, because it is never resumed if the caller crashes.
            try await withUnsafeThrowingContinuation { (continuation: UnsafeContinuation<R, any Error>) in
                guard !Task.isCancelled else { return continuation.resume(throwing: CancellationError()) }
                calls.open[id] = SimulatedCalls.Call(caller: caller, lastProgress: time) {
                    continuation.resume(throwing: $0)
                }
                if let limit { after(limit.inNanoseconds) { self.fail(id, .deadlineExceeded, "no response in time") } }
                after(Self.watchPeriod) { self.watch(id, index, silence.inNanoseconds) }
                transmit(from: caller, to: index) { life in
                    guard let daemon = life?.daemon, let life else {
                        return self.fail(id, .unavailable, "cannot connect to \(self.node(index).id)")
                    }
                    self.calls.open[id]?.server = life
                    self.task(life) {
                        let result: Result<R, any Error>
                        do { result = .success(try await body(daemon)) } catch { result = .failure(error) }
                        self.transmit(from: life, to: caller.index) { receiver in
                            guard receiver === caller, self.calls.open.removeValue(forKey: id) != nil else { return }
                            continuation.resume(with: result)
                        }
                    }
                }
            }
        } onCancel: {
            fail(id, .cancelled, "cancelled")
        }
    }

    private func fail(_ id: Int, _ code: StellarError.Code, _ message: String) {
        calls.open.removeValue(forKey: id)?.fail(StellarError(code, message))
    }

    /// Fails a call once its server has been unreachable for `silence` nanoseconds.
    private func watch(_ id: Int, _ index: Int, _ silence: Int64) {
        guard let call = calls.open[id], call.caller.isAlive else { return }
        if gossip.isStreamOpen(call.caller.index, index) { calls.open[id]?.lastProgress = time }
        if time - (calls.open[id]?.lastProgress ?? time) >= silence {
            return fail(id, .deadlineExceeded, "no response from \(self.node(index).id)")
        }
        after(Self.watchPeriod) { self.watch(id, index, silence) }
    }

    /// Simulates sending a message to a node, retrying while the link is down.
    ///
    /// On delivery, `arrive` is called with the receiving process, or with nil if the node's daemon is down.
    func transmit(from sender: SimulatedLife, to index: Int, _ arrive: @escaping (SimulatedLife?) -> Void) {
        after(gossip.streamDelay()) { self.pass(sender, index, arrive) }
    }

    private func pass(_ sender: SimulatedLife, _ index: Int, _ arrive: @escaping (SimulatedLife?) -> Void) {
        guard sender.isAlive else { return }
        if let life = lives[index] {
            guard gossip.isStreamOpen(sender.index, index) else {
                return after(Self.retryPeriod) { self.pass(sender, index, arrive) }
            }
            arrive(life)
        } else {
            // The daemon is down. Its host refuses the connection, but only once the host is reachable.
            guard gossip.network.connects(sender.index, index), gossip.network.connects(index, sender.index) else {
                return after(Self.retryPeriod) { self.pass(sender, index, arrive) }
            }
            arrive(nil)
        }
    }

    /// Resets the calls and streams of a crashed process.
    func endCalls(of life: SimulatedLife) {
        for (id, call) in calls.open.sorted(by: { $0.key < $1.key }) {
            if call.caller === life { calls.open[id] = nil }
            guard call.server === life else { continue }
            transmit(from: call.caller, to: life.index) { _ in self.fail(id, .unavailable, "the connection was reset") }
        }
        for (_, stream) in calls.streams.sorted(by: { $0.key < $1.key })
        where stream.lives.contains(where: { $0 === life }) {
            stream.reset("the connection was reset")
        }
    }
}

/// Another node's agent, reached through simulated calls.
struct SimulatedRemoteNode: AppNode {
    let life: SimulatedLife
    let index: Int
    let cluster: ClusterSimulation

    func responds() async -> Bool {
        (try? await cluster.call(index, from: life, limit: PeerTimeout.quick) { $0.node.responds() }) ?? false
    }

    func records(of app: String, differentFrom known: AppVersion?) async throws -> AppRecords? {
        try await cluster.call(index, from: life, silence: PeerTimeout.witness, limit: PeerTimeout.witness) {
            $0.node.records(of: app, differentFrom: known)
        }
    }

    func store(_ records: AppRecords) async throws {
        try await cluster.call(index, from: life, silence: PeerTimeout.witness, limit: PeerTimeout.witness) {
            try await $0.node.store(records)
        }
    }

    func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage {
        try await cluster.call(index, from: life, limit: PeerTimeout.registry) {
            try await $0.node.resolve(image, policy)
        }
    }

    func prepare(_ images: [Slot], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        try await call { try await $0.prepare(images, progress) }
    }

    func apply(
        _ records: AppRecords,
        _ occasion: Occasion,
        by requester: Requester,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome {
        try await call { try await $0.apply(records, occasion, progress) }
    }

    func restart(_ ids: [ContainerID], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        try await call { try await $0.restart(ids, progress) }
    }

    func lastLines(of id: ContainerID, since: Int64) async -> [String] {
        let lines = try? await cluster.call(index, from: life, limit: PeerTimeout.quick) {
            await $0.node.lastLines(of: id, since: since)
        }
        return lines ?? []
    }

    func perform(
        _ request: VolumeRequest,
        by requester: Requester,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> [StoreEntry] {
        try await cluster.call(index, from: life) { [isRunning = OperatorCommand.isRunning] daemon in
            try await OperatorCommand.$isRunning.withValue(isRunning) {
                try await daemon.node.perform(request, by: requester, progress)
            }
        }
    }

    private func call(_ body: @escaping @Sendable (LocalNode) async throws -> AppOutcome) async throws -> AppOutcome {
        do {
            return try await cluster.call(index, from: life) { try await body($0.node) }
        } catch {
            throw NodeUnreachable(reason: StellarError(of: error))
        }
    }
}
