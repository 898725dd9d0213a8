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

    /// Whether the node runs the apps of a group. Apps without one use the main group, and the nodes that predate groups.
    package func takesApps(of group: String?, isNewcomer: Bool) -> Bool {
        self.group == group ?? NodeGroups.main || group == nil && !isNewcomer
    }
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
    /// - Parameter group: nil for an app that may use every node.
    package static func candidates(for service: Service, among nodes: [Node], in group: String?) -> [Node] {
        guard let group, service.staysInGroup else { return candidates(for: service, among: nodes) }
        return nodes.filter { $0.group == group }
    }

    /// Chooses the group of an app that an operator deploys or restores.
    ///
    /// An app keeps its group as long as that has nodes. Otherwise it gets the main one, unless its replicas, data, devices
    /// and constraints all lead to another.
    ///
    /// - Returns: nil for an app that has no group yet, and cannot get one without moving replicas.
    package static func group(of app: App, _ input: PlacementInput, keeping previous: Assignment) -> String? {
        guard input.supportsGroups else { return input.group }
        let input = input.including(previous)
        var groups = NodeGroups.ranked((input.nodes + input.unavailable).map(\.group))
        if let current = input.group, groups.contains(current) { return current }
        if input.group == nil {
            let nodes = app.services.filter(\.staysInGroup).flatMap { input.occupied[$0.name] ?? [] }
            let used = input.groups(of: Set(nodes))
            groups.removeAll { !used.isSubset(of: [$0]) }
        }
        guard groups.count > 1 else { return groups.first }
        let preferred = input.nodes.first { $0.id == app.labels[dockerNodeLabel] }?.group
        groups = groups.filter { $0 == preferred } + groups.filter { $0 != preferred }
        let options = app.services.filter { !$0.isGlobal }.compactMap { service in
            let placing = ServicePlacement(service, of: app, input: input, load: [:])
            return input.groups(of: placing.currentNodes).nonEmpty ?? Set(placing.permittedNodes.map(\.group)).nonEmpty
        }
        return groups.first { group in options.allSatisfy { $0.contains(group) } } ?? groups.first
    }
}

extension PlacementInput {
    fileprivate func groups(of ids: Set<String>) -> Set<String> {
        Set((nodes + unavailable).filter { ids.contains($0.id) }.map(\.group))
    }

    /// Whether a node runs the apps of ``group``.
    package func isInGroup(_ node: Node) -> Bool {
        node.takesApps(of: group, isNewcomer: supportsGroups && newcomers.contains(node.id))
    }

    /// Adds the app's replicas to ``occupied``.
    func including(_ assignment: Assignment) -> PlacementInput {
        var input = self
        input.occupied.merge(assignment.nodesByService) { $0.union($1) }
        input.usedGroups = group.map { [$0] } ?? groups(of: Set(input.occupied.values.joined()).union(homes.values))
        if input.usedGroups.isEmpty, supportsGroups { input.usedGroups = [NodeGroups.main] }
        return input
    }

    /// The IDs of the nodes that the app's group leaves to services that share a node.
    ///
    /// - Parameter hasLimits: Whether host paths or devices have narrowed `permitted`.
    func nodesInGroup(for services: [Service], among permitted: [Node], hasLimits: Bool) -> Set<String> {
        guard !ignoresGroups, services.allSatisfy(\.staysInGroup) else { return Set(permitted.map(\.id)) }
        let inside = permitted.filter(isInGroup)
        guard inside.isEmpty else { return Set(inside.map(\.id)) }
        // A new service goes to its host paths and devices. A running one never changes groups by itself.
        let current = Set(services.flatMap { occupied[$0.name] ?? [] })
        var allowed = current.isEmpty && hasLimits ? Set(permitted.map(\.group)) : groups(of: current)
        allowed.remove(NodeGroups.pending)
        return Set(permitted.filter { allowed.contains($0.group) }.map(\.id))
    }
}
