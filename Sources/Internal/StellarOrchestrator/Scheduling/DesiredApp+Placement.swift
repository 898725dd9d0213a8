package import StellarCore
package import StellarState

extension DesiredApp {
    /// Sets the app's group in a deploy or a restore.
    ///
    /// - Parameter mayLeave: whether the app may change to a group that lacks some of its replicas. The user must confirm that.
    package mutating func chooseGroup(_ input: PlacementInput, keeping previous: Assignment, mayLeave: Bool) {
        var input = input
        input.group = group
        let chosen = Placement.group(of: app, input, keeping: previous)
        let isThere =
            !previous.isEmpty
            && previous.entries.allSatisfy { id, node in
                app.service(named: id.service)?.staysInGroup != true
                    || input.nodes.contains { $0.id == node && $0.group == chosen }
            }
        if group == nil || mayLeave || isThere { group = chosen ?? group }
    }

    /// The app in another group, with new nodes for the replicas whose own are down. The rescheduler drains the others.
    func changingGroup(to group: String, _ input: PlacementInput) -> DesiredApp {
        var next = self
        next.group = group
        let up = input.responding.union(input.nodes.map(\.id))
        for service in app.services where service.staysInGroup && service.reasonToStay == nil {
            let lost = assignment.entries.filter { $0.slot.service == service.name && !up.contains($0.node) }
            for (id, node) in next.nodes(for: lost.map(\.slot), of: service, input) { next.endMove(of: id, on: node) }
        }
        next.followVolumes()
        return next
    }

    /// Tells the user that a command changes the app's group, if the cluster has several.
    package func groupChanges(since previous: DesiredApp?, among nodes: [NodeView]) -> [String] {
        guard let group, group != previous?.group else { return [] }
        let members = nodes.filter { $0.labels.group == group }.map(\.id).sorted()
        let place = "the group \(group) (\(members.joined(separator: ", ")))"
        if let former = previous?.group { return ["\(app.name) leaves the group \(former) for \(place)"] }
        guard members.count < nodes.count,
            previous != nil || group != NodeGroups.ranked(nodes.map(\.labels.group)).first
        else { return [] }
        guard previous != nil else {
            let cause =
                app.services.first { !$0.staysInGroup }.map { "the placement rules of \($0.name)" }
                ?? app.services.first { !$0.devices.isEmpty }.map { "the devices of \($0.name)" }
            return ["\(app.name) runs in \(place), because of \(cause ?? "its data")"]
        }
        return ["\(app.name) stays in \(place) from now on, except for services that choose their nodes"]
    }

    /// The services that have one replica, including jobs.
    var singleServices: [Service] { app.services.filter { $0.replicas == 1 && !$0.isGlobal } }

    /// The names of the services that have their only replica on a node.
    package func singleServices(on node: String) -> [String] {
        let nodes = assignment.nodesByService
        return singleServices.map(\.name).filter { nodes[$0]?.contains(node) == true }
    }

    /// The state in which the replicas that are tied to these volumes have followed them to a node.
    package func moving(_ volumes: [VolumeID], to node: String) -> DesiredApp {
        var next = self
        for (id, _) in assignment.entries where volumes.contains(where: { app.isVolume($0, tiedTo: id) }) {
            next.assignment[id] = node
        }
        return next
    }

    /// Tells the user about the single-replica services that did not follow `moved` to a node.
    func notesOnSplit(afterMoving moved: [Slot], to node: Node) -> [String] {
        let names = Set(moved.map(\.id.service))
        guard singleServices.contains(where: { names.contains($0.name) }) else { return [] }
        let behind = singleServices.filter { !names.contains($0.name) && nodes(of: $0.name).contains { $0 != node.id } }
        guard !behind.isEmpty else { return [] }
        let places = behind.map { "\($0.name) is on \(nodes(of: $0.name).sorted().joined(separator: " and "))" }
        let note = "\(app.name) depends on more than one node: \(places.joined(separator: ", "))"
        if let group, group != node.group { return ["\(note). \(node.id) is outside the app's group, \(group)"] }
        let canFollow = behind.contains { $0.reasonToStay == nil && $0.staysInGroup }
        return [canFollow ? "\(note). To bring it together: sctl apps rebalance \(app.name)" : note]
    }

    /// Says why a service runs where it does, for `sctl why`; nil if it has no replicas.
    package func explainPlacement(of service: Service) -> String? {
        let nodes = nodes(of: service.name).sorted()
        guard let first = nodes.first else { return nil }
        let start = "\(app.name).\(service.name) is placed on \(nodes.joined(separator: ", "))"
        if !service.volumes.isEmpty, !service.isGlobal { return "\(start), because its volumes are there." }
        if let reason = service.reasonToStay { return "\(start), because \(reason)." }
        if let owner = service.networkOwner { return "\(start), because it shares the network of \(owner)." }
        if let device = service.devicePaths.first { return "\(start), and needs a node that has \(device)." }
        guard service.staysInGroup else { return "\(start), following the placement rules in its app file." }
        guard service.replicas == 1 else { return "\(start). New replicas go to the nodes with the fewest." }
        let others = singleServices(on: first).filter { $0 != service.name }
        if !others.isEmpty { return "\(start), together with \(others.joined(separator: ", "))." }
        guard singleServices.count > 1 else { return "\(start). A new app goes to the node with the fewest replicas." }
        return
            "\(start), apart from the rest of the app. To bring them together if they fit: sctl apps rebalance \(app.name)."
    }
}
