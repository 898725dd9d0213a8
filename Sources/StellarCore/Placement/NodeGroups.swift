/// The names of groups of nodes. The nodes that accept connections are one group, and each site behind NAT is another.
/// An app stays in one group unless its file says otherwise.
package enum NodeGroups {
    /// The node label that names a node's group. A node without it is in ``main``.
    package static let label = "stellar.group"
    /// The group in which the cluster started. New apps go there.
    package static let main = "main"
    /// The group of a node that has yet to choose one. No app is in it.
    package static let pending = "pending"

    /// The distinct groups among `names`, in the order in which new apps prefer them.
    package static func ranked(_ names: [String]) -> [String] {
        (names.contains(main) ? [main] : []) + Set(names).subtracting([main, pending]).sorted()
    }
}

extension Labels {
    /// The group of the node that has these labels.
    package var group: String { self[NodeGroups.label]?.nonEmpty ?? NodeGroups.main }
}

extension Node {
    package var group: String { labels.group }
}

extension Service {
    /// Whether the service stays in its app's group, because the app file neither selects nodes nor spreads it over the groups.
    package var staysInGroup: Bool {
        !choosesNodes && placementPreference?.spread.contains(NodeGroups.label) != true
    }
}

extension Placement {
    /// The nodes that the app file and the app's group allow for a service.
    ///
    /// - Parameter group: nil allows every group.
    package static func candidates(for service: Service, among nodes: [Node], in group: String?) -> [Node] {
        guard let group, service.staysInGroup else { return candidates(for: service, among: nodes) }
        return nodes.filter { $0.group == group }
    }

    /// Chooses the group of an app that an operator deploys or restores.
    ///
    /// An app keeps its group as long as that has nodes. Otherwise it gets the main one, unless its replicas, data, devices
    /// and constraints all lead to another.
    ///
    /// - Returns: nil if no node has chosen its group yet.
    package static func group(of app: App, _ input: PlacementInput, keeping previous: Assignment) -> String? {
        let input = input.including(previous)
        var groups = NodeGroups.ranked((input.nodes + input.unavailable).map(\.group))
        if let current = input.group, groups.contains(current) { return current }
        guard groups.count > 1 else { return groups.first }
        let preferred = input.nodes.first { $0.id == app.labels[dockerNodeLabel] }?.group
        groups = groups.filter { $0 == preferred } + groups.filter { $0 != preferred }
        let ties: [String: [Service]] = app.servicesSharingNodes
        let options = app.services.filter { !$0.isGlobal }.compactMap { service in
            let placing = ServicePlacement(service, of: app, ties: ties, input: input, load: [:])
            return input.groups(of: placing.currentNodes).nonEmpty ?? Set(placing.permittedNodes.map(\.group)).nonEmpty
        }
        return groups.first { group in options.allSatisfy { $0.contains(group) } } ?? groups.first
    }
}

extension PlacementInput {
    fileprivate func groups(of ids: Set<String>) -> Set<String> {
        Set((nodes + unavailable).filter { ids.contains($0.id) }.map(\.group))
    }

    /// Adds the app's replicas to ``occupied``.
    func including(_ assignment: Assignment) -> PlacementInput {
        var input = self
        input.occupied.merge(assignment.nodesByService) { $0.union($1) }
        return input
    }

    /// The IDs of the nodes that the app's group leaves to services that share a node.
    ///
    /// - Parameter hasLimits: Whether host paths or devices have narrowed `permitted`.
    func nodesInGroup(for services: [Service], among permitted: [Node], hasLimits: Bool) -> Set<String> {
        guard let group, !ignoresGroups, services.allSatisfy(\.staysInGroup) else { return Set(permitted.map(\.id)) }
        let inside = permitted.filter { $0.group == group }
        guard inside.isEmpty else { return Set(inside.map(\.id)) }
        // A new service goes to its host paths and devices. A running one never changes groups by itself.
        let current = Set(services.flatMap { occupied[$0.name] ?? [] })
        var allowed = current.isEmpty && hasLimits ? Set(permitted.map(\.group)) : groups(of: current)
        allowed.remove(NodeGroups.pending)
        return Set(permitted.filter { allowed.contains($0.group) }.map(\.id))
    }
}
