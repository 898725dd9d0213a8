import StellarCore
import StellarNet
package import StellarPlanning

extension AppCache {
    /// The nodes that may send traffic to an app's replicas, or receive theirs. A change of replicas must wait only for these.
    ///
    /// Every node serves the app's host names and published ports. Without those, only this node and the nodes with a replica
    /// on one of the app's networks are involved. A site never waits for another one.
    package func nodesRouting(to desired: DesiredApp, among nodes: [NodeView]) -> [NodeView] {
        let nodes = nodes.withoutSites(otherThan: desired.app.site?.name)
        guard !desired.specs.flatMap(\.services).contains(where: \.isExposed) else { return nodes }
        let topology = NetworkTopology(self)
        let own = Set((topology.apps[desired.app.name] ?? [:]).values.map(\.access))
        let neighbors = topology.apps.filter { _, services in
            services.values.contains { other in own.contains { $0.canReach(other.access) || other.access.canReach($0) }
            }
        }
        let involved = [desired] + neighbors.keys.compactMap { apps[$0] }
        let names = Set(involved.flatMap { $0.assignment.entries.map(\.node) + $0.moves.values.map(\.from) })
        return nodes.filter { $0.isSelf || names.contains($0.id) }
    }
}
