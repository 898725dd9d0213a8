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
    /// - Parameter group: nil for an app that may use every node.
    package static func candidates(for service: Service, among nodes: [Node], in group: String?) -> [Node] {
        guard let group, service.staysInGroup else { return candidates(for: service, among: nodes) }
        return nodes.filter { $0.group == group }
    }
}
