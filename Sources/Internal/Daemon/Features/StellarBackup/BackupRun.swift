import StellarAPI
import StellarAgent
import StellarCore
import StellarPeers
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Makes one backup: its parts first, and the manifest last.
///
/// While only slow jobs are left, it stores an interim manifest that lists them as missing, so that the rest can be restored.
struct BackupRun {
    private enum Event: Sendable {
        case slow(Int)
        case finished(Int, BackupJob.Result)
    }

    /// The job whose progress is reported. A client shows one step at a time.
    private final class Foreground: Sendable {
        let job = Mutex<Int?>(nil)
    }

    private let session: BackupSession
    private var backup: BackupCatalog.Backup
    private let state: ClusterState
    private let apps: Set<String>
    private let jobs: [BackupJob]
    /// One for each job. A job counts as failed until it has finished.
    private var results: [BackupJob.Result]

    private var context: BackupContext { session.context }
    /// Whether an app failed because it was deployed during the backup.
    var isOutdated: Bool { results.contains(where: \.isOutdated) }

    var dumps: [SavedDump] { results.flatMap(\.dumps) }

    var failures: [BackupFailure] {
        // restic does not upload data again that the repository seems to have.
        let damage = context.cluster.store.backupOutcome(.damage)?.errors ?? []
        return results.flatMap(\.failures)
            + damage.map { BackupFailure(apps: [], parts: ["any data that is damaged in the storage"], reason: $0) }
    }

    /// - Parameters:
    ///   - scope: the only app to back up.
    ///   - volumes: the only volumes of that app to back up. The backup then does not list the app, and has no images.
    ///   - restoring: the apps whose data is about to be replaced.
    init(
        of scope: String?,
        only volumes: [VolumeID]? = nil,
        in session: BackupSession,
        series: Int64,
        after catalog: BackupCatalog,
        restoring: Set<String>
    ) async throws {
        let context = session.context
        self.session = session
        backup = context.newBackup(id: context.newBackupID(), of: scope, series: series, after: catalog)
        let plans = context.plans(of: scope)
        if let scope, plans.isEmpty {
            throw StellarError(.notFound, "app \(quoted(scope)) not found (see: \(Remedy("ls")))")
        }
        state = try await ClusterState(of: context)
        apps = volumes == nil ? Set(plans.map(\.app)) : []
        backup.omitted = plans.flatMap(\.plan.notCovered)
        // New apps and those that failed last time go last, so that even many slow ones cannot delay the others.
        let proven = catalog.backups.last { $0.scope == nil }?.apps ?? []
        var first: [BackupJob] = volumes == nil ? [.images(of: scope, state)] : []
        let nodes: [NodeView] = await context.cluster.nodes()
        let chosen: [NodePath] = scope == nil ? context.cluster.store.backupPreferences.hostPaths : []
        let mounts: [PlannedHostMount] = plans.flatMap(\.plan.hostMounts)
        var last: [BackupJob] = chosen.filter { path in
            // The job of an app that mounts the directory saves it.
            nodes.objectionToHostMounts(on: path.node) != nil
                || !mounts.contains { $0.mount == HostMount(path: path.path) && $0.nodes.contains(path.node) }
        }.map(BackupJob.hostPath)
        for (app, desired, var plan) in plans {
            if let volumes { plan.limit(to: volumes) }
            if restoring.contains(app) { plan.obstacle = "it is being restored" }
            if proven.contains(app) {
                first.append(.app(app, desired, plan))
            } else {
                last.append(.app(app, desired, plan))
            }
        }
        jobs = first + last
        results = jobs.map { BackupJob.Result(failures: [$0.failure("it has not finished")]) }
    }

    mutating func run() async throws -> BackupCatalog.Backup {
        let limit = context.cluster.store.backupPreferences.timeLimit(at: backup.time)
        let foreground = Foreground()
        try await withThrowingTaskGroup(of: Event.self) { group in
            defer { group.cancelAll() }
            var queue = BackupQueue(count: jobs.count)
            while !queue.isDone {
                if let index = queue.startNext() {
                    group.addTask {
                        [job = jobs[index], id = backup.id, session = session(for: index, foreground: foreground)] in
                        var worker = BackupWorker(for: id, limit: limit, in: session)
                        return .finished(index, await worker.run(job))
                    }
                    group.addTask { [clock = context.clock] in
                        try await clock.sleep(for: BackupQueue.patience)
                        return .slow(index)
                    }
                }
                let newest = queue.running.last
                foreground.job.withLock { $0 = newest }
                // If the storage keeps failing, the last manifest reports that.
                if queue.takeCheckpoint(), !apps.isSubset(of: failures.flatMap(\.apps)) { try? await saveManifest() }
                guard let event = try await group.next() else { return }
                try Task.checkCancellation()
                switch event {
                case .slow(let index): queue.markSlow(index)
                case .finished(let index, let result):
                    results[index] = result
                    queue.finish(index)
                }
            }
        }
        session.step("Backing up the cluster state")
        try await saveManifest()
        for text in backup.omitted { session.warn("not backed up: \(text)") }
        return backup
    }

    private func session(for job: Int, foreground: Foreground) -> BackupSession {
        var own = session
        own.report = { [report = session.report] event in
            if event.bytes == 0 && event.total == 0 || foreground.job.withLock({ $0 == job }) { report(event) }
        }
        return own
    }

    private mutating func saveManifest() async throws {
        var manifest = BackupManifest(state: state)
        manifest.volumes = results.flatMap(\.volumes)
        manifest.dumps = results.flatMap(\.dumps)
        manifest.spareDumps = results.flatMap(\.spareDumps)
        manifest.images = results.flatMap(\.images)
        manifest.hostPaths = results.flatMap(\.hostPaths)
        manifest.skippedHostPaths = results.flatMap(\.skippedHostPaths)
        backup.setContents(to: manifest)
        let failures = failures
        backup.apps = apps.subtracting(failures.flatMap(\.apps))
        backup.missing = failures.flatMap(\.parts)
        backup.leftOut = failures.allSatisfy { $0.leftOut != nil } ? Set(failures.compactMap(\.leftOut)) : []
        backup.isComplete = failures.isEmpty && backup.scope == nil
        backup.edition += 1
        try await session.repository.save(manifest, of: backup)
    }
}

extension BackupContext {
    func newBackupID() -> String { randomText(bytes: 5) }

    /// A backup that starts now, of one app or with nil of the cluster.
    func newBackup(id: String, of scope: String?, series: Int64, after catalog: BackupCatalog) -> BackupCatalog.Backup {
        var backup = BackupCatalog.Backup(
            id: id,
            time: clock.unixSeconds,
            series: series,
            isComplete: false,
            apps: []
        )
        backup.sequence = catalog.nextSequence
        backup.author = ownKey
        backup.mark = history?.advance(beginningRun: true)
        backup.address = cluster.store.addresses(of: own).flatMap { ($0.public + $0.local).first }
        backup.scope = scope
        return backup
    }

    /// The plan of one app, or with nil of each app. That includes removed apps that still have volumes.
    fileprivate func plans(of scope: String?) -> [(app: String, desired: DesiredApp?, plan: BackupPlan)] {
        let cache = reconciler.cache
        let volumes = cache.volumeCatalog()
        let apps = cache.current.apps.mapValues(\.unprepared)
        let hostPaths = scope == nil ? cluster.store.backupPreferences.hostPaths : []
        let names = Set(apps.keys).union(volumes.volumes.filter(volumes.exists).map(\.app))
        return names.filter { scope == nil || $0 == scope }.sorted().map {
            ($0, apps[$0], BackupPlan(of: apps[$0], volumes: cache.volumeCatalog(of: $0), hostPaths: hostPaths))
        }
    }

    var notCovered: [String] { plans(of: nil).flatMap(\.plan.notCovered).map { "not backed up: \($0)" } }
}
