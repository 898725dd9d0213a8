package import StellarCore
import StellarStore

/// The status of a volume, as its node publishes it in the store.
package struct VolumeStatus: StoredValue {
    /// In seconds since 1970, like ``usedAt``.
    package var createdAt: Int64
    /// When a container was last created with the volume; nil if never.
    package var usedAt: Int64?
    /// True if the volume belongs to a service that needs the role admin, otherwise nil. The mark outlives the app.
    package var needsAdmin: Bool?

    package init(createdAt: Int64, usedAt: Int64? = nil, needsAdmin: Bool? = nil) {
        self.createdAt = createdAt
        self.usedAt = usedAt
        self.needsAdmin = needsAdmin
    }
}

/// One node's copy of a volume.
package struct NodeVolume: Sendable, Hashable {
    package var id: VolumeID
    package var node: String
    package var status: VolumeStatus

    /// Throws if the volume needs the role admin and the requester does not have it.
    package func checkAccess(by requester: Requester) throws(Cause) {
        guard status.needsAdmin == true else { return }
        try requester.requireAdmin(because: "volume \(id) on \(node) has the data of a privileged service")
    }
}

extension StorePort {
    /// The volumes of one node, or of all nodes if `node` is nil. Sorted by id, then with the most recently used copy
    /// first.
    package func volumes(of node: String? = nil) -> [NodeVolume] {
        let all = node.map { rows(in: Tables.volumes, under: $0) } ?? rows(in: Tables.volumes)
        return all.map { NodeVolume(id: $0.key.child, node: $0.key.parent, status: $0.value) }.sorted { left, right in
            left.id != right.id
                ? left.id < right.id : (left.status.usedAt ?? 0, right.node) > (right.status.usedAt ?? 0, left.node)
        }
    }

    /// The nodes that have a copy of each of an app's volumes, with the most recently used copy first.
    package func homes(of app: String) -> [VolumeID: [String]] {
        Dictionary(grouping: volumes().filter { $0.id.replica.app == app && !$0.id.isOfImage }, by: \.id)
            .mapValues { $0.map(\.node) }
    }
}
