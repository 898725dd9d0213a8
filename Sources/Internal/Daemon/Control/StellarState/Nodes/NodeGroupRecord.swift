package import StellarCore
import StellarPlanning

/// The group that a node chose when it joined. It does not follow later changes of addresses or reachability.
package struct NodeGroupRecord: StoredValue {
    package var name: String

    package init(name: String) { self.name = name }
}

extension NodeGroups {
    /// Another node, as seen by the node that chooses its group.
    package struct Peer: Sendable, Hashable {
        package var id: String
        package var group: String
        package var isPublic: Bool
        /// Whether the two nodes reach each other on a private network, without NAT.
        package var isNeighbor: Bool

        package init(id: String, group: String, isPublic: Bool, isNeighbor: Bool) {
            self.id = id
            self.group = group
            self.isPublic = isPublic
            self.isNeighbor = isNeighbor
        }
    }

    /// Chooses the group of a node that joins `peers`. Nodes that start a group at the same time choose the same name.
    package static func choose(for node: String, isPublic: Bool, among peers: [Peer]) -> String {
        // A private link, such as the owner's VPN, must not put a public node into a home network's group.
        let neighbors = isPublic ? [] : peers.filter(\.isNeighbor)
        if let group = ranked(neighbors.map(\.group)).first { return group }
        let isReachable = isPublic || neighbors.contains(where: \.isPublic)
        if isReachable, let group = ranked(peers.filter(\.isPublic).map(\.group)).first { return group }
        // The node is the first one, or replaces the last node of the main group.
        guard peers.contains(where: { $0.group == main }) else { return main }
        return isReachable ? "public" : "site-" + neighbors.map(\.id).reduce(node) { min($0, $1) }
    }
}

extension StoreBackend {
    /// A node's group: the one that an operator has set with a label, or else the one that the node chose.
    package func group(of node: String) -> String {
        let label = get(node, from: Tables.nodeLabels)?.applied(to: [:])[NodeGroups.label]
        if let name = label?.nonEmpty ?? get(node, from: Tables.nodeGroups)?.name { return name }
        // Without tunnels, all nodes reach each other.
        return keys(in: Tables.nodeTunnels).isEmpty ? NodeGroups.main : NodeGroups.pending
    }
}
