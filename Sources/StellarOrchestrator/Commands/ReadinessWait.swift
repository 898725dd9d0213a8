import StellarCore
import StellarState
import StellarSystem

/// Waits until replicas that were started outside a rollout are ready. It only observes: a replica that fails stays in place.
struct ReadinessWait: Sendable {
    /// How often to check for failed nodes and an expired `progress_deadline` while no replica status changes.
    private static let period = Duration.seconds(1)

    private let app: String
    private let context: OrchestratorContext
    /// The replicas to wait for; empty if all were ready from the start.
    private let ids: [ContainerID]
    private let watchesStartup: Bool

    /// Call this right after the nodes have started the replicas `ids`, so that their statuses are current.
    ///
    /// Replicas that have neither a check nor a `min_healthy_time`, or that wait for an unreachable node, are left out.
    ///
    /// - Parameter watchesStartup: whether a replica without a check has the default `min_healthy_time` of a rolling update.
    init(
        for ids: some Sequence<ContainerID>,
        of desired: DesiredApp,
        watchesStartup: Bool = false,
        context: OrchestratorContext
    ) {
        self.watchesStartup = watchesStartup
        app = desired.app.name
        self.context = context
        self.ids = Self.replicas(ids.sorted(), of: desired, in: context.store, watchesStartup: watchesStartup).filter {
            replica in
            guard let status = replica.status, status.specification == replica.specification else { return false }
            let minimum = status.minimumAge(for: replica.service)
            let age = Duration.seconds(context.clock.unixSeconds) - .seconds(status.startedAt)
            let hasCrashed = status.state == .known(.restarting) || status.state == .known(.failed)
            if minimum > .zero, age < minimum || hasCrashed { return true }
            if let health = status.health { return health != .known(.healthy) }
            // A replica that has already crashed again reports no health.
            return hasCrashed && replica.service.effectiveCheck(imageCheck: nil) != nil
        }.map(\.id)
    }

    /// Returns nil once all replicas on available nodes are ready, or else the first failure.
    ///
    /// - Parameter command: the wait ends if this is no longer the app's latest command; nil waits regardless.
    /// - Throws: ``AppError`` if the app is deleted or the command is superseded.
    func run(after command: AppVersion.Write?, _ progress: @escaping ProgressHandler) async throws -> SlotFailure? {
        guard !ids.isEmpty else { return nil }
        return try await context.observingReplicas { alarm in
            var gate = RolloutGate(now: context.clock.now)
            var shown: [ContainerID: SlotProgress] = [:]
            while true {
                try Task.checkCancellation()
                let nodes = await context.nodes()
                let desired = try desired(after: command)
                let all = Self.replicas(ids, of: desired, in: context.store, watchesStartup: watchesStartup)
                let available = nodes.availableIDs
                var pending: [ContainerID] = []
                switch gate.verdict(all.filter { available.contains($0.node) }, now: context.clock.now) {
                case .failed(let id, let reason): return await fail(id, of: desired, reason: reason, progress)
                case .wait(let ids): pending = ids
                case .passed: break
                }
                for replica in all {
                    var event = SlotProgress(id: replica.id, node: replica.node, state: .running)
                    if pending.contains(replica.id) {
                        event.state = .starting
                        event.message = gate.waitMessage(for: replica, now: context.clock.now)
                    } else if !available.contains(replica.node) {
                        event.state = .waiting
                        event.message = (nodes.first { $0.id == replica.node } ?? .unknown(replica.node)).waitingMessage
                    }
                    if shown.updateValue(event, forKey: replica.id) != event { progress(event) }
                }
                guard !pending.isEmpty else { return nil }
                let nextCheck = context.clock.now + Self.period
                alarm.set(min(gate.nextReady ?? nextCheck, nextCheck))
                await alarm.wait()
            }
        }
    }

    private func desired(after command: AppVersion.Write?) throws -> DesiredApp {
        let cache = context.cache.current
        if let command, let latest = cache.versions[app]?.command, latest != command {
            throw AppError.superseded(app, by: latest, in: cache)
        }
        return try cache.desired(app)
    }

    private func fail(
        _ id: ContainerID,
        of desired: DesiredApp,
        reason: String,
        _ progress: ProgressHandler
    ) async -> SlotFailure {
        let log = await context.dispatcher.lastLines(of: id, on: desired.assignment)
        progress(SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .failed, message: reason, log: log))
        return SlotFailure(id: id, code: .aborted, reason: reason, log: log, hasRun: true)
    }

    /// The replicas among `ids` that are currently placed, with their statuses.
    private static func replicas(
        _ ids: [ContainerID],
        of desired: DesiredApp,
        in store: any StorePort,
        watchesStartup: Bool
    ) -> [RolloutGate.Replica] {
        let placed = desired.placed
        var hashes: [Service: SpecificationHash] = [:]
        return ids.compactMap { id in
            guard let node = placed.assignment[id], var service = placed.service(of: id), service.job == nil else {
                return nil
            }
            let hash = hashes[service] ?? SpecificationHash(of: service)
            hashes[service] = hash
            if !watchesStartup { service.update.minHealthyTime = service.update.minHealthyTime ?? .zero }
            // Only rollouts continue after a failure.
            service.update.onFailure = .pause
            let status = store.status(of: id, on: node)
            return RolloutGate.Replica(id: id, node: node, service: service, specification: hash, status: status)
        }
    }
}
