import StellarAgent
import StellarCore
import StellarPlanning
import StellarState
import StellarStore

/// Backs up an app's host paths on one node, at the same instant as the volumes that its containers mount with them.
struct SaveHostMounts: BackupTask {
    static let kind: String = "SaveHostMounts"
    /// The nodes below this feature level have neither this task nor ``RestoreHostMounts``.
    static let featureLevel: UInt32 = 2
    /// The size above which a host path is backed up only if an admin has chosen it, in bytes. That covers most databases
    /// and uploads, but not a media library, whose storage would cost money that nobody has agreed to.
    static let sizeLimit: UInt64 = 10_000_000_000

    struct Output: Sendable, Codable {
        var volumes: [SavedVolume] = []
        var saved: [SavedHostPath] = []
        /// The paths without data of an app, such as sockets.
        var skipped: [String] = []
        /// The paths that exceed ``sizeLimit``.
        var oversized: [String] = []
        /// Why each of the other paths was not saved.
        var errors: [String: String] = [:]
    }

    var app: String
    var mounts: [HostMount]
    /// Its list of volumes may be empty.
    var beside: SaveVolumes

    func run(in session: BackupSession) async throws -> Output {
        guard Name.problem(with: app) == nil, beside.isValid(for: app), Set(mounts.map(\.path)).count == mounts.count
        else {
            throw StellarError(.invalidArgument, "specify a backup's id, and distinct paths and volumes of one app")
        }
        let keeper: VolumeKeeper = session.context.reconciler.volumes
        let statuses: [VolumeStatus] =
            beside.volumes.isEmpty ? [] : try await keeper.primaries(beside.volumes, by: session.requester)
        let output: Output = try await HostMountAccess(session).save(self, with: statuses)
        try await keeper.checkUnmoved(statuses)
        return output
    }
}

/// A host path that a backup has for an app.
struct PlannedHostMount: Sendable {
    var mount: HostMount
    /// The nodes of the replicas that mount it; empty if their services are stopped.
    var nodes: Set<String> = []
    /// The volumes that those replicas mount.
    var volumes: Set<VolumeID> = []
}

extension DesiredApp {
    /// The host paths that backups have, with parents before their subdirectories.
    var backedUpHostMounts: [PlannedHostMount] {
        var planned: [String: PlannedHostMount] = [:]
        for service in app.services {
            let mounts: [HostMount] = service.hostMounts.filter(\.isBackedUp)
            for mount in mounts {
                var entry: PlannedHostMount = planned[mount.path] ?? PlannedHostMount(mount: mount)
                entry.mount.excluded = Set(entry.mount.excluded + mount.excluded).sorted()
                for (replica, node) in assignment.entries where replica.service == service.name {
                    entry.nodes.insert(node)
                    entry.volumes.formUnion(service.volumes.map { $0.id(for: replica) })
                }
                planned[mount.path] = entry
            }
        }
        return planned.values.sorted { $0.mount.path < $1.mount.path }
    }
}

extension BackupContext {
    /// The nodes that have a host path of an app. For stopped services, these are the nodes that last mounted it, or
    /// else all that the app can use.
    func nodes(of planned: PlannedHostMount, in app: App, among nodes: [NodeView]) -> Set<String> {
        guard planned.nodes.isEmpty else { return planned.nodes }
        let uses: [HostPathUse] = cluster.store.get(app.name, from: Tables.hostPaths) ?? []
        let last: Set<String> = Set(uses.filter { $0.path == planned.mount.path }.flatMap(\.nodes))
        if let known = nodes.map(\.id).filter(last.contains).nonEmpty { return Set(known) }
        return nodes.filter { app.site == nil || $0.labels[Site.nodeLabel] == app.site?.name }.availableIDs
    }
}

extension [NodeView] {
    /// Says that a node is too old to back up and restore the host paths of apps; nil if it is not.
    func objectionToHostMounts(on node: String) -> String? {
        FeatureLevel.objection(
            to: "it is a host path of an app",
            needing: SaveHostMounts.featureLevel,
            among: filter { $0.id == node }
        )
    }
}
