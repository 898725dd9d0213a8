import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

// Turns each kind of request into an `AppRestore`. Nothing here changes the cluster.
extension BackupSession {
    /// Plans a restore, makes its checks, and reports the plan.
    ///
    /// - Parameters:
    ///   - planned: the backup of the plan that the user has confirmed, so that it is not read again.
    ///   - isDryRun: whether to plan without a backup of the current state if none can be made. A real run fails instead.
    func prepare(
        _ request: BackupRestoreRequest,
        planned: ChosenBackup? = nil,
        isDryRun: Bool = false
    ) async throws -> AppRestore {
        async let obstacle = obstacleToBackup(request, isTested: isDryRun)
        var restore: AppRestore
        if let path = NodePath(request.name) {
            restore = try await self.restore(ofHostPath: path, request)
        } else {
            restore = try await self.restore(try RestoreNames(request), request, planned: planned)
        }
        try await restore.check(mayDiscard: request.discardCurrent)
        if let backup = restore.backup, let warning = warningAboutRotation(for: backup) {
            restore.plan.warnings.append(warning)
        }
        if request.beforeDeploy { try restore.checkHostMountsGoBack() }
        let (undo, unsaved): (UndoBackup.Plan, String?) = await restore.planUndoBackup(obstacle: await obstacle)
        restore.undo = undo
        if let unsaved, !request.noBackup {
            let problem: String = "no backup can be made of \(unsaved). To restore anyway, add --no-backup"
            guard isDryRun else { throw StellarError(.failedPrecondition, "nothing was changed, because \(problem)") }
            restore.plan.warnings.append(problem)
        }
        var event = BackupEvent()
        event.plan = await restore.summary()
        report(event)
        return restore
    }

    /// Why the current state cannot be backed up; nil if it can.
    private func obstacleToBackup(_ request: BackupRestoreRequest, isTested: Bool) async -> String? {
        if request.noBackup { return "you chose to skip its backup" }
        do {
            try context.checkMayWrite()
            try context.checkNoRotation(since: context.settings())
            if isTested, request.newName.isEmpty { try await atOwnLocation().repository.testWriting() }
            return nil
        } catch {
            let cause = StellarError(of: error)
            // A real run waits for a lock.
            return cause.code == .aborted ? nil : cause.message
        }
    }

    /// Brings back an app's pushed images, and changes nothing else.
    func restoreImages(_ request: BackupRestoreRequest, isDryRun: Bool) async throws {
        let names = try RestoreNames(request)
        let chosen = try await chooseBackup(for: names, at: request.at, isDeployed: true)
        let needed = chosen.manifest.state.neededImages
        let images = needed.pushed.filter { needed.users(of: $0).contains(names.app) }
        guard !images.isEmpty else {
            throw StellarError(.notFound, "\(chosen.backup.title) has no pushed images of \(names.app)")
        }
        var event = BackupEvent()
        event.plan.backup = chosen.backup.id
        event.plan.time.seconds = chosen.backup.time
        event.plan.changes = images.map { "Image \($0) comes back." }.sorted()
        report(event)
        if !isDryRun { try await restoreImages(of: names.app, from: chosen.manifest) }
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
        try await followData(in: &restore)
        try await restore.check(mayDiscard: false)
        (restore.plan.warnings + restore.plan.missingWarnings).forEach(warn)
        try await restore.run()
    }

    private func restore(
        _ names: RestoreNames,
        _ request: BackupRestoreRequest,
        planned: ChosenBackup?
    ) async throws -> AppRestore {
        let current = await context.apps.commands.latest(names.target?.app ?? names.name)
        let selection =
            request.undo ? try await undoBackup(of: current, named: names.app, planned: request.at) : request.at
        guard let at = request.beforeDeploy ? current?.deployBackup : selection else {
            throw StellarError(
                .notFound,
                "no backup was made in this cluster for the last deploy of \(names.app). To go back to another one: "
                    + "\(Remedy("backups", "restore", names.app, "--at", "ID")) (see: \(Remedy("backups", "list")))"
            )
        }
        // The code of a backup's time knows its volumes by their names of that time.
        let app = request.withCode || request.undo ? nil : current?.app
        let chosen =
            if let planned {
                planned
            } else if names.volume == nil, let awaited = try await awaitedBackup(of: names.app, at: at) {
                awaited
            } else {
                try await chooseBackup(for: names, at: at, isDeployed: current != nil, followingRenamesIn: app)
            }
        if request.undo { try await checkUndoIsWhole(chosen, of: names.app) }
        let (backup, manifest) = (chosen.backup, chosen.manifest)
        var restore: AppRestore
        if let subject = backup.beforeRestore, VolumeID(subject) != nil, !request.withCode,
            request.undo || request.newName.isEmpty && [names.app, subject].contains(names.name)
        {
            restore = try await self.restore(volumesOf: manifest, after: subject, in: names.app, current: current)
        } else if let volume = names.volume, request.withCode {
            restore = try await self.restore(of: volume, withCodeFrom: manifest)
        } else if let volume = names.volume, let target = names.target, !request.undo {
            restore = try await self.restore(of: volume, as: target, from: manifest, current: current)
        } else {
            let isPartial = !backup.apps.contains(names.app)
            let isCopy = !request.newName.isEmpty
            restore = try await self.restore(
                isCopy ? .appCopy : .inPlace,
                ofApp: names.app,
                as: isCopy ? names.name : names.app,
                from: manifest,
                isPartial: isPartial || !backup.missing.isEmpty && backup.beforeRestore != nil
            )
            if isPartial, !request.beforeDeploy {
                restore.plan.warnings.append(
                    "this backup does not have all of \(names.app), so its parts may not fit together"
                )
            }
            // This was made before a restore brought a removed app back.
            if backup.beforeRestore != nil { restore.saved = try SavedApp(names.app, in: manifest) }
        }
        restore.backup = backup
        if request.beforeDeploy, let place = restore.dataLeftAsItIs.first {
            throw StellarError(
                .failedPrecondition,
                "backup \(backup.id) lacks \(place), so the old version would run on newer data. To restore the rest anyway: "
                    + "\(Remedy("backups", "restore", names.app, "--at", backup.id))"
            )
        }
        restore.purpose = backup.id == restore.current?.restore?.undoBackup ? .giveUp : request.undo ? .undo : .restore
        try await followData(in: &restore)
        restore.plan.warnings += chosen.skipped
        return restore
    }

    /// Restores a volume with the release and secrets of its time. The other volumes stay as they are.
    private func restore(of volume: VolumeID, withCodeFrom backup: BackupManifest) async throws -> AppRestore {
        guard backup.state.desiredApp(named: volume.app) != nil else {
            throw StellarError(
                .notFound,
                "\(volume.app) was not deployed at the time of this backup; leave out --with-code"
            )
        }
        var manifest = backup
        manifest.volumes.removeAll { $0.status.volume != volume }
        manifest.dumps = manifest.volumes.isEmpty ? backup.dumps(thatFill: volume) : []
        manifest.spareDumps = []
        var restore = try await restore(.inPlace, ofApp: volume.app, as: volume.app, from: manifest, isPartial: true)
        restore.source = "\(volume)"
        return restore
    }

    /// The id of the backup that undoes an app's last restore.
    ///
    /// - Parameter planned: the id that the user has confirmed, or empty.
    private func undoBackup(of current: DesiredApp?, named app: String, planned: String) async throws -> String {
        let hold = current?.restore.flatMap { $0.isUndo ? nil : $0 }
        guard let id = hold == nil ? current?.undoBackup : hold?.undoBackup else {
            let diverged: String = await adviceOnDivergedData(of: app).map { "\($0). " }.joined()
            throw StellarError(
                .notFound,
                "\(app) has no restore to undo, or no backup was made before it. \(diverged)To go back to a backup: "
                    + "\(Remedy("backups", "restore", app, "--at", "ID")) (see: \(Remedy("backups", "list", app)))"
                    + (current?.restore == nil ? "" : ". To give up, and remove the app: \(Remedy("rm", app))")
            )
        }
        guard planned.isEmpty || planned == id else {
            throw StellarError(.aborted, "\(app) was restored by another command, so nothing was changed; try again")
        }
        return id
    }

    /// Reads the catalog, and returns the backups that a restore in this cluster can use. Oldest first.
    func candidates(at: String) async throws -> (BackupCatalog, [BackupCatalog.Backup]) {
        step("Reading the backup")
        let settings: BackupSettings? = context.cluster.store.backupSettings
        let catalog = try await catalog()
        try checkNotLeftBehind(at, in: catalog)
        return (catalog, try catalog.candidates(at: at, for: settings?.isRehearsal == false ? settings?.series : nil))
    }

    /// Finds the newest backup that has an app or a volume, and explains each newer one that it passes over.
    private func chooseBackup(
        for names: RestoreNames,
        at: String,
        isDeployed: Bool,
        followingRenamesIn deployed: App? = nil
    ) async throws -> ChosenBackup {
        let (catalog, candidates) = try await candidates(at: at)
        let (app, subject) = (names.app, names.volume?.description ?? names.app)
        var skipped: [String] = []
        var failing: ChosenBackup?
        let abandoned = catalog.backups.last {
            at.isEmpty && $0.apps.contains(app) && $0.beforeRestore == nil && catalog.isAbandoned($0)
                && !candidates.contains($0)
        }
        for backup in candidates.reversed() {
            guard backup.apps.contains(app) || !backup.isComplete && backup.scope ?? app == app else { continue }
            if backup.isOfSomeVolumes, names.volume == nil, backup.id != at { continue }
            let manifest = try await repository.manifest(of: backup)
            var volumes = manifest.savedVolumes.filter { $0.app == app }
            if let volume = names.volume, backup.beforeRestore == nil,
                manifest.formerID(of: volume, in: deployed) != nil
            {
                volumes.append(volume)
            }
            let desired = manifest.state.desiredApp(named: app)
            guard desired != nil || !volumes.isEmpty || backup.beforeRestore != nil else { continue }
            let contents = SavedParts(backup: backup, volumes: volumes, hasSettings: desired != nil)
            if let reason = contents.reasonToSkip(for: names, isNamed: backup.id == at, isDeployed: isDeployed) {
                skipped.append("\(backup.title) \(reason)")
                if backup.beforeRestore != nil {
                    skipped[skipped.count - 1] += ". An undo takes back the app's last restore"
                }
                continue
            }
            try catalog.checkNoneIsHidden(after: backup, at: at)
            if let other = abandoned, other.time > backup.time, failing == nil {
                let origin =
                    other.isOfThisDisk == false
                    ? "a copy of this server, or of this one before its disk was reverted"
                    : "a server that was replaced or removed"
                skipped.append("\(other.title) is of \(origin); to use it, add --at \(other.id)")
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
        var plan = try await newPlan(for: name, from: app, in: manifest, input: input)
        try plan.add(
            saved,
            replacing: current,
            intact: Set(intact.map(\.volume)),
            isRehearsal: apps.context.store.isRehearsal
        )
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
        let whole: [String] = ["backups", "restore", volume.app] + (target == volume ? [] : ["--as", "NAME"])
        let advice = "restore the whole app: \(Remedy(arguments: whole))"
        let input = try await context.placementInput(restoring: current?.app ?? App(name: target.app))
        var plan = try await newPlan(for: target.app, from: volume.app, in: manifest, input: input)
        if let lost = current?.volumes(tiedTo: target).first(where: { $0 != target && input.homes[$0] == nil }) {
            throw StellarError(
                .failedPrecondition,
                "volume \(target) must share a node with \(lost), which is unavailable; \(advice)"
            )
        }
        let saved = manifest.formerID(of: volume, in: current?.app) ?? volume
        if saved != volume { plan.warnings.append("volume \(volume) was named \(saved) at the time of this backup") }
        let files = manifest.volumes.first { $0.status.volume == saved }
        if let current, target == volume, files == nil || current.restore?.settings != nil {
            var dumps = files == nil ? manifest.dumps(thatFill: saved) : []
            for index in dumps.indices { dumps[index].replaces.replace([saved], with: [volume]) }
            try keepSettings(of: current, in: &plan, loading: dumps)
        }
        if let files { try plan.add(files, as: target, in: current) }
        guard plan.volumes.contains(target) else {
            throw StellarError(
                .failedPrecondition,
                "the backup has volume \(volume) as a dump, which only its own service can load; \(advice)"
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

    /// Restores the backup that preceded the restore of a volume. The app keeps its settings and secrets.
    private func restore(
        volumesOf manifest: BackupManifest,
        after source: String,
        in app: String,
        current: DesiredApp?
    ) async throws -> AppRestore {
        let input = try await context.placementInput(restoring: current?.app ?? App(name: app))
        var plan = try await newPlan(for: app, from: app, in: manifest, input: input)
        if let current, current.restore?.settings != nil { try keepSettings(of: current, in: &plan, loading: []) }
        for volume in manifest.volumes where volume.status.volume.app == app {
            try plan.add(volume, as: volume.status.volume, in: current)
        }
        var restore = AppRestore(kind: .inPlace, session: self, plan: plan, source: source, current: current)
        restore.manifest = manifest
        return restore
    }

    /// Plans to restart the app as it is deployed.
    func keepSettings(of current: DesiredApp, in plan: inout RestorePlan, loading dumps: [SavedDump]) throws {
        let finished = current.finishedServices(status: context.apps.context.store.status)
        try plan.add(dumps, to: current.withOwnSettings, replacing: current, finished: finished)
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
        if hasSettings || isDeployed && isNamed || backup.beforeRestore != nil { return nil }
        return "was made after \(names.app) was removed; to use it, restore its volumes (\(volumes.names)) and deploy"
    }
}

extension DesiredApp {
    /// The app with the host names and ports that an interrupted restore has taken away.
    var withOwnSettings: DesiredApp {
        var own = self
        own.release.app = restore?.settings ?? release.app
        return own
    }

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
        guard !request.undo || request.newName.isEmpty && !request.beforeDeploy else {
            throw StellarError(.invalidArgument, "--undo cannot be combined with --as")
        }
        guard !request.withCode || volume != nil && request.newName.isEmpty && !request.undo else {
            throw StellarError(.invalidArgument, "--with-code needs the name of a volume, without --as or --undo")
        }
        guard !request.images || volume == nil && request.newName.isEmpty && !request.undo else {
            throw StellarError(.invalidArgument, "--images needs the name of an app, without --as or --undo")
        }
        guard !request.beforeDeploy || !choosesBackup && volume == nil else {
            throw StellarError(.invalidArgument, "the backup of a deploy is restored in place, for the whole app")
        }
    }
}

extension BackupManifest {
    /// The volumes that were saved as files or as a dump.
    fileprivate var savedVolumes: [VolumeID] {
        Set(volumes.map(\.status.volume) + dumps.flatMap(\.replaces)).sorted()
    }

    /// The id that a volume had in this backup, if `app` has renamed it since: the unused volume that was mounted in its place.
    fileprivate func formerID(of volume: VolumeID, in app: App?) -> VolumeID? {
        guard let app, let then = state.desiredApp(named: volume.app)?.app, then.services(using: volume).isEmpty else {
            return nil
        }
        let candidates = app.services(using: volume).flatMap { service in
            let replica = ContainerID(app: app.name, service: service.name, replica: volume.replica?.replica ?? 0)
            let mounts = service.volumes.filter { $0.id(for: replica) == volume }
            return (then.service(named: service.name)?.volumes ?? []).filter { old in
                mounts.contains { $0.destination == old.destination && $0.subpath == old.subpath }
            }.map { $0.id(for: replica) }
        }
        let saved = savedVolumes
        return saved.contains(volume) ? nil : candidates.first { saved.contains($0) && app.services(using: $0).isEmpty }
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
