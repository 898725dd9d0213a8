import StellarAgent
import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// A part of a backup that has its own time limit.
enum BackupJob: Sendable {
    /// Has the app as the manifest has it, or nil if it was removed.
    case app(String, DesiredApp?, BackupPlan)
    /// The pushed images of one app, or with nil all of them.
    case images(of: String?, ClusterState)
    case hostPath(NodePath)

    /// The data that a job saved, and the data that it could not save.
    struct Result: Sendable {
        var volumes: [SavedVolume] = []
        var dumps: [SavedDump] = []
        var spareDumps: [SavedDump] = []
        var images: [SavedImages] = []
        var hostPaths: [SavedHostPath] = []
        var skippedHostPaths: [NodePath] = []
        var failures: [BackupFailure] = []
        /// Whether the app failed because it was deployed during the backup.
        var isOutdated = false
    }

    /// The failure of the whole job.
    func failure(_ reason: String) -> BackupFailure {
        switch self {
        case .app(let app, _, let plan):
            var parts: [String] =
                plan.volumeGroups.joined().map { "volume \($0)" } + plan.dumps.map { "dump \($0.replica)" }
            parts += plan.hostMounts.map { "host path \($0.mount.path.withoutRemedies) of \(app)" }
            return BackupFailure(
                apps: [app],
                parts: parts.nonEmpty ?? ["app \(app)"],
                reason: "cannot back up \(app): \(reason)"
            )
        case .images(_, let state):
            let needed = state.neededImages
            return BackupFailure(
                apps: needed.pushed.flatMap(needed.users),
                parts: ["pushed images"],
                reason: "cannot back up the pushed images: \(reason)"
            )
        case .hostPath(let path):
            let advice = "to leave it out, run: \(Remedy("backups", "setup", "--remove-host-path", path))"
            return BackupFailure(
                apps: [],
                parts: ["host path \(path)"],
                reason: "cannot back up \(path): \(reason); \(advice)"
            )
        }
    }
}

/// Runs one ``BackupJob``. A part that fails does not stop the others.
struct BackupWorker {
    private let session: BackupSession
    private let backup: String
    private let limit: Duration
    private let start: ContinuousClock.Instant
    private var result = BackupJob.Result()

    private var context: BackupContext { session.context }

    init(for backup: String, limit: Duration, in session: BackupSession) {
        self.session = session
        self.backup = backup
        self.limit = limit
        start = session.context.clock.now
    }

    mutating func run(_ job: BackupJob) async -> BackupJob.Result {
        do {
            switch job {
            case .app(let app, let desired, let plan):
                if let reason = plan.obstacle { throw StellarError(.failedPrecondition, reason) }
                if let desired {
                    result = await session.saveHostMounts(of: desired.app, in: plan, backup: backup) { [self] in
                        try await perform($0, on: $1)
                    }
                }
                let saved: Set<VolumeID> = Set(result.volumes.map(\.status.volume))
                for group in plan.volumeGroups { await save(group.filter { !saved.contains($0) }, of: plan) }
                await saveDumps(of: plan, in: desired)
                if !plan.volumeGroups.isEmpty || !plan.dumps.isEmpty || !plan.hostMounts.isEmpty {
                    checkUnchanged(app, since: desired)
                }
            case .images(let app, let state):
                let outcome = try await limited { [backup] in await $0.saveImages(of: state, only: app, backup: backup)
                }
                result.images = outcome.saved
                result.failures = outcome.failures
            case .hostPath(let path):
                result.hostPaths = [try await perform(SaveHostPath(backup: backup, source: path), on: path.node)]
            }
        } catch {
            result.failures.append(job.failure(StellarError(of: error).message))
        }
        return result
    }

    private func limited<Value: Sendable>(
        _ body: @escaping @Sendable (BackupSession) async throws -> Value
    ) async throws -> Value {
        let late = StellarError(
            .deadlineExceeded,
            "the time limit of \(GoDuration.format(limit)) ran out; raise it with: \(Remedy("backups", "setup", "--time-limit", "DURATION"))"
        )
        let remaining = limit - (context.clock.now - start)
        try Task.checkCancellation()
        guard remaining > .zero else { throw late }
        return try await context.clock.withTimeout(remaining, throwing: late) { [session] in try await body(session) }
    }

    private func perform<Work: BackupTask>(_ task: Work, on node: String) async throws -> Work.Output {
        try await limited { try await $0.perform(task, on: node) }
    }

    private mutating func save(_ volumes: [VolumeID], of plan: BackupPlan, mayRetry: Bool = true) async {
        let cache = context.reconciler.cache
        func home(_ volume: VolumeID) -> String? { cache.volumeCatalog(of: volume.app).primary(of: volume)?.node }
        for (node, group) in Dictionary(grouping: volumes, by: home).sorted(by: { $0.value[0] < $1.value[0] }) {
            do {
                guard let node else {
                    throw StellarError(
                        .failedPrecondition,
                        "it has no single primary (see: \(Remedy("volumes", "list", group[0].app)))"
                    )
                }
                result.volumes += try await perform(
                    SaveVolumes(backup: backup, volumes: group, excluded: plan.excluded),
                    on: node
                )
            } catch {
                let cause = StellarError(of: error)
                // The node may know of a move before this one does.
                if let node, node != context.own { try? await context.cluster.store.compare(with: node) }
                if mayRetry, cause.code == .aborted || group.contains(where: { home($0) != node }) {
                    await save(group, of: plan, mayRetry: false)
                } else {
                    await salvage(group, of: plan, after: cause)
                }
            }
        }
    }

    /// Saves the volumes of a failed group one by one. They are then from different instants, so the app still fails.
    private mutating func salvage(_ group: [VolumeID], of plan: BackupPlan, after error: StellarError) async {
        let names = "volume " + group.map(\.description).joined(separator: " and ")
        var lacking = group.map { "volume \($0)" }
        if group.count > 1, !error.isOutage {
            let count = result.failures.count
            for volume in group { await save([volume], of: plan, mayRetry: false) }
            guard result.failures.count == count else { return }
            lacking = ["one consistent state of \(names)"]
        }
        fail(names, of: group[0].app, lacking: lacking, because: error.message)
    }

    private mutating func saveDumps(of plan: BackupPlan, in desired: DesiredApp?) async {
        for (replica, node, replaces) in plan.dumps {
            do {
                var dump = try await perform(SaveDump(backup: backup, replica: replica), on: node)
                dump.replaces = replaces ?? []
                dump.commands.replaces = replaces?.map(\.name)
                guard replaces == nil, desired?.app.mayDuplicate(dumpOf: replica.service, in: result.volumes) == true
                else {
                    result.dumps.append(dump)
                    continue
                }
                result.spareDumps.append(dump)
                session.warn(
                    "a restore will use the files of \(replica.app) and not the dump of \(replica). To use the dump, list the "
                        + "volumes that it replaces in backup.replaces, or set that to [] if it replaces none"
                )
            } catch {
                let lacking = ["dump \(replica)"] + (replaces ?? []).map { "volume \($0)" }
                fail("\(replica)", of: replica.app, lacking: lacking, because: StellarError(of: error).message)
            }
        }
    }

    /// Fails an app whose saved data may have been migrated for a newer version than the manifest has.
    private mutating func checkUnchanged(_ app: String, since initial: DesiredApp?) {
        guard let current = context.reconciler.cache.current.apps[app]?.unprepared,
            current.restore != nil || initial?.hasSameVersion(as: current) != true
        else { return }
        result.isOutdated = true
        fail(app, of: app, lacking: ["the current settings of \(app)"], because: "it was deployed during the backup")
    }

    private mutating func fail(_ part: String, of app: String, lacking: [String], because reason: String) {
        result.failures.append(BackupFailure(apps: [app], parts: lacking, reason: "cannot back up \(part): \(reason)"))
    }
}

extension DesiredApp {
    /// Ignores replica counts and placement.
    fileprivate func hasSameVersion(as other: DesiredApp) -> Bool {
        var scaled = pinned
        for service in other.app.services { scaled.setReplicas(of: service.name, to: service.replicas) }
        return scaled == other.pinned && hasPendingSteps == other.hasPendingSteps
    }
}
