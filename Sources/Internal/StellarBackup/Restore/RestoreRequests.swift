import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarState
import StellarStore
import StellarSystem

// Turns each kind of request into an `AppRestore`. Nothing here changes the cluster.
extension BackupSession {
    /// Plans a restore or an undo, makes its checks, and reports the plan.
    ///
    /// - Parameter planned: the backup of the plan that the user has confirmed, so that it is not read again.
    func prepare(_ request: BackupRestoreRequest, planned: ChosenBackup? = nil) async throws -> AppRestore {
        var restore: AppRestore
        if let path = NodePath(request.name) {
            restore = try await self.restore(ofHostPath: path, request)
        } else {
            let names = try RestoreNames(request)
            restore =
                request.undo
                ? try await undo(of: names.app, volume: names.volume)
                : try await self.restore(names, request, planned: planned)
        }
        try await restore.check(mayDiscard: request.discardCurrent)
        var event = BackupEvent()
        event.plan = await restore.summary()
        report(event)
        return restore
    }

    /// Restores an app in a cluster that has none of the old nodes. A removed app only gets its volumes and secrets back.
    ///
    /// - Parameter backup: the backup that errors name.
    func restoreApp(
        _ app: String,
        from manifest: BackupManifest,
        of backup: BackupCatalog.Backup
    ) async throws {
        var restore = try await restore(.partOfCluster, ofApp: app, as: app, from: manifest, isPartial: false)
        restore.backup = backup
        try await restore.check(mayDiscard: false)
        restore.plan.warnings.forEach(warn)
        try await restore.run()
    }

    private func restore(
        _ names: RestoreNames,
        _ request: BackupRestoreRequest,
        planned: ChosenBackup?
    ) async throws -> AppRestore {
        let current = await context.apps.commands.latest(names.target?.app ?? names.name)
        guard let at = request.beforeDeploy ? current?.deployBackup : request.at else {
            throw StellarError(
                .notFound,
                "no backup was made in this cluster for the last deploy of \(names.app). To go back to another one: "
                    + "\(Remedy("backups", "restore", names.app, "--at", "ID")) (see: \(Remedy("backups", "list")))"
            )
        }
        let chosen =
            if let planned { planned } else { try await chooseBackup(for: names, at: at, isDeployed: current != nil) }
        let (backup, manifest) = (chosen.backup, chosen.manifest)
        var restore: AppRestore
        if let volume = names.volume, let target = names.target {
            restore = try await self.restore(of: volume, as: target, from: manifest, current: current)
        } else {
            let isPartial = !backup.apps.contains(names.app)
            let kind: AppRestore.Kind = names.name == names.app ? .inPlace : .appCopy
            restore = try await self.restore(
                kind,
                ofApp: names.app,
                as: names.name,
                from: manifest,
                isPartial: isPartial
            )
        }
        if request.beforeDeploy, let place = restore.dataLeftAsItIs.first {
            throw StellarError(
                .failedPrecondition,
                "backup \(backup.id) lacks \(place), so the old version would run on newer data. To restore the rest anyway: "
                    + "\(Remedy("backups", "restore", names.app, "--at", backup.id))"
            )
        }
        restore.backup = backup
        restore.plan.warnings += chosen.skipped
        return restore
    }

    /// Reads the catalog, and returns the backups that a restore in this cluster can use. Oldest first.
    func candidates(at: String) async throws -> (BackupCatalog, [BackupCatalog.Backup]) {
        step("Reading the backup")
        let settings = try context.settings()
        let catalog = try await catalog()
        return (catalog, try catalog.candidates(at: at, for: settings.isRehearsal ? nil : settings.series))
    }

    /// Finds the newest backup that has an app or a volume, and explains each newer one that it passes over.
    private func chooseBackup(
        for names: RestoreNames,
        at: String,
        isDeployed: Bool
    ) async throws -> ChosenBackup {
        let (catalog, candidates) = try await candidates(at: at)
        let (app, subject) = (names.app, names.volume?.description ?? names.app)
        var skipped: [String] = []
        var failing: ChosenBackup?
        let abandoned = catalog.backups.last {
            at.isEmpty && $0.apps.contains(app) && catalog.isAbandoned($0) && !candidates.contains($0)
        }
        for backup in candidates.reversed() {
            guard backup.apps.contains(app) || !backup.isComplete && backup.scope ?? app == app else { continue }
            let manifest = try await repository.manifest(of: backup)
            let volumes = manifest.savedVolumes.filter { $0.app == app }
            let desired = manifest.state.desiredApp(named: app)
            guard desired != nil || !volumes.isEmpty else { continue }
            let contents = SavedParts(backup: backup, volumes: volumes, hasSettings: desired != nil)
            if let reason = contents.reasonToSkip(for: names, isNamed: backup.id == at, isDeployed: isDeployed) {
                skipped.append("\(backup.title) \(reason)")
                continue
            }
            try catalog.checkNoneIsHidden(after: backup, at: at)
            if let other = abandoned, other.time > backup.time, failing == nil {
                skipped.append(
                    "\(other.title) is of a server that was replaced or removed; to use it, add --at \(other.id)"
                )
            }
            let chosen = ChosenBackup(backup: backup, manifest: manifest, skipped: skipped.map { "the newer \($0)" })
            if at.isEmpty, names.volume == nil, desired?.isStuckOnMigratedData == true {
                failing = failing ?? chosen
                continue
            }
            guard let newest = failing?.backup else { return chosen }
            // Only the operator knows whether the writes since that deploy matter more than a working app.
            throw StellarError(
                .failedPrecondition,
                "\(newest.title) was made after a deploy of \(app) had failed, so it would bring that failure back. "
                    + "To restore it anyway, add --at \(newest.id). For the last backup before that failure, of "
                    + "\(WallClock.rfc3339(backup.time)), add --at \(backup.id)"
            )
        }
        if let failing { return failing }
        let scope = at.isEmpty ? "at this location" : "that matches \(at)"
        let cause = skipped.first.map { ": \($0)" } ?? ""
        throw StellarError(
            .notFound,
            "there is no backup of \(subject) \(scope)\(cause) (see: \(Remedy("backups", "list")))"
        )
    }

    /// - Parameter isPartial: whether the backup failed to save some volumes. They are then left alone, even if unreachable.
    private func restore(
        _ kind: AppRestore.Kind,
        ofApp app: String,
        as name: String,
        from manifest: BackupManifest,
        isPartial: Bool
    ) async throws -> AppRestore {
        let saved = try SavedApp(app, in: manifest)
        let apps = context.apps
        let current = await apps.commands.latest(name)
        let input = try await context.placementInput(restoring: saved.desired?.app.renamed(to: name) ?? App(name: name))
        let reports = apps.context.cache.volumeReports(of: name, nodes: await apps.context.nodes())
        let intact = reports.filter {
            isPartial ? $0.condition != .deleted : $0.condition == .ready && input.homes[$0.volume] != nil
        }
        var plan = RestorePlan(for: name, attempt: context.randomNumber(), input: input, policy: context.policy)
        try plan.add(
            saved,
            replacing: current,
            intact: Set(intact.map(\.volume)),
            isRehearsal: apps.context.store.isRehearsal
        )
        if isPartial {
            plan.warnings.append("this backup does not have all of \(app), so its parts may not fit together")
        }
        var restore = AppRestore(kind: kind, session: self, plan: plan, source: app, current: current)
        restore.manifest = manifest
        if saved.desired != nil || current == nil { restore.saved = saved }
        return restore
    }

    private func restore(
        of volume: VolumeID,
        as target: VolumeID,
        from manifest: BackupManifest,
        current: DesiredApp?
    ) async throws -> AppRestore {
        let advice = "restore the whole app: \(Remedy("backups", "restore", volume.app))"
        let input = try await context.placementInput(restoring: current?.app ?? App(name: target.app))
        if let lost = current?.volumes(tiedTo: target).first(where: { $0 != target && input.homes[$0] == nil }) {
            throw StellarError(
                .failedPrecondition,
                "volume \(target) must share a node with \(lost), which is unavailable; \(advice)"
            )
        }
        var plan = RestorePlan(for: target.app, attempt: context.randomNumber(), input: input, policy: context.policy)
        let files = manifest.volumes.first { $0.status.volume == volume }
        if let current, target == volume {
            // An interrupted attempt has left the app without its rollout, host names and ports.
            let point = context.apps.context.cache.restorePoint(of: target.app, now: context.clock.unixSeconds)
            let settings = current.restore == nil ? current : point?.definition ?? current
            if files == nil {
                try plan.add(
                    manifest.dumps(thatFill: volume),
                    to: settings,
                    replacing: current,
                    finished: current.finishedServices(status: context.apps.context.store.status)
                )
            }
        }
        if let files { try plan.add(files, as: target, in: current) }
        guard plan.volumes.contains(target) else {
            throw StellarError(
                .failedPrecondition,
                "the backup has volume \(volume) as a dump, which only its own service can load; \(advice)"
                    + (target == volume ? "" : " --as NAME")
            )
        }
        var restore = AppRestore(
            kind: target == volume ? .inPlace : .volumeCopy,
            session: self,
            plan: plan,
            source: "\(volume)",
            current: current
        )
        restore.manifest = manifest
        return restore
    }

    private func undo(of app: String, volume: VolumeID?) async throws -> AppRestore {
        let apps = context.apps
        let current = await apps.commands.latest(app)
        let advice =
            "To go back to a backup: \(Remedy("backups", "restore", app, "--at", "ID")) (see: \(Remedy("backups", "list")))"
            + (current?.restore == nil ? "" : ". To give up, and deploy the app afresh: \(Remedy("rm", app))")
        guard let point = apps.context.cache.restorePoint(of: app, now: context.clock.unixSeconds) else {
            throw StellarError(
                .notFound,
                "\(app) has no restore to undo: a restore can be undone once, within 24 hours. \(advice)"
            )
        }
        if let volume, !point.volumes.contains(where: { $0.id == volume }) {
            throw StellarError(
                .notFound,
                "the last restore of \(app) did not replace \(volume). To get its data from the trash: \(Remedy("volumes", "undelete", volume))"
            )
        }
        if let obstacle = point.obstacle {
            throw StellarError(.failedPrecondition, "the restore of \(app) cannot be undone: \(obstacle). \(advice)")
        }
        let catalog = apps.context.cache.volumeCatalog(of: app)
        try point.checkVolumesStayTogether(in: point.includesSettings ? point.definition : current, catalog)
        let input = try await context.placementInput(restoring: point.definition?.app ?? App(name: app))
        var plan = RestorePlan(for: app, attempt: context.randomNumber(), input: input, policy: context.policy)
        try plan.undo(to: point, replacing: current, volumes: catalog)
        let secrets = apps.secrets.secrets(of: app)
        let stored = point.secrets.filter { secrets.value(of: $0.key, version: $0.value) != nil }
        for name in (plan.definition?.app.secretVersions ?? [:]).keys.sorted() where stored[name] == nil {
            guard let version = secrets.versions[name] else {
                throw StellarError(
                    .failedPrecondition,
                    "secret \(name) was deleted; set it first: \(Remedy("secrets", "set", "\(app).\(name)"))"
                )
            }
            plan.pinSecrets(to: [name: version])
            plan.warnings.append("secret \(name) keeps its current value, because the earlier one was deleted")
        }
        var restore = AppRestore(
            kind: .undo(to: point),
            session: self,
            plan: plan,
            source: current?.restore?.source ?? app,
            current: current
        )
        if point.includesSettings { restore.saved = SavedApp(secretVersions: stored) }
        return restore
    }
}

/// The backup that a restore uses.
struct ChosenBackup: Sendable {
    var backup: BackupCatalog.Backup
    var manifest: BackupManifest
    /// Explains each newer backup that was passed over.
    var skipped: [String] = []
}

/// The volumes and settings that a backup contains for one app.
private struct SavedParts {
    var backup: BackupCatalog.Backup
    var volumes: [VolumeID]
    var hasSettings: Bool

    /// Why a restore cannot use the backup; nil if it can.
    ///
    /// - Parameter isNamed: whether the operator gave the backup's id.
    func reasonToSkip(for names: RestoreNames, isNamed: Bool, isDeployed: Bool) -> String? {
        if let volume = names.volume {
            let others = volumes.isEmpty ? "" : ", but has \(volumes.names)"
            return volumes.contains(volume) ? nil : "lacks volume \(volume)\(others)"
        }
        if !backup.apps.contains(names.app), !isNamed || volumes.isEmpty {
            let advice = "; to restore what it has (\(volumes.names)), add --at \(backup.id)"
            return "does not have all of \(names.app)" + (volumes.isEmpty ? "" : advice)
        }
        if hasSettings || isDeployed && isNamed { return nil }
        return "was made after \(names.app) was removed; to use it, restore its volumes (\(volumes.names)) and deploy"
    }
}

extension DesiredApp {
    /// Whether a deploy has failed, and the previous version may no longer work with the data.
    var isStuckOnMigratedData: Bool { release.stop?.mayHaveMigrated == true }

    /// Tells the user how to get the state before the last deploy.
    var adviceToGoBack: String {
        "For the state before that deploy: \(Remedy("backups", "restore", app.name, "--at", deployBackup ?? "ID"))"
            + (deployBackup == nil ? " (see: \(Remedy("backups", "list")))" : "")
    }
}

/// The validated names of a request.
private struct RestoreNames {
    /// The app in the backup, and its volume if only that is restored.
    var app: String
    var volume: VolumeID?
    /// The name to restore under, and the volume that it stands for.
    var name: String
    var target: VolumeID?

    init(_ request: BackupRestoreRequest) throws {
        volume = VolumeID(request.name)
        app = volume?.app ?? request.name
        name = request.newName.nonEmpty ?? request.name
        target = volume == nil ? nil : VolumeID(name) ?? VolumeID("\(app).\(name)")
        guard Name.problem(with: app) == nil, volume == nil ? Name.problem(with: name) == nil : target != nil else {
            throw StellarError(
                .invalidArgument,
                "invalid name: write an app as APP and a volume as APP.VOLUME, with letters, digits and hyphens"
            )
        }
        guard request.newName.isEmpty || target?.description ?? name != request.name else {
            throw StellarError(
                .invalidArgument,
                "a copy needs another name; to restore \(request.name) in place, leave out --as"
            )
        }
        let choosesBackup = !request.at.isEmpty || !request.newName.isEmpty
        guard !request.undo || !(choosesBackup || request.discardCurrent || request.beforeDeploy) else {
            throw StellarError(.invalidArgument, "--undo cannot be combined with --at, --as or --discard-current")
        }
        guard !request.beforeDeploy || !choosesBackup && volume == nil else {
            throw StellarError(.invalidArgument, "the backup of a deploy is restored in place, for the whole app")
        }
    }
}

extension RestorePoint {
    /// Throws if a volume would come back on one node, while another that it is tied to has moved.
    fileprivate func checkVolumesStayTogether(in desired: DesiredApp?, _ catalog: VolumeCatalog) throws {
        for claim in volumes.compactMap(\.claim) {
            let others = Set(desired?.volumes(tiedTo: claim.volume) ?? []).subtracting(volumes.map(\.id))
            guard let node = claim.node, let moved = others.filter({ catalog.homes[$0] ?? node != node }).min() else {
                continue
            }
            throw StellarError(
                .failedPrecondition,
                "the earlier data of \(claim.volume) is on \(node). Move back first: \(Remedy("volumes", "move", moved, "--to", node))"
            )
        }
    }
}

extension BackupManifest {
    /// The volumes that were saved as files or as a dump.
    fileprivate var savedVolumes: [VolumeID] {
        Set(volumes.map(\.status.volume) + dumps.flatMap(\.replaces)).sorted()
    }

    /// The dumps with data of a volume, and those of any other volume that loading them empties.
    fileprivate func dumps(thatFill volume: VolumeID) -> [SavedDump] {
        var emptied: Set = [volume]
        while true {
            let needed = dumps.filter { !emptied.isDisjoint(with: $0.replaces) }
            let all = emptied.union(needed.flatMap(\.replaces))
            if all == emptied { return needed }
            emptied = all
        }
    }
}

extension [VolumeID] {
    /// The names, separated by commas.
    var names: String { map(\.description).joined(separator: ", ") }
}
