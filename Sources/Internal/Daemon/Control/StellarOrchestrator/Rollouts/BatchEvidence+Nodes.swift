import StellarCore
import StellarPlanning
import StellarState
import StellarStore

extension BatchEvidence {
    /// Asks the nodes of the app's growing services. It makes no call unless one of them has replicas left to start.
    init(about desired: DesiredApp, _ context: OrchestratorContext) async {
        self.init()
        let services: [Service] = desired.growingServices
        let ids: [ContainerID] = services.flatMap { desired.placedReplicas(of: $0.name) }
        let old: Set<ContainerID> = desired.outdatedReplicas.intersection(ids)
        failing = old.filter { id in
            let status: ReplicaStatus? = desired.assignment[id].flatMap { context.store.status(of: id, on: $0) }
            return status?.state != .known(.running) || status?.isServing != true
        }
        let needsRoom: Bool = services.contains { service in
            ids.count { $0.service == service.name && !old.contains($0) } < service.replicas
        }
        guard needsRoom else { return }
        // An older node forgets a `max_parallel` of 1, and gives no time for assets if several replicas leave together.
        let members: [NodeView] = await context.members()
        guard FeatureLevel.objection(to: "a batch grows", needing: 2, among: members) == nil else { return }

        let homes: Set<String> = Set(ids.compactMap { desired.assignment[$0] })
        let nodes: [NodeView] = await context.nodes().filter { $0.isAvailable && homes.contains($0.id) }
        memory = await context.environment.memory(of: ids, on: nodes)
        // Service addresses may take the other half of a subnet.
        for node in homes {
            addresses[node] = context.store.get(node, from: Tables.subnets).map { $0.containerAddressCount / 2 }
        }
    }
}
