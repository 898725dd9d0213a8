import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Makes the backup that a change needs, checks the change once more, and writes it.
struct ChangeCommitter {
    private let context: OrchestratorContext
    private let turn: CommandTurn
    private let progress: CommandProgressHandler
    /// The backup of an earlier attempt, and the hash of the release that it has saved. The id is nil if the deploy goes on
    /// without it.
    private var backup: (id: String?, release: String?)?

    init(context: OrchestratorContext, turn: CommandTurn, progress: @escaping CommandProgressHandler) {
        self.context = context
        self.turn = turn
        self.progress = progress
    }

    /// Commits a change, and plans it again whenever the app has changed meanwhile.
    ///
    /// - Returns: nil for a delete that has nothing to write, because it has cancelled the app's first deploy on this node.
    mutating func commit(_ prepared: PreparedChange) async throws -> CommittedChange? {
        let preparer: ChangePreparer = ChangePreparer(context: context, mode: .realRun(turn, progress))
        var change: PreparedChange = prepared
        for attempt in 0..<AppWriter.maximumAttempts {
            if attempt > 0 { change = try await preparer.plan(change.request, digests: change.digests) }
            // A first deploy on another node is cancelled by the app's tombstone.
            if change.plan == nil, turn.admission.hasCancelledOthers { return nil }
            let desired: DesiredApp? = try await finalState(of: change)
            guard let committed = try await write(desired, for: change) else { continue }
            try await announce(committed)
            return committed
        }
        throw AppError.tooManyConflicts(prepared.snapshot.name)
    }

    /// Takes the last slow steps, and returns the state to write with their results.
    private mutating func finalState(of change: PreparedChange) async throws -> DesiredApp? {
        let (command, previous): (AppCommand, DesiredApp?) = (change.request.command, change.snapshot.desired)
        guard command.isScheduled, var desired = change.first else { return change.first }
        if let wanted = change.plan?.backup {
            // This comes after the checks and pulls, so that the backup lacks as few writes as possible.
            if desired.rollout?.backup == nil, backup == nil || backup?.release != previous?.release.hash {
                let id: String? = try await make(wanted, for: change)
                backup = (id, previous?.release.hash)
            }
            if let previous { desired.deployBackup = previous.backupOfUnfinishedDeploy ?? backup?.id }
        }
        if let previous, command.scope != .override { await noteWhatWorks(in: previous, for: &desired) }
        // A command that builds on the current version must not displace a deploy that the witnesses know.
        if command.scope == .version, !command.isWholeDeploy {
            _ = await context.witnesses.confirmUpToDate(command.app)
        }
        let peers: [String] = await context.nodes().filter { !$0.isSelf && $0.isAvailable }.map(\.id)
        try turn.checkNotSuperseded(peers: peers)
        return desired
    }

    /// Makes the backup before anything is saved, so that a failure leaves no trace.
    ///
    /// - Returns: its id; nil if the deploy goes on without it.
    private func make(_ backup: DeployBackup, for change: PreparedChange) async throws -> String? {
        let (name, running): (String, DesiredApp?) = (change.snapshot.name, change.snapshot.desired)
        return try await turn.unlessSuperseded { [context, progress] () async throws -> String? in
            do {
                return try await context.make(
                    backup,
                    of: name,
                    running: running,
                    for: change.request.requester,
                    progress
                )
            } catch let error as AppError {
                guard let reason = backup.ending(of: name, after: error.message, progress) else { return nil }
                throw AppError(error.code, reason)
            }
        }
    }

    /// Records in a new rollout what worked before it, and so must keep working.
    private func noteWhatWorks(in previous: DesiredApp, for desired: inout DesiredApp) async {
        guard var rollout = desired.rollout else { return }
        if var update = rollout.update {
            update.longRunning = previous.longRunningServices(
                in: desired.app,
                status: context.store.status(of:on:),
                now: context.clock.unixSeconds
            )
            rollout.phase = .updating(update)
        }
        rollout.failingRoutes = await EndpointCheck(context: context).failingRoutes(of: previous, before: desired)
        desired.rollout = rollout
    }

    /// Writes the state even if it equals the current one, so that it overrides any different one on an unreachable node.
    ///
    /// - Returns: nil if the app has changed since the plan was made.
    private func write(_ desired: DesiredApp?, for change: PreparedChange) async throws -> CommittedChange? {
        let (request, previous): (ChangeRequest, DesiredApp?) = (change.request, change.snapshot.desired)
        let latest: ChangePlanner = ChangePlanner(request, context)
        guard latest.snapshot.version == change.snapshot.version else { return nil }
        if let plan = change.plan { try latest.recheck(plan) }
        let reminder: BackupReminder? = desired.map {
            BackupReminder(for: request, from: previous, to: $0, in: context.store)
        }
        let records: AppRecords? = try await context.writer.write(
            desired,
            for: request.command,
            by: request.requester,
            from: reminder?.provenance,
            after: change.snapshot.version
        )
        guard let records else { return nil }
        reminder?.report(to: progress)
        return CommittedChange(request, from: previous, to: desired, records: records)
    }

    private func announce(_ change: CommittedChange) async throws {
        let notices: ChangeNotices = ChangeNotices(context: context)
        // A scheduled command has announced its ports before its backup.
        if !change.command.isScheduled { await notices.ports(from: change.before, to: change.after).forEach(progress) }
        guard !change.isDelete else { return }
        guard let desired = change.after else { throw AppError.notFound(change.command.app) }
        await notices.warnings(after: change.command, from: change.before, to: desired).forEach(progress)
    }
}
