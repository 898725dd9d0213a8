import Logging
package import StellarAPI
import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPeers
package import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Runs the cluster's backups, restores and maintenance.
///
/// Backups of the cluster, checks and maintenance run one at a time. A restore or backup of one app runs beside them, and waits only
/// for other work on that app. Such a backup also waits while old backups are being deleted.
///
/// Every node has a coordinator, and ``activeNode()`` decides which one acts. During a partition two may act. That is safe, because
/// backups only add to the repository, and restic locks it for deletions.
package final class BackupCoordinator: Sendable {
    private enum AppWork { case backup, restore }

    /// A restore that waits for the user's confirmation.
    private struct Plan {
        /// In seconds.
        static let lifetime: Int64 = 120

        var name: String
        var expiry: Int64
        var chosen: ChosenBackup
    }

    /// Each day, one of this many parts of the stored data is read back.
    private static let readBackParts = 30
    static let waitingForDeletion = "Waiting for the deletion of old backups to end"

    package let context: BackupContext
    package let retirement: RetirementWatch
    private let lock = KeyedLock<SingleKey>()
    /// Ends the work that gives way to a restore or a setup.
    private let interruptible = Mutex<AsyncStream<Void>.Continuation?>(nil)
    private let appLock = KeyedLock<String>()
    private let maintenanceLock = KeyedLock<SingleKey>()
    private let appWork = Mutex<[String: AppWork]>([:])
    private let lastPlan = Mutex<Plan?>(nil)
    private let lastScheduled = Mutex<ContinuousClock.Instant?>(nil)

    package init(context: BackupContext) {
        self.context = context
        retirement = RetirementWatch(context: context)
        context.apps.context.connect(BackupsBeforeDeploys(coordinator: self))
    }

    private var store: ReplicatedStore { context.cluster.store }
    private var restoringApps: Set<String> { appWork.withLock { Set($0.filter { $0.value == .restore }.keys) } }
    private var now: Int64 { context.cluster.clock.unixSeconds }

    /// The node whose coordinator acts. With a full disk, restic cannot run, and the store misses new apps.
    package func activeNode() async -> String {
        await context.cluster.nodes().filter { !$0.isDiskFull }.ranked(for: "backups").first?.id ?? context.own
    }

    /// Runs the schedule until the task is cancelled.
    package func run() async {
        let clock = context.cluster.clock
        let controller = Controller(failure: "backups failed", clock: clock, logger: context.logger)
        // A node that has just started does not know yet what the others have done.
        guard (try? await clock.sleep(for: .seconds(60))) != nil else { return }
        await controller.run(on: [store.changes(in: Tables.backupSettings)]) {
            guard let status = BackupStatus(in: store) else { return }
            controller.wake(after: .seconds(60))
            // A minority may have outdated apps and volumes, which must not become the latest backup.
            let isMinority = await context.cluster.nodes().availableIDs.count * 2 < store.machines.count
            let isMaintenanceDue = status.isMaintenanceDue(now: now) && restoringApps.isEmpty
            guard isMaintenanceDue || status.isBackupDue(now: now), !isMinority, !lock.isHeld(.only),
                await activeNode() == context.own
            else { return }
            if !isMaintenanceDue {
                // Without a record of the attempt, a node with a full disk would start a backup every minute.
                let last = lastScheduled.withLock { $0 }
                guard last.map({ clock.now - $0 >= .seconds(600) }) ?? true else { return }
                lastScheduled.withLock { $0 = clock.now }
                try await backUp(by: .daemon) { _ in }
            } else {
                try await interruptibly { try await self.maintenanceLock.withLock(.only) { try await self.maintain() } }
            }
        }
    }

    // MARK: Commands

    package func setUp(_ request: BackupSetupRequest) async throws -> BackupSetupResponse {
        interruptible.withLock { $0 }?.finish()
        var response = try await lock.withLock(.only) { try await context.setUp(request) }
        if let problem = retirement.problem { response.warnings.append(problem) }
        return response
    }

    package func list() async throws -> BackupListResponse {
        let settings = try context.settings()
        var response = BackupListResponse()
        response.options = store.backupPreferences.message
        response.url = settings.location.url
        let status = BackupStatus(in: store)
        response.state = status.map { $0.fault(now: now)?.rawValue ?? "ok" } ?? "off"
        if let time = status?.lastSuccess { response.lastSuccess.seconds = time }
        let catalog = try await context.session(at: settings.location, for: .daemon).catalog()
        response.backups = catalog.backups.map { backup in
            var info = backup.info
            info.abandoned = catalog.isAbandoned(backup)
            info.otherMachine = backup.isOfThisDisk == false
            return info
        }
        // The cause may have been fixed since, so each error says when it happened.
        var times: [String: Int64] = [:]
        for outcome in [.damage, .backup, .maintenance].compactMap({ store.backupOutcome($0) }) {
            for error in outcome.errors { times[error] = max(times[error] ?? 0, outcome.time) }
        }
        response.warnings =
            times.map { "the attempt at \(WallClock.rfc3339($1)) failed: \($0)" }.sorted() + context.notCovered
        if settings.isOff { response.warnings.append("nightly backups are off (see: \(Remedy("backups", "setup")))") }
        if settings.predatesRotation { response.warnings.append(BackupContext.pausedByRotation) }
        return response
    }

    /// Reports what a restore would do. Unlike the restore itself, this interrupts no backup.
    package func planRestore(
        _ request: BackupRestoreRequest,
        by requester: Requester,
        report: @escaping BackupReporter
    ) async throws {
        let session = try context.session(reading: request, for: requester, report: report)
        guard !request.images else { return try await session.restoreImages(request, isDryRun: true) }
        let restore = try await session.prepare(request, isDryRun: true)
        guard let backup = restore.backup, let manifest = restore.manifest else { return }
        let chosen = ChosenBackup(backup: backup, manifest: manifest)
        lastPlan.withLock { $0 = Plan(name: request.name, expiry: now + Plan.lifetime, chosen: chosen) }
    }

    package func restore(
        _ request: BackupRestoreRequest,
        by requester: Requester,
        report: @escaping BackupReporter
    ) async throws {
        let target = request.newName.nonEmpty ?? request.name
        let app = (VolumeID(target) ?? VolumeID(request.name))?.app ?? target
        try await working(.restore, on: app, report: report) {
            let plan = lastPlan.withLock { $0.take() }
            let isPlanned = plan.map { $0.name == request.name && $0.chosen.backup.id == request.at && now < $0.expiry }
            let session = try context.session(reading: request, for: requester, report: report)
            guard !request.images else { return try await session.restoreImages(request, isDryRun: false) }
            let restore = try await session.prepare(request, planned: isPlanned == true ? plan?.chosen : nil)
            try await restore.run()
            if let backup = restore.backup { report(.with { $0.backup = backup.info }) }
        }
    }

    package func verify(by requester: Requester, report: @escaping BackupReporter) async throws {
        try await interruptibly(report) { [self] in
            let session = try context.session(at: context.settings().location, for: requester, report: report)
            let catalog = try await session.catalog()
            try await readBack(part: 1, of: 1, catalog, in: session)
            await record(.damage, nil)
            let latest = try catalog.backup(at: "")
            _ = try await session.repository.manifest(of: latest)
            report(.with { $0.backup = latest.info })
        }
    }

    package func backUp(by requester: Requester, report: @escaping BackupReporter) async throws {
        try await interruptibly(report) { [self] in
            try context.checkMayWrite()
            let (settings, time) = (try context.settings(), now)
            try context.checkNoRotation(since: settings)
            let finished: Int64? = [.success, .leftOut].compactMap { store.backupOutcome($0)?.time }.max()
            let failed = store.backupOutcome(.start).flatMap { $0.time > finished ?? 0 ? $0.count : nil }
            await record(.start, BackupOutcome(time: time, count: (failed ?? 0) &+ 1))
            try await recording(.backup, BackupOutcome(time: time)) { _ in
                let (backup, error) = try await makeBackup(of: nil, with: settings, by: requester, report: report)
                if !backup.leftOut.isEmpty { await record(.leftOut, BackupOutcome(time: time, errors: backup.missing)) }
                if let error { throw error }
                await record(.success, BackupOutcome(time: time))
                report(.with { $0.backup = backup.info })
            }
        }
    }

    /// Backs up one app, or only some of its volumes. Throws unless all of that was saved.
    ///
    /// - Parameter isBeforeDeploy: whether to accept that host paths wait for the operator, which has its own alert.
    func backUp(
        app: String,
        only volumes: [VolumeID]? = nil,
        by requester: Requester,
        isBeforeDeploy: Bool = false,
        report: @escaping BackupReporter,
        onWait: () -> Void
    ) async throws -> BackupCatalog.Backup {
        try context.checkMayWrite()
        try context.checkNoRotation(since: context.settings())
        guard appWork.withLock({ $0[app] }) != .restore else {
            throw StellarError(.failedPrecondition, "\(app) is being restored; try again when that has finished")
        }
        return try await working(.backup, on: app, report: report) {
            let session = try context.session(at: context.settings().location, for: requester)
            // A deletion can also begin between two parts of the backup.
            return try await session.waitingForLock(briefly: volumes != nil, onWait: onWait) {
                let (backup, error) = try await makeBackup(
                    of: app,
                    only: volumes,
                    with: context.settings(),
                    by: requester,
                    report: report
                )
                if let error, !isBeforeDeploy || backup.leftOut.isEmpty { throw error }
                return backup
            }
        }
    }

    /// Implements `Backups.Run`.
    package func backUp(
        _ request: BackupRunRequest,
        by requester: Requester,
        report: @escaping BackupReporter
    ) async throws {
        guard let app = request.app.nonEmpty else { return try await backUp(by: requester, report: report) }
        guard Name.problem(with: app) == nil else {
            throw StellarError(.invalidArgument, "invalid app name \(quoted(app)) (see: \(Remedy("ls")))")
        }
        let backup = try await backUp(app: app, by: requester, report: report) {
            report(.with { $0.step = Self.waitingForDeletion })
        }
        report(.with { $0.backup = backup.info })
    }

    // MARK: Steps

    /// Backs up one app, or with nil the cluster. Also returns an error if a part failed.
    private func makeBackup(
        of app: String?,
        only volumes: [VolumeID]? = nil,
        with settings: BackupSettings,
        by requester: Requester,
        mayRepeat: Bool = true,
        report: @escaping BackupReporter
    ) async throws -> (BackupCatalog.Backup, StellarError?) {
        let session = try context.session(at: settings.location, for: requester, report: report)
        let catalog = try await open(session, series: settings.series, isForOneApp: app != nil)
        var run = try await BackupRun(
            of: app,
            only: volumes,
            in: session,
            series: settings.series,
            after: catalog,
            restoring: restoringApps
        )
        try context.checkNoRotation(since: settings)
        let backup = try await run.run()
        await context.recordVolumes(of: backup, dumps: run.dumps, at: settings.location, after: catalog)
        if run.isOutdated, mayRepeat {
            session.step("Backing up again, because an app was deployed meanwhile")
            return try await makeBackup(
                of: app,
                only: volumes,
                with: settings,
                by: requester,
                mayRepeat: false,
                report: report
            )
        }
        guard backup.missing.isEmpty else {
            report(.with { $0.backup = backup.info })
            let reasons = run.failures.prefix(10).map(\.reason).joined(separator: "; ")
            return (backup, StellarError(.unavailable, "backup \(backup.id) is partial: \(reasons)"))
        }
        return (backup, nil)
    }

    /// Prepares to write to the repository, and returns its backups.
    private func open(_ session: BackupSession, series: Int64, isForOneApp: Bool = false) async throws -> BackupCatalog
    {
        let stored: BackupCatalog
        if isForOneApp {
            stored = try await session.repository.catalogForWriter()
        } else {
            // Each start of restic takes half a second, so these two run side by side.
            async let unlocked = session.performEverywhere(RemoveStaleLocks(sweeper: context.own))
            stored = try await session.repository.catalog()
            _ = await unlocked
        }
        await retirement.notice(stored, settings: try context.settings())
        if let problem = retirement.problem { session.warn(problem) }
        let catalog = context.view(of: stored)
        if catalog.isForked(series), !stored.isForked(series) {
            // A cluster restore must know this before the next backup makes it choose wrongly.
            try await session.record(catalog.retirements.filter { $0.subject == .fork(series: series) })
        }
        func unusable(_ problem: String) -> StellarError {
            let advice = "choose another location with: \(Remedy("backups", "setup", "URL"))"
            return StellarError(.failedPrecondition, "\(problem); \(advice)")
        }
        if catalog.isDuplicate(series) {
            throw unusable("another cluster backs up to \(session.repository.location.url)")
        }
        guard catalog.nextSequence < .max else {
            throw unusable("the backup location has a forged record, so new backups could not be put in order")
        }
        // Anyone who can deploy can ask for any number of these.
        if isForOneApp, catalog.isCrowded {
            throw StellarError(
                .resourceExhausted,
                "the backup location has too many snapshots for a backup of one app; wait until old backups are "
                    + "deleted, or choose a new location with: \(Remedy("backups", "setup", "URL"))"
            )
        }
        return catalog
    }

    /// Reads a part of the data back, and deletes the backups that have expired.
    private func maintain() async throws {
        guard restoringApps.isEmpty else { return }
        let done = max(store.backupOutcome(.maintenance)?.count ?? 0, 0) % Self.readBackParts
        try await recording(.maintenance, BackupOutcome(time: now, count: done)) { outcome in
            let settings = try context.settings()
            let session = try context.session(at: settings.location, for: .daemon)
            let catalog = try await open(session, series: settings.series)
            // The old backups now belong to the nodes that took over.
            if let problem = retirement.problem { throw StellarError(.failedPrecondition, problem) }
            try await readBack(part: done + 1, of: Self.readBackParts, catalog, in: session)
            outcome.count = done + 1
            // Old backups may be the only intact ones.
            let preferences = store.backupPreferences
            guard store.backupOutcome(.damage) == nil, !preferences.isAppendOnly else { return }
            try await session.waitingForLock {
                try await session.repository.deleteExpired(
                    in: catalog,
                    series: settings.series,
                    now: now,
                    retention: BackupRetention(counts: preferences.keep),
                    needed: context.neededBackups.union(context.backupsOfAwaitedSites(in: catalog))
                )
            }
        }
    }

    private func readBack(part: Int, of count: Int, _ catalog: BackupCatalog, in session: BackupSession) async throws {
        do {
            if let backup = catalog.broken.last {
                let advice = "make new backups in another location, with: \(Remedy("backups", "setup", "URL"))"
                throw StellarError(.dataLoss, "a part of backup \(backup.id) was deleted from the storage; \(advice)")
            }
            try await session.repository.check(part: part, of: count, progress: session.step("Reading the stored data"))
        } catch let error as StellarError where error.code == .dataLoss {
            await record(.damage, BackupOutcome(time: now, errors: [error.message]))
            throw error
        }
    }

    private func recording(
        _ kind: BackupOutcome.Kind,
        _ outcome: BackupOutcome,
        _ body: (inout BackupOutcome) async throws -> Void
    ) async throws {
        var outcome = outcome
        do {
            try await body(&outcome)
            await record(kind, outcome)
        } catch  where !Task.isCancelled {
            await record(
                kind,
                BackupOutcome(time: outcome.time, errors: [StellarError(of: error).message], count: outcome.count)
            )
            throw error
        }
    }

    /// A node whose disk is full cannot record anything, but its data should still be backed up.
    private func record(_ kind: BackupOutcome.Kind, _ outcome: BackupOutcome?) async {
        try? await context.publish([Tables.backupOutcomes.put(outcome, at: kind.rawValue)])
    }

    // MARK: Locking

    private func working<Result>(
        _ work: AppWork,
        on app: String,
        report: BackupReporter,
        _ body: () async throws -> Result
    ) async throws -> Result {
        if appLock.isHeld(app) { report(.with { $0.step = "Waiting for another backup or restore of \(app) to end" }) }
        return try await appLock.withLock(app) {
            appWork.withLock { $0[app] = work }
            defer { appWork.withLock { $0[app] = nil } }
            // A running backup could mix the data from before and after a restore, and maintenance could delete its source.
            if work == .restore {
                interruptible.withLock { $0 }?.finish()
                try await maintenanceLock.withLock(.only) {}
            }
            return try await body()
        }
    }

    private func interruptibly(
        _ report: BackupReporter = { _ in },
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws {
        if lock.isHeld(.only) { report(.with { $0.step = "Waiting for another backup or restore to end" }) }
        try await lock.withLock(.only) {
            // Only child tasks stay on the simulator's executor, so this cannot cancel a `Task` of its own.
            let (interruption, signal) = AsyncStream<Void>.makeStream()
            interruptible.withLock { $0 = signal }
            try await race(body) {
                for await _ in interruption {}
                try Task.checkCancellation()
                throw StellarError(.aborted, "interrupted by a restore or a setup; try again when that has finished")
            }
        }
    }
}

extension BackupContext {
    fileprivate static let pausedByRotation = """
        backups are paused after the key rotation, because removed nodes still know the backup password. Run \
        'sctl backups setup URL' with a new location, which gets a new password
        """

    /// Keeps new keys out of a repository whose password removed nodes know. Call it after a `BackupRun` has read the keys.
    func checkNoRotation(since initial: BackupSettings) throws {
        let current = try settings()
        guard !current.predatesRotation else { throw StellarError(.failedPrecondition, Self.pausedByRotation) }
        // A setup on another node may have ended the pause already.
        guard current.location.password == initial.location.password else {
            throw StellarError(.aborted, "the backup password changed during the backup; try again")
        }
    }
}
