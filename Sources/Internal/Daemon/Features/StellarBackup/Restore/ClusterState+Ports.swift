import StellarCore
import StellarPlanning
import StellarState

extension ClusterState {
    /// The ports and host names of an app that are public once all of it runs on `node`.
    func publicPorts(of app: String, restoredOn node: PortNode) -> [PortChange] {
        guard let old = desiredApp(named: app) else { return [] }
        var new = old
        for service in old.app.services {
            new.assignment[ContainerID(app: app, service: service.name, replica: 0)] = node.id
        }
        let before = PortExposure([old], nodes: portNodes).withoutMoves
        return PortExposure([new], nodes: [node]).opened(since: PortExposure([], nodes: [])).map { change in
            var change = change
            if before.isPublic(change) { change.wasPrivate = false }
            return change
        }
    }

    /// The nodes at the time of the backup. It lacks the labels from their configuration files.
    private var portNodes: [PortNode] {
        let groups = rows(in: Tables.nodeGroups)
        return rows(in: Tables.nodeAddresses).map { row in
            let group = groups.first { $0.key == row.key }?.value
            var view = NodeView.unknown(row.key)
            view.labels = assignedLabels(of: row.key)
            if view.labels[NodeGroups.label] == nil { view.labels[NodeGroups.label] = group?.name }
            return PortNode(view, addresses: row.value)
        }
    }
}
