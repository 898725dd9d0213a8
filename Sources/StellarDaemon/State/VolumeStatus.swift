import StellarCore
import StellarStore

/// A volume, as its node reports it.
struct VolumeStatus: StoredValue {
    /// Seconds since 1970, both.
    var createdAt: Int64
    /// When a container was last made with it; nil: never.
    var usedAt: Int64?
    /// True if the volume belongs to a service that needs the role admin, otherwise nil. The mark outlives the app.
    var needsAdmin: Bool?
}

/// A volume on one of the nodes that have it.
struct NodeVolume: Sendable, Hashable {
    var id: VolumeID
    var node: String
    var fact: VolumeStatus

    /// Checks a requester against the volume's mark.
    func checkAccess(by requester: Requester) throws(Cause) {
        guard fact.needsAdmin == true else { return }
        try requester.requireAdmin(because: "volume \(id) on \(node) has the data of a privileged service")
    }
}

extension StorePort {
    /// The volumes of a node; nil: of all nodes. By id, and then the one with the newest data first.
    func volumes(of node: String? = nil) -> [NodeVolume] {
        entries(StoreBucket.nodes, prefix: node.map(NodeStatusKeys.volumePrefix) ?? "").compactMap { entry in
            guard let (node, id) = NodeStatusKeys.volume(entry.key.key),
                let fact = entry.value.flatMap({ VolumeStatus($0) })
            else { return nil }
            return NodeVolume(id: id, node: node, fact: fact)
        }.sorted { left, right in
            left.id != right.id
                ? left.id < right.id : (left.fact.usedAt ?? 0, right.node) > (right.fact.usedAt ?? 0, left.node)
        }
    }

    /// The nodes that have the volumes of an app, the one with the newest data first.
    func homes(of app: String) -> [VolumeID: [String]] {
        Dictionary(grouping: volumes().filter { $0.id.replica.app == app && !$0.id.isOfImage }, by: \.id)
            .mapValues { $0.map(\.node) }
    }
}
