import StellarCore
import StellarPlanning
import StellarState

/// Restarts replicas. This does not change the desired state.
package struct ReplicaRestarter: Sendable {
    private struct Outcome {
        var failures: [SlotFailure] = []
        var isAnyReached: Bool = false
    }

    let context: OrchestratorContext

    /// Restarts an app, a service or a replica on the reachable nodes.
    ///
    /// Replicas restart in the batches of ``RestartOrder``. After a failure, no further batch begins, so the remaining
    /// replicas are left running. It is an error if none of the replicas' nodes can be reached.
    package func restart(_ name: String, _ progress: @escaping CommandProgressHandler) async throws {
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
            let outcome: Outcome = try await restart(selected, of: desired, progress)
            if let error = SlotFailure.error(outcome.failures, withLog: true) { throw error }
            guard outcome.isAnyReached else {
                let nodes = Set(selected.compactMap { desired.assignment[$0] }).sorted().joined(separator: ", ")
                throw AppError(
                    .unavailable,
                    "\(name) was not restarted: cannot reach \(nodes) (see: \(Remedy("node", "list")))"
                )
            }
        }
    }

    private func restart(
        _ selected: [ContainerID],
        of desired: DesiredApp,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> Outcome {
        var order: RestartOrder = RestartOrder(selected, of: desired.app)
        var total: Outcome = Outcome()
        try await withThrowingTaskGroup(of: (batch: [ContainerID], outcome: Outcome).self) { group in
            while true {
                for batch in total.failures.isEmpty ? order.beginBatches() : [] {
                    group.addTask { (batch, try await restart(batch: batch, of: desired, progress)) }
                }
                guard let done = try await group.next() else { return }
                order.finish(done.batch)
                total.failures += done.outcome.failures
                total.isAnyReached = total.isAnyReached || done.outcome.isAnyReached
            }
        }
        guard let failed = total.failures.first else { return total }
        let message: String = "not restarted, because \(failed.id) failed: \(failed.reason)"
        for id in order.remaining {
            let node: String = desired.assignment[id] ?? ""
            progress(.replica(SlotProgress(id: id, node: node, state: .waiting, message: message)))
        }
        return total
    }

    /// Restarts replicas together, and waits until they are ready and get traffic.
    private func restart(
        batch: [ContainerID],
        of desired: DesiredApp,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> Outcome {
        let report: ProgressHandler = RolloutMonitor.deferringReadiness(of: Set(batch), progress)
        let response: AppOutcome = await context.dispatcher.restart(batch, on: desired.assignment, report)
        let restarted: [ContainerID] = batch.filter { !response.unreachable.contains($0) }
        var outcome: Outcome = Outcome(failures: response.failures, isAnyReached: !restarted.isEmpty)
        guard outcome.failures.isEmpty, outcome.isAnyReached else { return outcome }
        var monitor: RolloutMonitor = RolloutMonitor(context: context, progress: progress)
        if let failure = try await monitor.wait(for: restarted, of: desired.name, until: .ready, after: nil) {
            outcome.failures = [failure]
        } else {
            // A node that does not confirm catches up by gossip.
            _ = await monitor.confirmRoutes(of: desired, includingStoppedDaemons: false)
        }
        return outcome
    }
}
