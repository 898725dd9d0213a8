import StellarAPI
import StellarAgent
import StellarCore
import StellarPeers
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Makes one backup: its parts first, and the manifest last. A part that fails does not stop the others.
struct BackupRun {
    private let session: BackupSession
    private var backup: BackupCatalog.Backup
    private var manifest: BackupManifest
    private(set) var failures: [BackupFailure] = []
    /// Whether an app failed because it was deployed during the backup.
    private(set) var isOutdated = false
    /// The apps as the manifest has them.
    private let initialApps: [String: DesiredApp]

    private var context: BackupContext { session.context }

    init(in session: BackupSession, series: Int64, sequence: Int64, time: Int64) async throws {
        self.session = session
        initialApps = session.context.reconciler.cache.current.apps
        let id = session.context.randomText(bytes: 5)
        backup = BackupCatalog.Backup(id: id, time: time, series: series, isComplete: false, apps: [])
        backup.sequence = sequence
        backup.author = session.context.ownKey
        manifest = BackupManifest(state: try await ClusterState(of: session.context))
    }

    mutating func run() async throws -> BackupCatalog.Backup {
        let plans = context.plans
        (manifest.images, failures) = await session.saveImages(of: manifest.state, backup: backup.id)
        for (app, plan) in plans {
            if let reason = plan.obstacle { try fail(app, of: app, StellarError(.failedPrecondition, reason)) }
            for group in plan.volumeGroups { try await save(group) }
            for (replica, node) in plan.dumps {
                do {
                    manifest.dumps.append(
                        try await session.perform(SaveDump(backup: backup.id, replica: replica), on: node)
                    )
                } catch {
                    try fail("\(replica)", of: app, error)
                }
            }
            if !plan.volumeGroups.isEmpty || !plan.dumps.isEmpty { try checkUnchanged(app) }
        }
        // restic does not upload data again that the repository seems to have.
        if let damage = context.cluster.store.backupOutcome(.damage) {
            failures += damage.errors.map { BackupFailure(apps: [], reason: $0) }
        }
        var parts = manifest.volumes.map { ($0.snapshot, $0.size) }
        parts += manifest.dumps.map { ($0.snapshot, $0.size) }
        parts += manifest.images.map { ($0.snapshot, $0.size) }
        backup.parts = Set(parts.map { BackupCatalog.shortID(of: $0.0) })
        backup.size = parts.reduce(0) { $0 &+ $1.1 }
        backup.apps = Set(plans.map(\.app)).subtracting(failures.flatMap(\.apps))
        backup.isComplete = failures.isEmpty
        session.step("Backing up the cluster state")
        try await session.repository.save(manifest, of: backup)
        for text in plans.flatMap(\.plan.warnings) { session.warn(text) }
        return backup
    }

    private mutating func save(_ volumes: [VolumeID], mayRetry: Bool = true) async throws {
        let cache = context.reconciler.cache
        func home(_ volume: VolumeID) -> String? { cache.volumeCatalog(of: volume.app).primary(of: volume)?.node }
        for (node, group) in Dictionary(grouping: volumes, by: home) {
            do {
                guard let node else {
                    throw StellarError(.failedPrecondition, "it has no single primary (see: sctl volumes list)")
                }
                manifest.volumes += try await session.perform(SaveVolumes(backup: backup.id, volumes: group), on: node)
            } catch {
                // The node may know of a move before this one does.
                if let node, node != context.own { try? await context.cluster.store.compare(with: node) }
                if mayRetry, StellarError(of: error).code == .aborted || group.contains(where: { home($0) != node }) {
                    try await save(group, mayRetry: false)
                } else {
                    try fail("volume " + group.map(\.description).joined(separator: " and "), of: group[0].app, error)
                }
            }
        }
    }

    /// Fails an app whose saved data may have been migrated for a newer version than the manifest has.
    private mutating func checkUnchanged(_ app: String) throws {
        guard let current = context.reconciler.cache.current.apps[app],
            initialApps[app]?.hasSameVersion(as: current) != true
        else { return }
        isOutdated = true
        try fail(app, of: app, StellarError(.aborted, "it was deployed during the backup"))
    }

    private mutating func fail(_ part: String, of app: String, _ error: any Error) throws {
        try Task.checkCancellation()
        failures.append(
            BackupFailure(apps: [app], reason: "cannot back up \(part): \(StellarError(of: error).message)")
        )
    }
}

extension DesiredApp {
    /// Whether the rollout has jobs or `pre_start` steps, such as migrations, that have not run yet.
    var hasPendingSteps: Bool { rollout?.stages.values.contains(where: { !$0.steps.isEmpty }) ?? false }

    /// Ignores replica counts and placement.
    fileprivate func hasSameVersion(as other: DesiredApp) -> Bool {
        var scaled = pinned
        for service in other.app.services { scaled.setReplicas(of: service.name, to: service.replicas) }
        return scaled == other.pinned && hasPendingSteps == other.hasPendingSteps
    }
}

extension BackupContext {
    /// The plan of each app, including removed apps that still have volumes.
    fileprivate var plans: [(app: String, plan: BackupPlan)] {
        let (cache, volumes) = (reconciler.cache, reconciler.cache.volumeCatalog())
        let apps = cache.current.apps
        return Set(apps.keys).union(volumes.volumes.filter(volumes.exists).map(\.app)).sorted().map {
            ($0, BackupPlan(of: apps[$0], volumes: cache.volumeCatalog(of: $0)))
        }
    }

    var notCovered: [String] { plans.flatMap(\.plan.warnings) }
}

extension BackupPlan {
    fileprivate var warnings: [String] { notCovered.map { "not backed up: \($0)" } }
}
