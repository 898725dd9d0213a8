import StellarCore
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
            let commands = VolumeCommands(context: context, requester: .daemon)
            guard (try? await commands.perform(.findWrites, volumes, on: node, { _ in })) != nil else { return true }
            let records = volumes.compactMap {
                context.store.get(NestedKey(node, $0), from: Tables.volumes)?.upgrades[old]
            }
            if records.contains(where: { $0.hasWritten != false }) { return true }
        }
        return false
    }

    mutating func readStatuses(_ context: OrchestratorContext) async {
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
