import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

extension DeployEnding {
    /// Tries the replicas' URLs, and asks the nodes whether new images have written. No answer counts as yes.
    mutating func collectEvidence(_ context: OrchestratorContext) async {
        await readStatuses(context)
        guard desired.rollout?.isFirstStart == false else { return }
        if let nodes = laggingNodes.nonEmpty, let records = context.store.records(of: desired.name) {
            let plan = AppPlan(from: nil, to: desired)
            let outcome = await context.dispatcher.apply(records, plan, on: nodes, .noticed, by: .daemon) { _ in }
            let away = evidence.unreachable.union(outcome.unreachable)
            await readStatuses(context)
            evidence.unreachable.formUnion(away)
        }
        evidence.ready = await EndpointCheck(context: context).ready(in: desired, statuses: evidence.statuses)
        evidence.unwritten = []
        for service in desired.pinned.services where mayHaveWritten(service) && service.writableFolders.isEmpty {
            if await !hasWritten(service, context) { evidence.unwritten.insert(service.name) }
        }
    }

    /// If nothing else speaks against a rollback, lets the replicas that may be migrating become ready or fail. The wait ends
    /// when the app is no longer at `version`.
    mutating func waitForMigrations(
        at version: AppVersion,
        _ context: OrchestratorContext,
        _ progress: CommandProgressHandler
    ) async throws {
        let start: ContinuousClock.Instant = context.clock.now
        guard objection == nil, migratingReplica(since: start, at: version, context) != nil else { return }
        let message: String = "the rollback waits for this replica to finish starting, because it may be migrating data"
        while let id = migratingReplica(since: start, at: version, context) {
            progress(
                .replica(SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .running, message: message))
            )
            try await context.clock.sleep(for: RolloutMonitor.period)
            await readStatuses(context)
        }
        await collectEvidence(context)
    }

    private func migratingReplica(
        since start: ContinuousClock.Instant,
        at version: AppVersion,
        _ context: OrchestratorContext
    ) -> ContainerID? {
        guard context.cache.current.versions[desired.name] == version else { return nil }
        return starting.first { context.clock.now - start < $0.service.update.progressDeadline }?.id
    }

    private func hasWritten(_ service: Service, _ context: OrchestratorContext) async -> Bool {
        guard let old = desired.downgrade(of: service),
            !evidence.unreachable.contains(where: { $0.service == service.name })
        else { return true }
        let claims = desired.volumes.claims.filter { claim in
            let replica = ContainerID(
                app: desired.name,
                service: service.name,
                replica: claim.volume.replica?.replica ?? 0
            )
            return claim.hasData && service.writtenVolumes(of: replica).contains(claim.volume)
        }
        for node in Set(claims.compactMap(\.node)).sorted() {
            let volumes = Set(claims.filter { $0.node == node }.map(\.volume)).sorted()
            let dispatcher: VolumeDispatcher = VolumeDispatcher(context: context, requester: .daemon)
            guard (try? await dispatcher.perform(.findWrites, volumes, on: node, { _ in })) != nil else { return true }
            let records = volumes.compactMap {
                context.store.get(NestedKey(node, $0), from: Tables.volumes)?.upgrades[old]
            }
            if records.contains(where: { $0.hasWritten != false }) { return true }
        }
        return false
    }

    private mutating func readStatuses(_ context: OrchestratorContext) async {
        let available = await context.nodes().availableIDs
        evidence.statuses = [:]
        evidence.unreachable = []
        for (id, node) in desired.assignment.entries {
            if available.contains(node) {
                evidence.statuses[id] = context.store.status(of: id, on: node)
            } else {
                evidence.unreachable.insert(id)
            }
        }
    }
}
