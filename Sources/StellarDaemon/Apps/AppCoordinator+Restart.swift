import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

extension AppCoordinator {
    /// Removes the container of a replica on this node. The replica gets a new one, if it should run.
    func replaceContainer(_ id: ContainerID) async throws {
        try await command(id.app) {
            guard await reconciler.statuses[id] != nil else {
                throw AppError(.notFound, "container \(id) not found on \(own.id)")
            }
            if let failure = try await reconciler.replaceContainer(id) { throw failure }
        }
    }

    /// Stops and starts again the containers of an app, a service or a replica, on the reachable nodes.
    ///
    /// A service with several replicas is never without one: they take turns, and where they are checked, each turn waits until the
    /// one before is healthy. If one does not run again, those whose turn comes later keep running as they are.
    func restart(_ name: String, _ progress: @escaping Progress) async throws {
        let selection = try Self.selection(name)
        try await command(selection.app) {
            let desired = try book.current.desired(selection.app)
            let selected = desired.assignment.entries.filter { selection.contains($0.slot) }
            guard !selected.isEmpty else {
                guard let stopped = desired.stopped(selection).first else { throw AppError.notFound(name) }
                let service = "\(desired.app.name).\(stopped.name)"
                throw AppError(
                    .failedPrecondition,
                    "\(service) has 0 replicas; to start some: sctl apps scale \(service) 1"
                )
            }
            var failures: [SlotFailure] = []
            for turn in Self.turns(selected.map(\.slot)) {
                let entries = selected.filter { turn.contains($0.slot) }
                if let failed = failures.first {
                    let message = "not restarted, because of \(failed.id): \(failed.reason)"
                    for entry in entries {
                        progress(SlotProgress(id: entry.slot, node: entry.node, state: .waiting, message: message))
                    }
                    continue
                }
                let ids = Dictionary(grouping: entries, by: \.node).mapValues { $0.map(\.slot) }
                let outcome = await share(ids, progress) { ids, node, progress in
                    try await node.restart(ids, progress)
                } unreachable: { id, node in
                    SlotProgress(id: id, node: node.id, state: .waiting, message: "not restarted: \(node.standing)")
                }
                failures = outcome.failures
                if failures.isEmpty { failures = await unhealthy(entries.map { ($0.slot, $0.node) }, of: desired) }
            }
            if let error = SlotFailure.error(failures, withLog: true) { throw error }
        }
    }

    /// How long the report of a check may take to arrive.
    private static let reportLimit = Duration.seconds(5)

    /// Waits until replicas that are checked are healthy, or have had their time for it.
    ///
    /// - Returns: those that are not.
    private func unhealthy(_ slots: [(id: ContainerID, node: String)], of desired: DesiredApp) async -> [SlotFailure] {
        let (store, clock) = (reconciler.store, reconciler.clock)
        let available = Set(await nodes().filter(\.isAvailable).map(\.id))
        // An image's own check has other times, which only its node knows.
        let checks = slots.map { desired.app.service(named: $0.id.service)?.healthCheck ?? HealthCheck(probe: .none) }
        let limit = checks.map { $0.startPeriod + $0.interval * $0.retries + $0.timeout }.max() ?? .zero
        let end = clock.now + limit + Self.reportLimit
        while true {
            let facts = slots.filter { available.contains($0.node) }.compactMap { slot in
                store.fact(of: slot.id, on: slot.node).map { (id: slot.id, fact: $0) }
            }
            if clock.now >= end || !facts.contains(where: { $0.fact.health == .known(.starting) }) {
                return facts.filter { $0.fact.health ?? .known(.healthy) != .known(.healthy) }.map { id, fact in
                    let isSlow = fact.health == .known(.starting)
                    let hint = isSlow ? "; raise start_period if it needs longer to start" : ""
                    let reason = "it is not healthy: \(fact.healthReason ?? "")\(hint)"
                    return SlotFailure(id: id, code: .aborted, reason: reason)
                }
            }
            guard (try? await clock.sleep(for: .milliseconds(100))) != nil else { return [] }
        }
    }

    /// Which replicas restart at the same time: of each service at most half, so that many replicas take as long as three.
    static func turns(_ ids: [ContainerID]) -> [Set<ContainerID>] {
        var turns: [Set<ContainerID>] = []
        for replicas in Dictionary(grouping: ids, by: \.service).values {
            let size = max(1, replicas.count / 2)
            for (position, id) in replicas.sorted().enumerated() {
                let turn = position / size
                if turn == turns.count { turns.append([]) }
                turns[turn].insert(id)
            }
        }
        return turns
    }
}
