import StellarCore
package import StellarState

/// Restarts replicas. This does not change the desired state.
package struct ReplicaRestarter: Sendable {
    let context: OrchestratorContext

    /// Restarts an app, a service or a replica on the reachable nodes.
    ///
    /// Replicas restart in batches, and each batch waits until the previous one is ready. After a failure, the remaining
    /// replicas are left running. It is an error if none of the replicas' nodes can be reached.
    package func restart(_ name: String, _ progress: @escaping ProgressHandler) async throws {
        let selection = try Selection(parsing: name)
        try await context.withApp(selection.app) {
            let desired = try context.cache.current.desired(selection.app)
            let selected = desired.assignment.entries.map(\.slot).filter { id in
                selection.contains(id) && desired.app.service(named: id.service)?.job == nil && !desired.isHeld(id)
            }
            guard !selected.isEmpty else {
                if desired.assignment.entries.contains(where: { selection.contains($0.slot) }) {
                    throw AppError(
                        .failedPrecondition,
                        "\(name) has no replicas to restart. To run a job: \(Remedy("jobs", "run", "NAME"))"
                    )
                }
                guard let stopped = desired.stopped(selection).first else { throw AppError.notFound(name) }
                let service = "\(desired.app.name).\(stopped.name)"
                throw AppError(
                    .failedPrecondition,
                    "\(service) has 0 replicas; to start it: \(desired.commandToStart(stopped.name))"
                )
            }
            var failures: [SlotFailure] = []
            var isAnyReached = false
            // Dependencies go first, as on Docker, so that they are up while their dependents stop and reconnect.
            let levels = Dictionary(grouping: selected) { desired.app.dependencies(of: $0.service).count }
            let batches = levels.sorted { $0.key < $1.key }.flatMap { Self.batches(of: $0.value) }
            for batch in batches.map({ $0.sorted() }) {
                if let failed = failures.first {
                    let message = "not restarted, because \(failed.id) failed: \(failed.reason)"
                    for id in batch {
                        progress(
                            SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .waiting, message: message)
                        )
                    }
                    continue
                }
                let report = RolloutMonitor.deferringReadiness(of: Set(batch), progress)
                let outcome = await context.dispatcher.restart(batch, on: desired.assignment, report)
                failures = outcome.failures
                let restarted = batch.filter { !outcome.unreachable.contains($0) }
                isAnyReached = isAnyReached || !restarted.isEmpty
                guard failures.isEmpty else { continue }
                var monitor = RolloutMonitor(context: context, progress: progress)
                if let failure = try await monitor.wait(for: restarted, of: selection.app, until: .ready, after: nil) {
                    failures = [failure]
                } else if !restarted.isEmpty {
                    // This batch must get traffic again before the next one stops, and before the command returns. A node
                    // that does not confirm catches up by gossip.
                    _ = await monitor.confirmRoutes(of: desired, includingStoppedDaemons: false)
                }
            }
            if let error = SlotFailure.error(failures, withLog: true) { throw error }
            guard isAnyReached else {
                let nodes = Set(selected.compactMap { desired.assignment[$0] }).sorted().joined(separator: ", ")
                throw AppError(
                    .unavailable,
                    "\(name) was not restarted: cannot reach \(nodes) (see: \(Remedy("node", "list")))"
                )
            }
        }
    }

    /// Splits replicas into batches for a rolling restart. A batch has at most half of each service's replicas (but at least
    /// one), so there are at most three batches.
    static func batches(of ids: [ContainerID]) -> [Set<ContainerID>] {
        var batches: [Set<ContainerID>] = []
        for replicas in Dictionary(grouping: ids, by: \.service).values {
            let size = max(1, replicas.count / 2)
            for (position, id) in replicas.sorted().enumerated() {
                if position / size == batches.count { batches.append([]) }
                batches[position / size].insert(id)
            }
        }
        return batches
    }
}
