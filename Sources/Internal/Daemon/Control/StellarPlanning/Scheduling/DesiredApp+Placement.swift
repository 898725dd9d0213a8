package import StellarCore

extension DesiredApp {
    /// Updates the group of an existing app in a deploy or a restore.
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
        if mayLeave || isThere { group = chosen ?? group }
    }

    /// The app in another group, with new nodes for the replicas whose own are down. The rescheduler drains the others.
    package func changingGroup(to group: String, _ input: PlacementInput) -> DesiredApp {
        var next = self
        next.group = group
        let up = input.available
        for service in app.services where service.staysInGroup && service.reasonToStay == nil {
            let lost = assignment.entries.filter { $0.slot.service == service.name && !up.contains($0.node) }
            for (id, node) in next.nodes(for: lost.map(\.slot), of: service, input) { next.endMove(of: id, on: node) }
        }
        next.followVolumes()
        return next
    }

    /// Whether a service runs on a node, or the app file and the app's ``group`` allow it to.
    package func mayRun(_ service: Service, on node: Node) -> Bool {
        !Placement.candidates(for: service, among: [node], in: group).isEmpty
            || ids(on: node.id).contains { $0.service == service.name }
    }

    /// The services that have one replica, including jobs.
    package var singleServices: [Service] { app.services.filter { $0.replicas == 1 && !$0.isGlobal } }

    /// The names of the services that have their only replica on a node.
    package func singleServices(on node: String) -> [String] {
        let nodes = assignment.nodesByService
        return singleServices.map(\.name).filter { nodes[$0]?.contains(node) == true }
    }

    /// The state in which the replicas that are tied to these volumes have followed them to a node.
    package func moving(_ volumes: [VolumeID], to node: String) -> DesiredApp {
        var next = self
        for (id, _) in assignment.entries where !app.volumes(tiedTo: id, among: volumes).isEmpty {
            next.assignment[id] = node
        }
        return next
    }

    /// Tells the user about the single-replica services that did not follow `moved` to a node.
    package func notesOnSplit(afterMoving moved: [Slot], to node: Node) -> [String] {
        let names = Set(moved.map(\.id.service))
        guard singleServices.contains(where: { names.contains($0.name) }) else { return [] }
        let behind = singleServices.filter { !names.contains($0.name) && nodes(of: $0.name).contains { $0 != node.id } }
        guard !behind.isEmpty else { return [] }
        let places = behind.map { "\($0.name) is on \(nodes(of: $0.name).sorted().joined(separator: " and "))" }
        let note = "\(app.name) depends on more than one node: \(places.joined(separator: ", "))"
        if group != node.group { return ["\(note). \(node.id) is outside the app's group, \(group)"] }
        let canFollow = behind.contains { $0.reasonToStay == nil && $0.staysInGroup }
        return [canFollow ? "\(note). To bring it together: \(Remedy("node", "rebalance", app.name))" : note]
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
            "\(start), apart from the rest of the app. To bring them together if they fit: \(Remedy("node", "rebalance", app.name))."
    }
}

extension Sequence<DesiredApp> {
    /// The resources that these apps reserve on each node, leaving out the app that is being placed.
    package func load(without app: String?) -> [String: NodeLoad] {
        var load: [String: NodeLoad] = [:]
        for desired in self where desired.app.name != app {
            for (id, node) in desired.assignment.entries {
                if let service = desired.app.service(named: id.service) { load[node, default: NodeLoad()].add(service) }
            }
        }
        return load
    }
}

extension PlacementInput {
    /// The messages of `failure`, with the details that a user needs to act on them.
    package func explain(_ failure: PlacementErrors) -> String {
        let lines = failure.errors.map { error -> String in
            guard case .noNodes = error.reason, !reasons.isEmpty else { return error.description }
            return "\(error): " + reasons.values.sorted().joined(separator: "; ")
        }
        // sctl prints an error on one line.
        return lines.joined(separator: ";\n")
    }
}
