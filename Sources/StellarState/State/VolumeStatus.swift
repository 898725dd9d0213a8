package import StellarCore
import StellarStore

/// A volume, as its node reports it.
package struct VolumeStatus: StoredValue {
    /// Seconds since 1970, both.
    package var createdAt: Int64
    /// When a container was last made with it; nil: never.
    package var usedAt: Int64?
    /// True if the volume belongs to a service that needs the role admin, otherwise nil. The mark outlives the app.
    package var needsAdmin: Bool?

    package init(createdAt: Int64, usedAt: Int64? = nil, needsAdmin: Bool? = nil) {
        self.createdAt = createdAt
        self.usedAt = usedAt
        self.needsAdmin = needsAdmin
    }
}

/// A volume on one of the nodes that have it.
package struct NodeVolume: Sendable, Hashable {
    package var id: VolumeID
    package var node: String
    package var fact: VolumeStatus

    /// Checks a requester against the volume's mark.
    package func checkAccess(by requester: Requester) throws(Cause) {
        guard fact.needsAdmin == true else { return }
        try requester.requireAdmin(because: "volume \(id) on \(node) has the data of a privileged service")
    }
}

extension StorePort {
    /// The volumes of a node; nil: of all nodes. By id, and then the one with the newest data first.
    package func volumes(of node: String? = nil) -> [NodeVolume] {
        let all = node.map { rows(in: Tables.volumes, under: $0) } ?? rows(in: Tables.volumes)
        return all.map { NodeVolume(id: $0.key.child, node: $0.key.parent, fact: $0.value) }.sorted { left, right in
            left.id != right.id
                ? left.id < right.id : (left.fact.usedAt ?? 0, right.node) > (right.fact.usedAt ?? 0, left.node)
        }
    }

    /// The nodes that have the volumes of an app, the one with the newest data first.
    package func homes(of app: String) -> [VolumeID: [String]] {
        Dictionary(grouping: volumes().filter { $0.id.replica.app == app && !$0.id.isOfImage }, by: \.id)
            .mapValues { $0.map(\.node) }
    }
}
