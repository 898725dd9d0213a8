import StellarAgent
import StellarCore
import StellarHost
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem
package import StellarVolumes

/// The parts of the real host that the host paths of apps need.
package struct LocalHostMounts: Sendable {
    var volumes: HostVolumes
    var dataDirectory: String

    package init(volumes: HostVolumes, dataDirectory: String) {
        self.volumes = volumes
        self.dataDirectory = dataDirectory
    }
}

/// Opens and saves the host paths of apps on this node.
struct HostMountAccess: Sendable {
    let session: BackupSession
    let host: LocalHostMounts

    private var context: BackupContext { session.context }

    init(_ session: BackupSession) throws {
        guard let host = session.context.hostMounts else {
            throw StellarError(.failedPrecondition, "\(session.context.own) has no host paths")
        }
        self.session = session
        self.host = host
    }

    /// The directories that Stellar itself writes to, without links. Blocking.
    private func reserved() throws -> [String] {
        var paths: [String] = [host.dataDirectory]
        if case .directory(let storage) = try StorageURL(session.repository.location.url) { paths.append(storage) }
        return paths.map(HostTree.realPath)
    }

    /// Opens a host path; nil if it cannot have data of an app.
    ///
    /// - Parameter user: the app for which the path must exist, if the app has used it here.
    /// - Throws: if the path's disk is not mounted, or if a container may have redirected the path.
    func open(_ path: String, for user: HostPathUser) async throws -> HostTree? {
        guard NodePath("\(context.own):\(path)")?.path == path else {
            throw StellarError(.invalidArgument, "the path is too long, or has control characters")
        }
        try await HostFiles(dataDirectory: host.dataDirectory).checkHostPaths([path], for: user)
        let mounted: [String] = context.reconciler.cache.current.apps.values.flatMap(\.app.services).flatMap(
            \.dataFolders
        )
        let former: [HostPathUse] = context.cluster.store.rows(in: Tables.hostPaths).flatMap(\.value)
        let writable: [String] = mounted + former.filter(\.isWritten).map(\.path) + [host.dataDirectory]
        return try await blocking {
            let tree: HostTree = try HostTree(path, distrusting: writable)
            let isOwn: Bool = try reserved().contains { tree.path.isPath(atOrBelow: $0) }
            return tree.isSpecial || tree.path.isSystemPath || isOwn ? nil : tree
        }
    }

    // MARK: Saving

    func save(_ task: SaveHostMounts, with statuses: [VolumeStatus]) async throws -> SaveHostMounts.Output {
        var output: SaveHostMounts.Output = SaveHostMounts.Output()
        var beside: SaveVolumes = task.beside
        var sources: [VolumeID: NodePath] = [:]
        var trees: [VolumeID: VolumeCapture.HostPath] = [:]
        let own: [String] = try await blocking { try reserved() }
        let chosen: [NodePath] = context.cluster.store.backupPreferences.hostPaths.filter { $0.node == context.own }
        for mount in task.mounts {
            do {
                guard let tree = try await openToSave(mount.path, of: task.app),
                    let source = NodePath("\(context.own):\(mount.path)")
                else {
                    output.skipped.append(mount.path)
                    continue
                }
                let isChosen: Bool = chosen.contains {
                    mount.path.isPath(atOrBelow: $0.path) || tree.path.isPath(atOrBelow: $0.path)
                }
                sources[source.volume] = source
                trees[source.volume] = VolumeCapture.HostPath(
                    tree,
                    sizeLimit: isChosen ? nil : SaveHostMounts.sizeLimit
                )
                beside.excluded[source.volume] =
                    mount.excluded + own.filter { $0.isPath(below: tree.path) }.map { $0.path(inside: tree.path) }
            } catch  where !Task.isCancelled {
                output.errors[mount.path] = StellarError(of: error).message
            }
        }
        let site: String? = await context.cluster.nodes().first?.labels[Site.nodeLabel]
        let folders: VolumeFolders = host.volumes.folders
        try await VolumeCapture.with(
            beside.volumes,
            and: trees,
            in: folders,
            purpose: .backup,
            excluding: beside.excluded
        ) {
            capture in
            for id in await capture.oversized {
                if let source = sources.removeValue(forKey: id) { output.oversized.append(source.path) }
                trees[id] = nil
            }
            var saver: VolumeSaver = VolumeSaver(task: beside, folders: folders, session: session)
            saver.hostPaths = try await hostPaths(trees.mapValues(\.tree), mountedAs: sources, of: task.app)
            let summaries: [VolumeID: SnapshotSummary] = try await saver.save(statuses, with: capture)
            output.volumes = beside.saved(statuses, as: summaries)
            for (id, source) in sources.sorted(by: { $0.value.path < $1.value.path }) {
                guard let summary = summaries[id] else { continue }
                var saved: SavedHostPath = SavedHostPath(source: source, snapshot: summary.snapshot, size: summary.size)
                saved.app = task.app
                saved.site = site
                saved.file = trees[id]?.tree.fileName
                output.saved.append(saved)
            }
        }
        return output
    }

    /// Returns nil also if the path has never existed.
    private func openToSave(_ path: String, of app: String) async throws -> HostTree? {
        let user: HostPathUser = HostPathUser(
            app: app,
            createdAt: context.reconciler.cache.current.apps[app]?.createdAt
        )
        guard let tree = try await open(path, for: user), tree.exists else { return nil }
        guard try await blocking({ try RepositoryDirectory.isSharedWithHost(tree.path) }) else {
            // The daemon has temporary directories of its own, and the system empties those of the host.
            if ["/tmp", "/var/tmp"].contains(where: { tree.path.isPath(below: $0) }) { return nil }
            throw StellarError(.failedPrecondition, "it is hidden from the daemon; move the data elsewhere")
        }
        return tree
    }

    private func hostPaths(
        _ trees: [VolumeID: HostTree],
        mountedAs sources: [VolumeID: NodePath],
        of app: String
    ) async throws -> VolumeSaver.HostPaths? {
        guard let first = sources.values.map(\.path).min() else { return nil }
        let workspace: String = "\(host.dataDirectory)/backups"
        let parents: String = "\(workspace)/parents/\(app)"
        // Without it, each backup reads all files.
        try? await blocking { try Disk.makeDirectory(parents, mode: 0o700) }
        let paths: [String] = sources.values.map(\.path) + trees.values.map(\.path)
        return VolumeSaver.HostPaths(
            trees: trees,
            repository: try ResticRepository(session.repository.location, node: context.own, directory: workspace),
            parents: parents,
            captured: CapturedHostPaths(app: app, title: "host path \(first.withoutRemedies)") { [host] in
                try await host.volumes.writers(of: paths)
            }
        )
    }
}
