package import StellarCore
package import StellarPlanning

/// What the nodes report about the volumes of one app.
package struct AppVolumes: Sendable {
    private let app: String
    /// The primaries, copies and diverged data on all nodes.
    package let holders: [NodeVolume]
    /// The statuses of the primaries, without those that a node which is down still reports.
    package let primaries: [VolumeStatus]

    package init(of app: String, in store: any StoreBackend) {
        let holders: [NodeVolume] = store.volumes(of: app)
        let catalog: VolumeCatalog = store.volumeCatalog(of: app)
        self.app = app
        self.holders = holders
        primaries = holders.map(\.status).filter { $0.isPrimary(under: catalog.primary(of: $0.volume)) }
    }

    /// The names of the volumes whose primaries have ``VolumeStatus/isUnchanged`` set.
    package var unchanged: Set<String> {
        let reported: [NodeVolume] = holders.filter { $0.status.role == .primary }
        let byName: [String: [NodeVolume]] = Dictionary(grouping: reported, by: \.id.name)
        return Set(byName.filter { $1.allSatisfy { $0.status.isUnchanged == true } }.keys)
    }

    /// The volumes that a restore has emptied, and has not filled again.
    package var awaitingDumps: [VolumeID] { primaries.filter(\.awaitsDump).map(\.volume).sorted() }

    /// The services that last mounted the volumes, with nothing but those mounts.
    ///
    /// - Parameter isDeleted: whether the app is deleted. A node that was away or of version 0.6 until then may have
    ///   missed its last mounts, so the record of the deletion comes first.
    package func formerServices(isDeleted: Bool, in store: any StoreBackend) -> [Service] {
        guard !primaries.isEmpty else { return [] }
        let deleted: App? = isDeleted ? AppRemoval.lastSpec(of: app, in: store) : nil
        var volumes: [String: [Volume]] = [:]
        for status in primaries {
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
}
