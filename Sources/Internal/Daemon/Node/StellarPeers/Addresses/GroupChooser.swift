import StellarAPI
import StellarCore
import StellarState
import StellarStore
import SwiftProtobuf

/// Records this node's group, once. See ``NodeGroups``.
struct GroupChooser {
    /// Leaves a busy neighbor time for a TLS handshake. Calls to another site's addresses take this long to fail.
    private static let callLimit = Duration.seconds(5)
    /// The number of addresses to try, the most similar ones first. One neighbor is enough.
    private static let maximumCalls = 32

    let cluster: ClusterOperations
    /// Whether the node starts a cluster, or is in one that cannot have hidden nodes.
    let isMain: Bool

    private var node: String { cluster.own.id }
    private var recorded: String? { cluster.store.get(node, from: Tables.nodeGroups)?.name }
    private var chosen: String? { recorded == NodeGroups.pending ? nil : recorded }
    var isPending: Bool { chosen == nil && !cluster.store.isForgotten(node) }

    /// The node that claimed its subnet first. If every node was started with peers, the main group starts there.
    private var oldestNode: String? {
        cluster.store.entries(in: Tables.subnets).min { $0.stamp < $1.stamp }.flatMap { Tables.subnets.key(of: $0) }
    }

    /// Records the group if that needs no other node. Call this before the node's addresses are first recorded.
    func recordIfKnown() async throws {
        let configured = cluster.own.labels[NodeGroups.label]?.nonEmpty
        try await record(configured ?? chosen ?? (isMain || oldestNode == node ? NodeGroups.main : NodeGroups.pending))
    }

    /// Chooses the group by comparing this node with the others. The store must have synced.
    func choose(given own: NodeAddresses) async throws {
        try await recordIfKnown()
        guard isPending else { return }
        let rows = cluster.store.rows(in: Tables.nodeAddresses).filter { $0.key != node }
        let others = Dictionary(rows.map { ($0.key, $0.value) }) { first, _ in first }
        var neighbors: Set<String> = []
        if own.public.isEmpty {
            // A cluster without a public node is on one private network.
            let isPrivate = others.values.allSatisfy(\.public.isEmpty)
            neighbors = isPrivate ? Set(others.keys) : await findNeighbors(of: own, among: others)
        }
        let oldest = oldestNode
        let peers = others.map { id, addresses in
            let group = cluster.store.group(of: id)
            return NodeGroups.Peer(
                id: id,
                group: group == NodeGroups.pending && id == oldest ? NodeGroups.main : group,
                isPublic: !addresses.public.isEmpty,
                isNeighbor: neighbors.contains(id)
            )
        }
        // A cancelled call says nothing about the network.
        try Task.checkCancellation()
        try await record(NodeGroups.choose(for: node, isPublic: !own.public.isEmpty, among: peers))
    }

    private func record(_ name: String) async throws {
        guard name != recorded, !cluster.store.isForgotten(node) else { return }
        try await cluster.store.update(node, in: Tables.nodeGroups, to: NodeGroupRecord(name: name))
    }

    /// The nodes that answer at a private address, and see the call come from one of this node's. Comparing addresses is
    /// not enough, because two sites can use the same range.
    private func findNeighbors(of own: NodeAddresses, among others: [String: NodeAddresses]) async -> Set<String> {
        func isPrivate(_ host: String) -> Bool { IPv4Address(host)?.isPrivate == true }
        let sources = own.local.filter(isPrivate)
        var targets: [(similarity: Int, node: String, address: String)] = []
        for (id, addresses) in others {
            for host in addresses.local where isPrivate(host) && !sources.contains(host) {
                let lengths = sources.map { source in Array(zip(source, host)).prefix { $0.0 == $0.1 }.count }
                if let similarity = lengths.max() { targets.append((similarity, id, "\(host):\(addresses.apiPort)")) }
            }
        }
        return await withTaskGroup(of: String?.self) { calls in
            for (_, id, address) in targets.sorted(by: { $0 > $1 }).prefix(Self.maximumCalls) {
                calls.addTask {
                    let client = try? await cluster.clients.client(address, of: id, limit: Self.callLimit)
                    let response = try? await client?.peerNode.checkAddress(PeerNodeCheckAddressRequest())
                    return sources.contains(response?.source ?? "") ? id : nil
                }
            }
            return await calls.reduce(into: []) { if let id = $1 { $0.insert(id) } }
        }
    }
}
