package import StellarCore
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
}

extension StoreBackend {
    /// The names of an app's volumes whose primaries have ``VolumeStatus/isUnchanged`` set.
    package func unchangedVolumes(of app: String) -> Set<String> {
        let primaries = volumes(of: app).filter { $0.status.role == .primary }
        return Set(
            Dictionary(grouping: primaries, by: \.id.name).filter { $1.allSatisfy { $0.status.isUnchanged == true } }
                .keys
        )
    }

    /// The statuses of an app's primaries, without those that a node which is down still reports.
    package func primaries(of app: String) -> [VolumeStatus] {
        let catalog = volumeCatalog(of: app)
        return volumes(of: app).map(\.status).filter { $0.isPrimary(under: catalog.primary(of: $0.volume)) }
    }

    /// The services that last mounted the volumes of an app, with nothing but those mounts.
    ///
    /// - Parameter isDeleted: whether the app is deleted. A node that was away or of version 0.6 until then may have
    ///   missed its last mounts, so the record of the deletion comes first.
    package func formerServices(of app: String, isDeleted: Bool) -> [Service] {
        let deleted: App? = isDeleted ? AppRemoval.lastSpec(of: app, in: self) : nil
        var volumes: [String: [Volume]] = [:]
        for status in primaries(of: app) {
            for mount in deleted?.mounts(of: status.volume, after: status.mounts) ?? status.mounts {
                let volume: Volume = mount.volume(status.volume)
                if volumes[mount.service]?.contains(volume) != true {
                    volumes[mount.service, default: []].append(volume)
                }
            }
        }
        return volumes.sorted { $0.key < $1.key }.map { name, mounts in
            var service: Service = Service(name: name, image: "")
            service.volumes = mounts
            return service
        }
    }

    /// The app's volumes that a restore has emptied, and has not filled again.
    package func volumesAwaitingDumps(of app: String) -> [VolumeID] {
        primaries(of: app).filter(\.awaitsDump).map(\.volume).sorted()
    }
}
