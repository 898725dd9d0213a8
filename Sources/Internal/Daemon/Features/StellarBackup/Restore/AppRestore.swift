import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Checks and carries out a ``RestorePlan``.
///
///     download and back up ─▶ hold the services ─▶ back up the last writes ─▶ replace the volumes ─▶ load the dumps ─▶ start and watch
///
/// Nothing changes before the hold. The hold is stored with the app, so no crash lets a service start on partial data.
struct AppRestore: Sendable {
    enum Kind: Sendable {
        /// An app, or one of its volumes, goes back to a backup.
        case inPlace
        /// An app is created under another name.
        case appCopy
        /// A new volume gets the data of a volume or a host path.
        case volumeCopy
        /// An app is restored as part of a cluster.
        case partOfCluster
    }

    enum Purpose: Sendable {
        case restore
        /// Takes back the last restore, so that the next undo takes back the one before.
        case undo
        /// Returns to the state before an unfinished restore.
        case giveUp
    }

    let kind: Kind
    let session: BackupSession
    var plan: RestorePlan
    /// The app or volume in the backup.
    var source: String
    /// The app when the plan was made.
    let current: DesiredApp?
    var backup: BackupCatalog.Backup?
    /// nil for a host path.
    var manifest: BackupManifest?
    /// The records to restore; nil if the app keeps its settings and secrets.
    var saved: SavedApp?
    /// The nodes that lack the room for both versions, and delete the current one first.
    var erasing: Set<String> = []
    var purpose = Purpose.restore
    /// The plan for backing up what this replaces.
    var undo = UndoBackup.Plan.skip(gaps: [])
    var hostMounts: HostMountRestore = HostMountRestore()

    var apps: Orchestrator { session.context.apps }
    var store: any StoreBackend { apps.context.store }
    var catalog: VolumeCatalog { apps.context.cache.volumeCatalog(of: plan.name) }
    /// The volumes that an unfinished restore has emptied for a dump. Only a backup that has them all can be restored.
    private var emptiedVolumes: Set<VolumeID> { Set(AppVolumes(of: plan.name, in: store).awaitingDumps) }
    var isVolumeCopy: Bool { kind == .volumeCopy }
    var isCopy: Bool { kind == .appCopy || isVolumeCopy }
    /// Whether this returns to a time when the app was not deployed.
    var removesApp: Bool { current != nil && saved != nil && saved?.desired == nil }
    /// The app once its replicas have followed the restored volumes.
    var movedApp: DesiredApp? {
        plan.parts.reduce(plan.definition ?? current) { $0?.moving($1.value.volumes.map(\.id), to: $1.key) }
    }

    // MARK: Checks

    /// Makes the checks that need no download.
    mutating func check(mayDiscard: Bool) async throws {
        try await checkTarget()
        try plan.checkStaysAtSite()
        try await planHostMounts()
        if let warning = await apps.context.minorityWarning() { plan.warnings.append(warning) }
        if let definition = plan.definition { try await apps.checkRestore(of: definition) }
        if plan.definition == nil, let moved = movedApp, moved.assignment != current?.assignment {
            try await apps.checkRestore(of: moved)
        }
        if current?.restore != nil, !isCopy, let empty = emptiedVolumes.subtracting(plan.volumes).min() {
            throw StellarError(
                .failedPrecondition,
                "an unfinished restore has emptied volume \(empty), and this backup lacks it. Restore a backup that has "
                    + "it (see: \(Remedy("backups", "list", empty)))"
            )
        }
        for node in plan.parts.keys.sorted() {
            do {
                try await perform(.checkRoom(discarding: false), on: [node])
            } catch  where StellarError(of: error).code == .resourceExhausted {
                let wouldFit = (try? await perform(.checkRoom(discarding: true), on: [node])) != nil
                guard wouldFit, mayDiscard else {
                    let advice =
                        ", or add --discard-current to verify the backup and then delete the current data before the download"
                    let problem = StellarError(of: error).message
                    throw StellarError(.resourceExhausted, "\(problem). Free some space\(wouldFit ? advice : "")")
                }
                erasing.insert(node)
            }
        }
    }

    /// Throws if the restore would overwrite something that it must not.
    private func checkTarget() async throws {
        let latest = await apps.commands.latest(plan.name)
        guard isVolumeCopy || latest?.pinned == current?.pinned else {
            throw StellarError(
                .aborted,
                "\(plan.name) was changed by another command, so nothing was restored; try again"
            )
        }
        if let hold = latest?.restore, saved == nil, hold.source != source, purpose != .giveUp {
            throw StellarError(.failedPrecondition, hold.explanation)
        }
        // Anything but its own whole backup would start the site without some of its data.
        if saved != nil, source != plan.name, let awaited = store.awaitedSite(of: plan.name) {
            throw StellarError(.failedPrecondition, awaited.explanation)
        }
        if saved == nil, !isCopy { try latest?.checkNoUpdate(available: await apps.context.nodes().availableIDs) }
        guard isCopy, plan.definition == nil || latest?.restore?.source != source else { return }
        guard isVolumeCopy || latest == nil else {
            throw StellarError(.alreadyExists, "app \(plan.name) already exists; choose another name")
        }
        if let volume = (isVolumeCopy ? plan.volumes : catalog.volumes).first(where: catalog.exists) {
            throw StellarError(
                .alreadyExists,
                "volume \(volume) already exists; choose another name, or delete the volume"
            )
        }
    }

    // MARK: Running

    func run() async throws {
        // The volumes may take long to download, and until then the cleanup sees only the images of an old version.
        try await session.context.images.protecting(manifest?.state.neededImages.pushed ?? []) {
            let failures = try await unchanged { try await pullImages() }
            guard let (service, reason) = failures.min(by: <) else { return try await downloadAndReplace() }
            let loaders = plan.dumpedServices.flatMap { plan.definition?.app.requirements(of: $0) ?? [] }
            try await run(without: service, because: reason, canLoadDumps: !loaders.contains { failures[$0] != nil })
        }
    }

    private func pullImages() async throws -> [String: String] {
        guard let definition = plan.definition else { return [:] }
        if let manifest, saved != nil {
            try await session.restoreImages(of: VolumeID(source)?.app ?? source, from: manifest)
        }
        session.step("Pulling the images of \(plan.name)")
        return try await apps.pullImages(of: definition)
    }

    /// Goes as far as it can without a service's image, unless that would take down an app that has its data.
    private func run(without service: String, because reason: String, canLoadDumps: Bool) async throws {
        let problem = "\(plan.name).\(service) cannot get its image: \(reason)"
        let deploy = "deploy it with an image that exists: \(Remedy("deploy", "--pull", service))"
        func commands(restoring volumes: Set<VolumeID>) -> String {
            volumes.subtracting(plan.missing).sorted().map {
                "\(Remedy("backups", "restore", $0, "--at", backup?.id ?? "ID"))"
            }
            .joined(separator: "; ")
        }
        guard saved != nil else {
            throw StellarError(.failedPrecondition, "nothing was changed, because \(problem). First \(deploy)")
        }
        let reports = apps.context.cache.volumeReports(of: plan.name, nodes: await apps.context.nodes())
        let isIntact = current?.restore == nil && reports.allSatisfy { [.ready, .deleted].contains($0.condition) }
        guard current == nil || !isIntact && canLoadDumps else {
            let advice =
                isIntact
                ? "To restore only the data: \(commands(restoring: Set(plan.volumes)))"
                : "To get the data back without that image, run \(Remedy("rm", plan.name)), and then this command again"
            throw StellarError(.failedPrecondition, "nothing was changed, because \(problem). \(advice)")
        }
        var reduced = self
        if !canLoadDumps { reduced.plan.keepOnlyFiles() }
        do {
            try await reduced.downloadAndReplace()
            if canLoadDumps { return }
        } catch is StartFailure {}
        let dumped = commands(restoring: Set(plan.volumes).subtracting(reduced.plan.volumes))
        throw MissingImage(
            hasPendingDumps: !canLoadDumps,
            message: "the \(canLoadDumps ? "data" : "files") and secrets of \(plan.name) are restored, but \(problem). "
                + "To finish, \(deploy)"
                + (canLoadDumps
                    ? "" : ". Then load the dumps and start the app: \(dumped); \(Remedy("start", plan.name))")
        )
    }

    private func downloadAndReplace() async throws {
        do {
            let roomy = Set(plan.parts.keys).subtracting(erasing)
            let previous = try await unchanged {
                var headStart: UndoHeadStart? = await UndoHeadStart(of: self, onOneOf: roomy)
                try await perform(.download, on: roomy.filter { $0 != headStart?.node })
                try await performOnHostMounts(.download)
                try await perform(.verify, on: erasing)
                // This comes last, so that the current state is captured only once all downloads have succeeded.
                try await headStart?.downloadAndSave()
                let previous = try await UndoBackup(before: self, continuing: headStart)
                try await perform(.check, on: roomy)
                return previous
            }
            try Task.checkCancellation()
            try await apps.withoutInterruption { try await replace(savedIn: previous) }
        } catch {
            await discard()
            throw error
        }
        await discard()
    }

    private func replace(savedIn previous: UndoBackup?) async throws {
        try await checkTarget()
        var hold = RestoreHold(id: plan.attempt, source: source, services: affectedServices)
        hold.copy = isCopy ? plan.name : nil
        hold.backup = backup?.id
        hold.undoBackup = previous?.id ?? current?.restore?.undoBackup
        hold.isUndo = purpose == .undo
        hold.postponed = plan.loaders
        hold.hostPaths = hostMounts.names(isFilled: false)
        if !plan.dumpedServices.isEmpty { hold.settings = plan.definition?.release.app }
        let holdsApp = plan.definition != nil || current != nil && !isCopy
        let wayBack = purpose == .giveUp || previous?.isWhole == false ? nil : hold.undoBackup
        let advice =
            wayBack.map {
                ". To go back to the state before the restore: \(Remedy("backups", "restore", plan.name, "--at", $0))"
            } ?? ""
        try await write(saved?.missingRecords(as: plan.name, withHistory: current == nil && !isCopy, in: store) ?? [])
        var emptied: Set<VolumeID> = emptiedVolumes
        var recoverable: Set<VolumeID> = previous?.volumes ?? []
        do {
            if current != nil, !hold.services.isEmpty {
                session.step(
                    "Stopping " + (plan.definition == nil ? hold.services.sorted().joined(separator: ", ") : plan.name)
                )
            }
            if holdsApp { try await apply(RestoreStep(definition: plan.definition, hold: hold, continuing: nil)) }
            if let previous, current != nil { recoverable = try await saveLastWrites(in: previous).volumes }
            try await write(saved?.currentSecrets(as: plan.name) ?? [])
            try await performOnHostMounts(.fill)
            if hold.hostPaths != hostMounts.names(isFilled: true) {
                hold.hostPaths = hostMounts.names(isFilled: true)
                try await apply(RestoreStep(definition: plan.definition, hold: hold, continuing: plan.attempt))
            }
            // The store may not learn of these from a node that fails.
            emptied.formUnion(plan.volumesAwaitingDumps)
            try await install()
            try await loadDumps(hold)
        } catch {
            try? await apply(RestoreStep(definition: plan.definition, hold: hold, continuing: plan.attempt))
            throw unfinished(because: StellarError(of: error), advice: emptied.isSubset(of: recoverable) ? advice : "")
        }
        do {
            // An undo also restores the earlier `undoBackup`, so that the next undo goes further back.
            let earlier = manifest?.state.desiredApp(named: plan.name)?.undoBackup
            if holdsApp { try await start(undoneBy: purpose == .restore ? hold.undoBackup : earlier) }
        } catch {
            let cause = StellarError(of: error)
            throw isHeld ? unfinished(because: cause, advice: advice) : notWorking(because: cause, advice: advice)
        }
        if saved != nil, store.contains(plan.name, in: Tables.awaitedSites) {
            try await write([Tables.awaitedSites.delete(plan.name)])
        }
        if let wayBack { session.report(.with { $0.undoBackup = wayBack }) }
        try reportHostMounts()
    }

    /// If this fails, going on is better than leaving the app stopped, as long as only the last writes depend on the trash.
    private func saveLastWrites(in previous: UndoBackup) async throws -> UndoBackup {
        do {
            try await perform(.waitUntilUnused)
            return try await previous.addingLastWrites()
        } catch  where !Task.isCancelled {
            guard erasing.isEmpty, previous.hasAllVolumes else { throw UndoBackup.failure(StellarError(of: error)) }
            session.warn(
                "backup \(previous.id) may lack the last writes, which stay in the trash for a day: \(StellarError(of: error).message)"
            )
            return previous
        }
    }

    private var isHeld: Bool { apps.context.cache.current.apps[plan.name]?.restore != nil }

    private func unfinished(because cause: StellarError, advice: String) -> StellarError {
        let next = isHeld ? "Its services stay stopped until you run this command again" : "Run this command again"
        return StellarError(cause.code, "cannot finish the restore of \(plan.name): \(cause.message). \(next)\(advice)")
    }

    private func notWorking(because cause: StellarError, advice: String) -> StartFailure {
        var message = "the data of \(plan.name) is restored, but the app does not work: \(cause.message)"
        if !isCopy, let then = saved?.desired, then.isStuckOnMigratedData {
            message += ". A deploy had failed at that time. \(then.adviceToGoBack)"
        } else if advice.isEmpty {
            message += ". To find the cause: \(Remedy("why", plan.name))"
        }
        return StartFailure(code: cause.code, message: message + advice)
    }

    /// The services that must not run while the data is replaced.
    var affectedServices: Set<String> {
        if let whole = removesApp ? current : plan.definition { return Set(whole.app.services.map(\.name)) }
        guard let current, !isCopy else { return [] }
        let users = Set(plan.volumes.flatMap(current.replicas).map(\.service)).subtracting(
            current.finishedServices(status: store.status)
        )
        let sidecars = current.app.services.filter { $0.networkOwner.map(users.contains) == true }
        return users.union(sidecars.map(\.name)).union(current.restore?.services ?? [])
            .union(current.rollout?.stages.map(\.key) ?? [])
    }

    private func install() async throws {
        try await perform(.erase, on: erasing)
        try await perform(.download, on: erasing)
        let claims = try await perform(.install(known: catalog, isNew: isCopy && plan.definition == nil))
        // The claims decide where the replicas start, so this node cannot wait for them to arrive by gossip.
        try await store.writeAndReplicate(claims.filter(store.volumeCatalog(of: plan.name).isNew).map(\.write))
        apps.context.cache.refresh(plan.name)
    }

    /// Starts each service that has a dump, without its host names and ports, and loads the dump.
    private func loadDumps(_ initial: RestoreHold) async throws {
        guard var hidden = plan.definition, !plan.dumpedServices.isEmpty else { return }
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
        try await perform(.finishLoading)
    }

    /// Ends the hold, and watches the app as a deploy does.
    private func start(undoneBy undoBackup: String?) async throws {
        guard !removesApp else {
            try await apps.commands.run(.delete(plan.name), by: session.requester) { _ in }
            // Removing an app makes the secrets that it ran with the current ones.
            return try await write(saved?.currentSecrets(as: plan.name) ?? [])
        }
        let definition = plan.finalDefinition
        if (definition ?? current)?.assignment.entries.isEmpty == false { session.step("Starting \(plan.name)") }
        var step = RestoreStep(definition: definition, hold: nil, continuing: plan.attempt, reruns: plan.reruns)
        step.undoBackup = undoBackup
        try await apply(step, isWatched: true)
    }

    // MARK: Steps

    /// Runs a step that comes before any change, and says so if it fails.
    @discardableResult
    private func unchanged<Result>(_ body: () async throws -> Result) async throws -> Result {
        do { return try await body() } catch {
            let cause = StellarError(of: error)
            throw StellarError(cause.code, "cannot restore \(source), so nothing was changed: \(cause.message)")
        }
    }

    private func apply(_ step: RestoreStep, isWatched: Bool = false) async throws {
        var request = ChangeRequest(.restore(plan.name, step), by: session.requester)
        request.watchesStartup = isWatched
        try await apps.commands.run(request) { progress in
            if case .warning(let text) = progress { session.warn(text) }
        }
    }

    /// Writes records one by one, because together they can exceed the size of a transaction.
    private func write(_ changes: [StoreChange]) async throws {
        for change in changes.dropLast() { try await store.write([change]) }
        try await store.writeAndReplicate(changes.suffix(1))
    }

    /// - Parameter nodes: nil for all that get data.
    @discardableResult
    private func perform(_ action: RestoreData.Action, on nodes: Set<String>? = nil) async throws -> [VolumeClaim] {
        var claims: [VolumeClaim] = []
        for (node, var part) in plan.parts.sorted(by: { $0.key < $1.key }) where nodes?.contains(node) ?? true {
            (part.action, part.isGivingUp) = (action, purpose == .giveUp)
            claims += try await session.perform(part, on: node)
        }
        return claims
    }

    private func discard() async {
        let task = RestoreData(app: plan.name, attempt: plan.attempt, action: .discard)
        try? await apps.withoutInterruption {
            for node in plan.parts.keys.sorted() { _ = try? await session.perform(task, on: node) }
            try await performOnHostMounts(.discard)
        }
    }
}

/// The data is in place and the hold has ended, but the app does not serve.
private struct StartFailure: DaemonError {
    var code: StellarError.Code
    var message: String
}

/// The restore went as far as it can until the operator deploys another image.
struct MissingImage: DaemonError {
    let code = StellarError.Code.failedPrecondition
    var hasPendingDumps: Bool
    var message: String
}
