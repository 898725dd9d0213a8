import StellarAPI
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarState
import StellarStore

extension BackupSession {
    /// Implements `Backups.Restore`.
    func restore(_ request: BackupRestoreRequest) async throws -> BackupCatalog.Backup {
        let volume = VolumeID(request.name)
        let app = volume?.app ?? request.name
        let name = request.newName.nonEmpty ?? request.name
        let target = volume == nil ? nil : VolumeID(name) ?? VolumeID("\(app).\(name)")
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
        step("Reading the backup")
        let settings = try context.settings()
        let series: Int64? = settings.isRehearsal ? nil : settings.series
        let backup = try await catalog().backup(at: request.at, of: app, for: series)
        let manifest = try await repository.manifest(of: backup)
        if let volume, let target {
            try await restoreVolume(volume, as: target, from: manifest)
        } else {
            try await restoreApp(app, as: name, from: manifest)
        }
        return backup
    }

    /// Restores an app's secrets, files, images, volumes, dumps and definition, and starts it once its data has arrived. Also
    /// works in a cluster that has none of the old nodes and no trace of the app, and for a removed app that only has volumes.
    func restoreApp(_ app: String, as name: String, from manifest: BackupManifest) async throws {
        let saved = try SavedApp(app, in: manifest)
        let apps = context.apps
        let current = await apps.commands.latest(name)
        let input = await apps.placementInput(restoring: saved.desired?.app.renamed(to: name) ?? App(name: name))
        let reports = apps.context.cache.volumeReports(of: name, nodes: await apps.context.nodes())
        var plan = RestorePlan(for: name, attempt: context.randomNumber(), input: input)
        try plan.add(
            saved,
            replacing: current,
            intact: Set(reports.filter { $0.condition == .ready && input.homes[$0.volume] != nil }.map(\.volume)),
            isRehearsal: apps.context.store.isRehearsal
        )
        let restore = AppRestore(session: self, plan: plan, source: app, isCopy: name != app, saved: saved)
        try await restore.checkTarget()
        // The volumes may take long to download, and until then the cleanup sees only the images of an old version.
        try await context.images.protecting(manifest.state.neededImages.pushed) {
            if let definition = plan.definition {
                try await restoreImages(of: app, from: manifest)
                step("Pulling the images of \(name)")
                try await apps.prepareRestore(of: definition)
            }
            try await restore.run()
        }
    }

    private func restoreVolume(_ volume: VolumeID, as target: VolumeID, from manifest: BackupManifest) async throws {
        let advice = "restore the whole app: sctl backups restore \(volume.app)"
        guard let saved = manifest.volumes.first(where: { $0.status.volume == volume }) else {
            let hasDump = manifest.dumps.contains { $0.replica.app == volume.app }
            let hint = hasDump ? ". If its service is backed up as a dump, \(advice)" : " (see: sctl backups list)"
            throw StellarError(.notFound, "the backup has no volume \(volume)\(hint)")
        }
        let current = await context.apps.commands.latest(target.app)
        let input = await context.apps.placementInput(restoring: App(name: target.app))
        if let lost = current?.volumes(tiedTo: target).first(where: { $0 != target && input.homes[$0] == nil }) {
            throw StellarError(
                .failedPrecondition,
                "volume \(target) must share a node with \(lost), which is unavailable; \(advice)"
            )
        }
        var plan = RestorePlan(for: target.app, attempt: context.randomNumber(), input: input)
        try plan.add(saved, as: target, in: current)
        let restore = AppRestore(session: self, plan: plan, source: "\(volume)", isCopy: target != volume, saved: nil)
        try await restore.checkTarget()
        try await restore.run()
    }
}

/// Carries out a ``RestorePlan``.
///
///     download ─▶ hold the services ─▶ replace the volumes ─▶ load the dumps ─▶ release the services
///
/// Nothing changes before the hold. The hold is stored with the app, so no crash lets a service start on partial data.
private struct AppRestore: Sendable {
    var session: BackupSession
    var plan: RestorePlan
    /// The app or volume in the backup.
    var source: String
    var isCopy: Bool
    /// nil if one volume is restored.
    var saved: SavedApp?

    private var apps: Orchestrator { session.context.apps }
    private var store: any StoreBackend { apps.context.store }
    private var catalog: VolumeCatalog { apps.context.cache.volumeCatalog(of: plan.name) }

    /// Throws if the restore would overwrite something that it must not. Returns the app's current state.
    @discardableResult
    func checkTarget() async throws -> DesiredApp? {
        let current = await apps.commands.latest(plan.name)
        if let hold = current?.restore, plan.definition == nil, hold.source != source {
            throw StellarError(.failedPrecondition, hold.explanation)
        }
        guard isCopy, plan.definition == nil || current?.restore?.source != source else { return current }
        guard saved == nil || current == nil else {
            throw StellarError(.alreadyExists, "app \(plan.name) already exists; choose another name")
        }
        if let volume = (saved == nil ? plan.volumes : catalog.volumes).first(where: catalog.exists) {
            throw StellarError(
                .alreadyExists,
                "volume \(volume) already exists; choose another name, or delete the volume"
            )
        }
        return current
    }

    func run() async throws {
        do {
            try await perform(.download)
            try await perform(.check)
        } catch {
            await discard()
            let cause = StellarError(of: error)
            throw StellarError(cause.code, "cannot restore \(source), so nothing was changed: \(cause.message)")
        }
        do {
            try Task.checkCancellation()
            try await apps.withoutInterruption { try await replace() }
        } catch {
            await discard()
            throw error
        }
        await discard()
    }

    private func replace() async throws {
        let current = try await checkTarget()
        plan.warnings.forEach(session.warn)
        let hold = RestoreHold(id: plan.attempt, source: source, services: affectedServices(of: current))
        try await write(saved?.missingRecords(as: plan.name, withHistory: current == nil && !isCopy, in: store) ?? [])
        guard !hold.services.isEmpty else { return try await install() }
        if current != nil { session.step("Stopping \(plan.name)") }
        try await apply(RestoreStep(definition: plan.definition, hold: hold, continuing: nil))
        do {
            try await write(saved?.currentSecrets(as: plan.name) ?? [])
            try await install()
            try await loadDumps(hold)
        } catch {
            try? await apply(RestoreStep(definition: plan.definition, hold: hold, continuing: plan.attempt))
            let cause = StellarError(of: error)
            throw StellarError(
                cause.code,
                "cannot finish the restore of \(plan.name): \(cause.message). Its services stay stopped until you run the "
                    + "restore again. Any replaced data is in the trash (see: sctl volumes list --trash)"
            )
        }
        session.step("Starting \(plan.name)")
        do {
            try await apply(
                RestoreStep(definition: plan.definition, hold: nil, continuing: plan.attempt, reruns: plan.reruns)
            )
        } catch {
            let cause = StellarError(of: error)
            throw StellarError(
                cause.code,
                "the data of \(plan.name) is restored, but the app did not start: \(cause.message)"
            )
        }
    }

    private func affectedServices(of current: DesiredApp?) -> Set<String> {
        if let definition = plan.definition { return Set(definition.app.services.map(\.name)) }
        guard let current, !isCopy else { return [] }
        let users = Set(plan.volumes.flatMap(current.replicas).map(\.service)).subtracting(
            current.finishedServices(status: store.status)
        )
        let sidecars = current.app.services.filter { $0.networkOwner.map(users.contains) == true }
        return users.union(sidecars.map(\.name)).union(current.restore?.services ?? [])
    }

    private func install() async throws {
        let claims = try await perform(.install(known: catalog, isNew: isCopy && plan.definition == nil))
        // The claims decide where the replicas start, so this node cannot wait for them to arrive by gossip.
        try await store.writeAndReplicate(claims.filter(store.volumeCatalog(of: plan.name).isNew).map(\.write))
        apps.context.cache.refresh(plan.name)
    }

    /// Starts each service that has a dump, without its host names and ports, and loads the dump.
    private func loadDumps(_ initial: RestoreHold) async throws {
        guard var hidden = plan.definition else { return }
        for index in hidden.app.services.indices {
            for setting in [DroppedSetting.hostNames, .ports] { setting.remove(&hidden.app.services[index]) }
        }
        var hold = initial
        for service in plan.dumpedServices {
            hold.services.subtract(hidden.app.requirements(of: service))
            session.step("Starting \(plan.name).\(service)")
            try await apply(RestoreStep(definition: hidden, hold: hold, continuing: plan.attempt, reruns: plan.reruns))
            try await perform(.load(service: service))
        }
    }

    private func apply(_ step: RestoreStep) async throws {
        try await apps.commands.run(.restore(plan.name, step), allowsEmptyVolumes: true) { progress in
            if case .warning(let text)? = progress.finding { session.warn(text) }
        }
    }

    /// Writes records one by one, because together they can exceed the size of a transaction.
    private func write(_ changes: [StoreChange]) async throws {
        for change in changes.dropLast() { try await store.write([change]) }
        try await store.writeAndReplicate(changes.suffix(1))
    }

    @discardableResult
    private func perform(_ action: RestoreData.Action) async throws -> [VolumeClaim] {
        var claims: [VolumeClaim] = []
        for (node, var part) in plan.parts.sorted(by: { $0.key < $1.key }) {
            part.action = action
            claims += try await session.perform(part, on: node)
        }
        return claims
    }

    private func discard() async {
        let task = RestoreData(app: plan.name, attempt: plan.attempt, action: .discard)
        try? await apps.withoutInterruption {
            for node in plan.parts.keys { _ = try? await session.perform(task, on: node) }
        }
    }
}
