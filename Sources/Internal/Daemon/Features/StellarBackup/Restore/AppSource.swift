import StellarCore
import StellarPlanning
import StellarState

/// Collects the newest data of one app for a cluster restore. Add backups from the newest to the oldest, while it wants them.
///
/// The app's settings come from the newest backup that has any of its data. Older backups supply what that one lacks.
struct AppSource: Sendable {
    let app: String
    private var base: (backup: BackupCatalog.Backup, manifest: BackupManifest)
    private var hasData = false
    /// The volumes that keep their current data.
    private var kept: Set<VolumeID> = []
    /// Whether a backup had all of the app, so that older ones have nothing to add.
    private var isDone = false
    /// Says which parts come from an older backup than the settings, and how to get a consistent state instead.
    private(set) var warnings: [String] = []
    /// The older backup that a dump comes from.
    private(set) var dumpBackup: BackupCatalog.Backup?

    init(of app: String, in backup: BackupCatalog.Backup, manifest: BackupManifest) {
        self.app = app
        base = (backup, manifest)
        add(backup, manifest: manifest)
    }

    var backup: BackupCatalog.Backup { base.backup }

    func wants(_ backup: BackupCatalog.Backup) -> Bool { !isDone && backup.scope ?? app == app }

    mutating func add(_ backup: BackupCatalog.Backup, manifest: BackupManifest) {
        isDone = backup.apps.contains(app)
        let volumes = manifest.volumes.filter { $0.status.volume.app == app }
        let dumps = manifest.dumps.filter { $0.replica.app == app }
        guard hasData else {
            hasData = isDone || !volumes.isEmpty || !dumps.isEmpty || manifest.hostPaths.contains { $0.app == app }
            if hasData { base = (backup, manifest) }
            return
        }
        let missing = missingVolumes
        for volume in volumes where missing.contains(volume.status.volume) {
            base.manifest.volumes.append(volume)
            warnings.append("volume \(volume.status.volume) comes from \(backup.title), because later ones lack it")
        }
        for path in base.manifest.takeHostMounts(of: app, from: manifest, id: backup.id) {
            warnings.append("host path \(path) comes from \(backup.title), because later ones lack it")
        }
        let dumped = (base.manifest.dumps + base.manifest.spareDumps).map(\.replica)
        for dump in dumps where !dumped.contains(dump.replica) {
            // A dump must not be loaded on top of newer files.
            let standsAlone = dump.replaces.isEmpty && base.backup.missing.contains("dump \(dump.replica)")
            guard standsAlone || !missing.isDisjoint(with: dump.replaces) else { continue }
            base.manifest.dumps.append(dump)
            dumpBackup = backup
            warnings.append("the dump of \(dump.replica) comes from \(backup.title), because later ones lack it")
        }
        for var saved in manifest.images {
            saved.images = saved.images.filter { name, _ in !base.manifest.images.contains { $0.images[name] != nil } }
            if !saved.images.isEmpty { base.manifest.images.append(saved) }
        }
        guard isDone else { return }
        warnings.append(
            "\(base.backup.title) does not have all of \(app), so its parts may not fit together. For an older but "
                + "consistent state, run afterwards: \(Remedy("backups", "restore", app, "--at", backup.id))"
        )
    }

    private var desired: DesiredApp? { base.manifest.state.desiredApp(named: app) }

    /// Leaves out the data of volumes that are still there.
    mutating func leaveOut(_ volumes: Set<VolumeID>) {
        kept = volumes.filter { $0.app == app }
        base.manifest.volumes.removeAll { volumes.contains($0.status.volume) }
        guard !kept.isEmpty else { return }
        // Only a dump that fills nothing but lost volumes overwrites no newer data.
        base.manifest.dumps.removeAll { $0.replaces.isEmpty || !volumes.isDisjoint(with: $0.replaces) }
        base.manifest.spareDumps = []
    }

    /// Why the backup's release must not run on the volumes that are kept; nil if it may.
    func versionProblem(with primaries: [VolumeStatus]) -> String? {
        guard let desired,
            let newer = primaries.first(where: { status in
                kept.contains(status.volume) && desired.differs(from: status.lastUse, of: status.volume)
            })
        else { return nil }
        return
            "it has its volumes and secrets, but was not started, because another version than the backup's has used "
            + "volume \(newer.volume). Deploy the current one: \(desired.commandToDeploy)"
    }

    /// The volumes that had data and should have been saved, but are in none of the backups so far.
    var missingVolumes: Set<VolumeID> {
        guard !backup.apps.contains(app) else { return [] }
        let desired = desired
        let expected = base.manifest.state.volumesWithData.filter { volume in
            let users = desired?.app.services(using: volume) ?? []
            return volume.app == app && (users.isEmpty || users.contains { $0.backsUp(volume) })
        }
        return expected.subtracting(kept).subtracting(base.manifest.volumes.map(\.status.volume))
            .subtracting(base.manifest.dumps.flatMap(\.replaces))
    }

    /// The services that need a missing volume, and so must wait for the operator.
    var stoppedServices: [String] {
        guard case let missing = missingVolumes, !missing.isEmpty, let spec = desired?.app else { return [] }
        let users = missing.flatMap { spec.services(using: $0) }.map(\.name)
        return spec.services.filter { $0.replicas > 0 && !$0.isGlobal }.map(\.name).filter {
            !spec.requirements(of: $0).isDisjoint(with: users)
        }
    }

    /// The manifest to restore the app from.
    var manifest: BackupManifest {
        guard case let stopped = stoppedServices, !stopped.isEmpty, var desired else { return base.manifest }
        for service in stopped {
            desired.impose(.stop(service: service))
            desired.resize(service)
        }
        var manifest = base.manifest
        manifest.state.replace(desired)
        return manifest
    }

    /// Names the backup and the data, for the plan.
    var summary: String {
        let volumes = base.manifest.volumes.map(\.status.volume).filter { $0.app == app }.sorted().map {
            "volume \($0)"
        }
        let dumps = base.manifest.dumps.map(\.replica).filter { $0.app == app }.map { "the dump of \($0)" }
        let parts = (volumes + dumps).joined(separator: ", ")
        return "\(app) from \(backup.title)" + (parts.isEmpty ? "" : ", with \(parts)")
            + (kept.isEmpty ? "" : ", keeping the current data of \(kept.sorted().names)")
    }

    /// Warns that the app comes back with a failed version, or without an unfinished one; nil if it does neither.
    var unfinishedDeploy: String? {
        if desired?.earlierReleaseToRestore != nil {
            return "\(backup.title) was made during a deploy of \(app), so the app gets its previous version"
        }
        guard let desired, desired.isStuckOnMigratedData else { return nil }
        return
            "\(backup.title) was made after a deploy of \(app) had failed, so the app may not work. \(desired.adviceToGoBack)"
    }

    /// Explains the missing volumes; nil if there are none.
    var loss: String? {
        guard case let missing = missingVolumes, !missing.isEmpty else { return nil }
        let problem = "the backups lack the data of \(missing.sorted().names)"
        guard case let stopped = stoppedServices.map({ "\(app).\($0)" }), !stopped.isEmpty else { return problem }
        return
            "\(problem), so these services stay stopped: \(stopped.joined(separator: ", ")). To run them without that "
            + "data: \(Remedy("start", app))"
    }
}

extension BackupCatalog.Backup {
    var title: String { "backup \(id) of \(WallClock.rfc3339(time))" }
}

extension ClusterState {
    var volumesWithData: Set<VolumeID> {
        Set(volumeCatalog.claims.filter(\.hasData).map(\.volume))
    }
}

extension ClusterState {
    /// The claims of all volumes at the time of the backup.
    var volumeCatalog: VolumeCatalog { VolumeCatalog(rows(in: Tables.volumeClaims).map(\.value)) }
}
