import StellarAPI
import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// A node's directory in a backup. Its snapshot looks like that of a volume, so that it can be restored as one.
struct SavedHostPath: Sendable, Codable {
    var source: NodePath
    var snapshot: String
    var size: UInt64
    /// The app that mounts it; nil if an admin has chosen the directory.
    var app: String?
    /// The site of its node.
    var site: String?
    /// If the path is a single file: its name in the snapshot's directory.
    var file: String?
    /// The id of the backup that has it, if a restore has taken it from an older one. It is never stored.
    var backup: String?
}

extension NodePath {
    /// The name in the snapshot. It differs for each directory, because restic builds on the last snapshot with the same paths.
    var volume: VolumeID { VolumeID(app: "host-path", name: "p" + fingerprint(of: description)) }
}

/// Checks that a node can read those of the directories that are on it.
struct TestHostPaths: BackupTask {
    static let kind = "TestHostPaths"

    var hostPaths: [NodePath]

    func run(in session: BackupSession) async throws -> Bool {
        for source in hostPaths where source.node == session.context.own {
            try await session.context.host.checkDirectory(source.path, savedTo: session.repository.location)
        }
        return true
    }
}

/// Backs up a directory while it is in use. Runs on its node.
struct SaveHostPath: BackupTask {
    static let kind = "SaveHostPath"

    var backup: String
    var source: NodePath

    func run(in session: BackupSession) async throws -> SavedHostPath {
        guard source.node == session.context.own,
            session.context.cluster.store.backupPreferences.hostPaths.contains(source)
        else {
            throw StellarError(.failedPrecondition, "\(session.context.own) does not have this setting yet")
        }
        try await session.context.host.checkDirectory(source.path, savedTo: session.repository.location)
        let summary = try await session.repository.save(
            hostDirectory: source.path,
            as: "/\(source.volume)/data",
            tags: [BackupCatalog.tag(of: backup)],
            progress: session.step("Backing up \(source)")
        )
        if let reason = summary.unreadable { throw StellarError(.dataLoss, "cannot read all files: \(reason)") }
        return SavedHostPath(source: source, snapshot: summary.snapshot, size: summary.size)
    }
}

extension BackupSession {
    /// Restores a host path as a new volume that only admins can use. The host's directory stays as it is.
    func restore(ofHostPath source: NodePath, _ request: BackupRestoreRequest) async throws -> AppRestore {
        guard let target = VolumeID(request.newName), !request.undo, !request.beforeDeploy, !request.discardCurrent
        else {
            throw StellarError(.invalidArgument, "a host path is only restored as a new volume; use --as APP.VOLUME")
        }
        let (catalog, candidates) = try await candidates(at: request.at)
        guard let index = candidates.lastIndex(where: { $0.hostPaths[source] != nil }),
            case let backup = candidates[index],
            case let manifest = try await repository.manifest(of: backup),
            let saved = manifest.hostPaths.first(where: { $0.source == source })
        else {
            throw StellarError(.notFound, "there is no such backup of \(source) (see: \(Remedy("backups", "list")))")
        }
        try catalog.checkNoneIsHidden(after: backup, at: request.at)

        let claim = VolumeClaim(volume: source.volume, id: backup.id, epoch: 0, generation: 1, node: source.node)
        var status = VolumeStatus(claim: claim, role: .primary, createdAt: 0)
        status.needsAdmin = true
        let current = await context.apps.commands.latest(target.app)
        let input = try await context.placementInput(restoring: App(name: target.app))
        var plan = try await newPlan(for: target.app, from: saved.app ?? target.app, in: manifest, input: input)
        try plan.add(SavedVolume(status: status, snapshot: saved.snapshot, size: saved.size), as: target, in: current)
        plan.warnings += candidates[(index + 1)...].filter { $0.scope == nil }.map {
            "the newer \($0.title) lacks \(source)"
        }
        var restore = AppRestore(kind: .volumeCopy, session: self, plan: plan, source: "\(source)", current: current)
        restore.backup = backup
        return restore
    }
}
