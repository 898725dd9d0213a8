package import StellarCore
package import StellarPlanning
import StellarStore

/// The primary, copy or diverged data that one node holds of a volume.
package struct NodeVolume: Sendable, Hashable {
    package var node: String
    package var status: VolumeStatus

    package init(node: String, status: VolumeStatus) {
        self.node = node
        self.status = status
    }

    package var id: VolumeID { status.volume }
}

extension VolumeStatus {
    /// Throws if the volume is marked as admin-only and `requester`, the calling client, is not an admin.
    package func checkAccess(by requester: Requester) throws(StellarError) {
        guard needsAdmin else { return }
        try requester.requireAdmin(because: "volume \(volume) contains data of a privileged service")
    }
}

extension StoreBackend {
    /// The primaries, copies and diverged data on all nodes, for one app or (if nil) all apps. Sorted by volume, then newest
    /// first.
    package func volumes(of app: String? = nil) -> [NodeVolume] {
        let entries = entries(in: Tables.volumes).filter { app == nil || Tables.volumes.key(of: $0)?.child.app == app }
        return entries.compactMap(Tables.volumes.row).map { NodeVolume(node: $0.key.parent, status: $0.value) }
            .sorted { ($0.id, $1.status.updatedAt ?? .max, $0.node) < ($1.id, $0.status.updatedAt ?? .max, $1.node) }
    }

    /// The trash of all nodes, newest first.
    package func trashedVolumes() -> [(node: String, item: TrashedVolume)] {
        rows(in: Tables.volumeTrash).map { (node: $0.key.parent, item: $0.value) }
            .sorted { ($0.item.time, $0.item.id) > ($1.item.time, $1.item.id) }
    }

    /// See ``AppVolumes/primaries``.
    package func primaries(of app: String) -> [VolumeStatus] { AppVolumes(of: app, in: self).primaries }
}
