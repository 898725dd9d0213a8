import StellarAPI
import StellarCore
import StellarPlanning
import StellarState

extension NetworkNodeChange {
    /// The longest node name. Each message of the response repeats the name.
    private static let maximumNameBytes = 255

    /// Describes the ports that this change would make public or close, and its effect on the node's replicas.
    func preview(among nodes: [PortNode], cache: LiveAppCache) throws -> NetworkPortPreview {
        guard node.utf8.count <= Self.maximumNameBytes else {
            throw StellarError(.invalidArgument, "a node's name can have at most \(Self.maximumNameBytes) bytes")
        }
        let others = nodes.filter { $0.id != node }
        var changed = nodes.first { $0.id == node } ?? newNode(joining: others, store: cache.store)
        if isPublic { changed.isPublic = true }
        var overrides = LabelOverrides()
        try overrides.update(setting: labels, removing: removedKeys)
        changed.node.labels = overrides.applied(to: changed.node.labels)
        if changed.node.labels[NodeGroups.label] == nil {
            changed.node.labels[NodeGroups.label] = cache.store.get(node, from: Tables.nodeGroups)?.name
        }

        let apps = cache.current.apps.values
        let before = PortExposure(apps, nodes: isNew ? others : nodes)
        let after = PortExposure(apps, nodes: others + [changed])
        let changes = after.opened(since: before) + after.closed(since: before)
        var preview = NetworkPortPreview()
        let removed = apps.flatMap { $0.globalReplicas(leaving: changed, for: others) }.sorted()
        preview.messages =
            changes.map(\.message)
            + removed.map { "\($0) is removed from \(node), where its global service may no longer run." }
        let staying = apps.filter { $0.hasReplicas(outsideGroupOn: changed) }.map(\.app.name).sorted()
        if !staying.isEmpty, changed.node.group != nodes.first(where: { $0.id == node })?.node.group {
            preview.messages.append(
                "The replicas of \(staying.joined(separator: ", ")) stay on \(node), outside their group. "
                    + "To move them: \(Remedy("node", "drain", "--with-volumes", node))"
            )
        }
        preview.exposedServices = Set(changes.filter(\.wasPrivate).map(\.service)).sorted()
        return preview
    }

    /// The node, in the group that it is expected to choose.
    private func newNode(joining others: [PortNode], store: any StoreBackend) -> PortNode {
        let hasTunnels = needsTunnel || !store.keys(in: Tables.nodeTunnels).isEmpty
        // Only a public node makes ports public, and its group does not depend on its neighbors.
        let peers = others.map {
            NodeGroups.Peer(id: $0.id, group: $0.node.group, isPublic: $0.isPublic, isNeighbor: false)
        }
        let group = hasTunnels ? NodeGroups.choose(for: node, isPublic: isPublic, among: peers) : NodeGroups.main
        return PortNode(Node(id: node, address: "", labels: [NodeGroups.label: group]), isPublic: isPublic)
    }
}
