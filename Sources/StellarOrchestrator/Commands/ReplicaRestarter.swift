package import StellarCore
package import StellarState
import StellarSystem

/// Restarts replicas. This does not change the desired state.
package struct ReplicaRestarter: Sendable {
    /// Extra time for the result of a health check to arrive from another node.
    private static let reportTimeout = Duration.seconds(5)

    let context: OrchestratorContext

    /// Replaces the container of a replica on this node.
    package func replaceContainer(_ id: ContainerID) async throws {
        try await context.withApp(id.app) { try await context.agent.replaceContainer(id) }
    }

    /// Restarts an app, a service or a replica on the reachable nodes.
    ///
    /// Replicas restart in batches, and each batch waits until the previous one is healthy. After a failure, the remaining
    /// replicas are left running.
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
                        "\(name) has no replicas to restart. To run a job: sctl jobs run NAME"
                    )
                }
                guard let stopped = desired.stopped(selection).first else { throw AppError.notFound(name) }
                let service = "\(desired.app.name).\(stopped.name)"
                throw AppError(
                    .failedPrecondition,
                    "\(service) has 0 replicas; to start some: sctl apps scale \(service) 1"
                )
            }
            var failures: [SlotFailure] = []
            for batch in Self.batches(of: selected).map({ $0.sorted() }) {
                if let failed = failures.first {
                    let message = "not restarted, because of \(failed.id): \(failed.reason)"
                    for id in batch {
                        progress(
                            SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .waiting, message: message)
                        )
                    }
                    continue
                }
                failures = await context.dispatcher.restart(batch, on: desired.assignment, progress)
                guard failures.isEmpty else { continue }
                failures = await context.observingReplicas { await waitUntilHealthy(batch, of: desired, wokenBy: $0) }
            }
            if let error = SlotFailure.error(failures, withLog: true) { throw error }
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

    /// Waits for the health checks of the replicas `ids`, and returns a failure for each one that did not become healthy in
    /// time.
    ///
    /// - Parameter alarm: wakes the wait whenever a replica's status changes.
    private func waitUntilHealthy(
        _ ids: [ContainerID],
        of desired: DesiredApp,
        wokenBy alarm: Alarm
    ) async -> [SlotFailure] {
        let clock = context.clock
        let available = await context.nodes().availableIDs
        // Compute how long to wait from each service's health check. If the spec has none, the image may define one whose
        // timings only the replica's node knows, so assume the default timings.
        let checks = ids.map { desired.app.service(named: $0.service)?.healthCheck ?? HealthCheck(probe: .none) }
        let limit = checks.map { $0.startPeriod + $0.interval * $0.retries + $0.timeout }.max() ?? .zero
        let end = clock.now + limit + Self.reportTimeout
        while !Task.isCancelled {
            let statuses = ids.compactMap { id -> (id: ContainerID, status: ReplicaStatus)? in
                guard let node = desired.assignment[id], available.contains(node) else { return nil }
                return context.store.status(of: id, on: node).map { (id, $0) }
            }
            if clock.now >= end || !statuses.contains(where: { $0.status.health == .known(.starting) }) {
                return statuses.filter { $0.status.health ?? .known(.healthy) != .known(.healthy) }.map { id, status in
                    let hint =
                        status.health == .known(.starting) ? "; raise start_period if it needs longer to start" : ""
                    return SlotFailure(
                        id: id,
                        code: .aborted,
                        reason: "it is not healthy: \(status.healthReason ?? "")\(hint)"
                    )
                }
            }
            alarm.set(end)
            await alarm.wait()
        }
        return []
    }
}
