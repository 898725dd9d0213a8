import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// The backup of the data, secrets and release that a restore replaces. Restoring it undoes that restore.
///
/// It is made while the app runs, and gets the last writes once the app has stopped. Volumes are saved as files, even those that
/// other backups replace with a dump, because the database may be too damaged for a dump. All attempts at one restore share
/// one backup, so it always has the state before the first attempt.
struct UndoBackup: Sendable {
    enum Plan: Sendable {
        /// No backup is made. See ``Contents/gaps``.
        case skip(gaps: [String])
        case save(Contents)
    }

    struct Contents: Sendable {
        /// The volumes to save, by node.
        var volumes: [String: [VolumeID]] = [:]
        /// The paths that are left out, by volume.
        var excluded: [VolumeID: [String]] = [:]
        /// The node of each replica that can dump a database outside the volumes.
        var dumps: [ContainerID: String] = [:]
        /// Describes each piece of data that the restore replaces but this backup cannot save, with the reason.
        var gaps: [String] = []
    }

    private let session: BackupSession
    private let plan: Contents
    private var backup: BackupCatalog.Backup
    private var manifest: BackupManifest

    var id: String { backup.id }
    var volumes: Set<VolumeID> { Set(manifest.volumes.map(\.status.volume)) }
    /// Whether it has some state of each volume. A busy one may have to wait for the app to stop.
    var hasAllVolumes: Bool { volumes.isSuperset(of: plan.volumes.values.joined()) }

    /// Whether it has everything that the restore replaces, so that it can undo the restore.
    var isWhole: Bool { backup.missing.isEmpty }

    /// The start of a volume's entry in a backup's `missing`. Stored backups have it, so it must not change.
    static func gap(of volume: VolumeID) -> String { "volume \(volume), " }

    /// Makes the backup; nil if the restore's plan has none.
    init?(before restore: AppRestore, continuing begun: UndoHeadStart?) async throws {
        guard case .save(let contents) = restore.undo else { return nil }
        let (context, app) = (restore.session.context, restore.plan.name)
        let own: BackupSession = try restore.session.atOwnLocation()
        session = own
        plan = contents
        // A setup during the download may have changed the location.
        let headStart: UndoHeadStart? = begun?.location == own.repository.location ? begun : nil
        session.step("Backing up the current state of \(app)")
        do {
            let settings: BackupSettings = try context.settings()
            let catalog: BackupCatalog = if let known = headStart?.catalog { known } else { try await own.catalog() }
            if let id = restore.current?.restore?.undoBackup {
                if let formerURL = settings.formerURL, !catalog.backups.contains(where: { $0.id == id }) {
                    throw StellarError(.notFound, "the unfinished restore began its backup \(id) at \(formerURL)")
                }
                backup = try catalog.backup(at: id)
                manifest = try await session.repository.manifest(of: backup)
            } else {
                let id: String = headStart?.backup ?? context.newBackupID()
                backup = context.newBackup(id: id, of: app, series: settings.series, after: catalog)
                manifest = BackupManifest(state: try await ClusterState(of: context))
            }
            try context.checkNoRotation(since: settings)
            if backup.beforeRestore != app { backup.beforeRestore = restore.saved == nil ? restore.subject : app }
            backup.missing += plan.gaps
            try await session.waitingForLock(
                onWait: { restore.session.step(BackupCoordinator.waitingForDeletion) },
                { try await saveWhileRunning(continuing: headStart, isFinal: restore.current == nil) }
            )
        } catch  where !Task.isCancelled {
            throw Self.failure(StellarError(of: error))
        }
    }

    static func failure(_ cause: StellarError) -> StellarError {
        StellarError(
            cause.code,
            "cannot back up the current state first: \(cause.message). To restore without that backup, add --no-backup"
        )
    }

    /// Saves the volumes that have changed again, and returns the finished backup. Call this once nothing uses them.
    func addingLastWrites() async throws -> UndoBackup {
        var final = self
        for (node, volumes) in plan.volumes.sorted(by: { $0.key < $1.key }) { try await final.save(volumes, on: node) }
        if Set(final.manifest.volumes) != Set(manifest.volumes) { try await final.saveManifest() }
        return final
    }

    private mutating func saveWhileRunning(continuing headStart: UndoHeadStart?, isFinal: Bool) async throws {
        if let app = backup.scope, backup.beforeRestore == app, manifest.images.isEmpty {
            // A lost image may be the reason for the restore.
            manifest.images = await session.saveImages(of: manifest.state, only: app, backup: id).saved
            await manifest.addHostMounts(of: app, backup: id, in: session)
        }
        for (node, volumes) in plan.volumes.sorted(by: { $0.key < $1.key }) {
            if let headStart, headStart.node == node {
                if case .tooBusy = headStart.volumes, !isFinal { continue }
                if case .saved(let saved) = headStart.volumes {
                    add(saved)
                    continue
                }
            }
            do {
                try await save(volumes, on: node)
            } catch  where !isFinal && StellarError(of: error).code == .resourceExhausted {
                // The volume is too busy to capture, but most of it has been uploaded.
            }
        }
        // These come last, because they cannot be repeated once the app has stopped.
        for (replica, node) in plan.dumps.sorted(by: { $0.key < $1.key })
        where !manifest.dumps.contains(where: { $0.replica == replica }) {
            var dump = try await session.perform(SaveDump(backup: id, replica: replica), on: node)
            dump.commands.replaces = []
            manifest.dumps.append(dump)
        }
        try await saveManifest()
    }

    private mutating func save(_ volumes: [VolumeID], on node: String) async throws {
        var task: SaveVolumes = SaveVolumes(backup: id, volumes: volumes, excluded: plan.excluded)
        task.earlier = manifest.volumes.filter { $0.fingerprint != nil && volumes.contains($0.status.volume) }
        add(try await session.perform(task, on: node))
    }

    private mutating func add(_ volumes: [SavedVolume]) {
        for saved in volumes {
            let earlier = manifest.volumes.first { $0.status.volume == saved.status.volume }
            // An earlier attempt may have replaced the volume already.
            guard earlier.map({ $0.status.claim == saved.status.claim }) ?? !saved.status.awaitsDump else { continue }
            manifest.volumes.removeAll { $0.status.volume == saved.status.volume }
            manifest.volumes.append(saved)
        }
    }

    private mutating func saveManifest() async throws {
        backup.setContents(to: manifest)
        backup.apps = Set([backup.scope].compactMap(\.self))
        backup.edition += 1
        try await session.repository.save(manifest, of: backup)
    }
}

extension AppRestore {
    /// The volume, if the restore leaves the app's settings and secrets alone; otherwise the app.
    fileprivate var subject: String { VolumeID(source) == nil ? plan.volumes.first?.description ?? source : source }

    /// Decides what to back up first.
    ///
    /// - Parameter obstacle: why no backup can be made; nil if one can.
    /// - Returns: Also the first thing that the restore would overwrite without a backup, which needs the user's consent.
    func planUndoBackup(obstacle: String?) async -> (plan: UndoBackup.Plan, unsaved: String?) {
        guard case .inPlace = kind, purpose != .giveUp, !finishesClusterRestore else { return (.skip(gaps: []), nil) }
        var undo = UndoBackup.Contents()
        var overwritten: [String] = []
        let reports = apps.context.cache.volumeReports(of: plan.name, nodes: await apps.context.nodes())
        for report in reports where plan.volumes.contains(report.volume) && report.claims.contains(where: \.hasData) {
            let node = report.primary?.node ?? ""
            switch report.condition {
            case .ready: undo.volumes[node, default: []].append(report.volume)
            case .missing, .deleted: break
            case .conflict where report.holders.isEmpty: break
            case .conflict: overwritten.append(UndoBackup.gap(of: report.volume) + "which has no single primary")
            // That node keeps its data, as diverged.
            case .unreachable: undo.gaps.append(UndoBackup.gap(of: report.volume) + "because \(node) is unreachable")
            }
        }
        let hold = current?.restore
        // An earlier attempt at the whole app has saved these databases, and may have overwritten them.
        for replica in plan.dumpsWithoutVolumes where hold?.source != plan.name {
            if let node = current?.activeAssignment[replica],
                store.status(of: replica, on: node)?.state == .known(.running),
                current?.app.service(named: replica.service)?.backup.commands != nil
            {
                undo.dumps[replica] = node
            } else {
                overwritten.append("the database that the dump of \(replica) overwrites, because it is not running")
            }
        }
        undo.gaps += overwritten
        // The first attempt has been allowed to go without a backup.
        let isRepeated: Bool = hold?.source == source && hold?.undoBackup == nil
        let unsaved: String? = isRepeated ? nil : overwritten.first
        let hasSettings = saved != nil && (current != nil || !apps.secrets.secrets(of: plan.name).versions.isEmpty)
        guard hasSettings || !undo.volumes.isEmpty || !undo.dumps.isEmpty else {
            return (.skip(gaps: undo.gaps), unsaved)
        }
        undo.excluded = BackupPlan.exclusions(in: undo.volumes.values.joined(), of: current?.app)
        let unfinished = hold != nil && hold?.undoBackup == nil ? "an unfinished restore began without a backup" : nil
        guard let reason = obstacle ?? unfinished else { return (.save(undo), unsaved) }
        let gap: String = "the current state of \(saved == nil ? subject : plan.name), because \(reason)"
        return (.skip(gaps: [gap]), isRepeated ? nil : gap)
    }

    /// Whether this brings back an app that has waited for its site, and has no state in this cluster yet.
    private var finishesClusterRestore: Bool {
        current == nil && store.awaitedSite(of: plan.name) != nil && !plan.volumes.contains(where: catalog.exists)
    }
}
