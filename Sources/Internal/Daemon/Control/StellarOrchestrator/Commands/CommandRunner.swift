import StellarCore
package import StellarPlanning
package import StellarState

/// Runs the commands that users give to this node.
///
///     admit ─▶ prepare ─▶ commit ─▶ follow
///
/// A command that is interrupted before its commit has changed nothing. After that, it survives a crash: nodes that were not
/// reached get it from the store.
package struct CommandRunner: Sendable {
    let context: OrchestratorContext
    let pending: PendingCommands
    private let gate: CommandGate
    private let rollouts: RolloutController

    init(context: OrchestratorContext, pending: PendingCommands, rollouts: RolloutController) {
        self.context = context
        self.pending = pending
        self.rollouts = rollouts
        gate = CommandGate(context: context, queue: pending.queue)
    }

    /// Runs a command, and waits for any rollout that it starts and until its replicas are ready. The command and the rollout
    /// continue even if the calling task is cancelled.
    ///
    /// If an image cannot be pulled, nothing changes. If a replica fails to start, the others go on and the agent retries it. A
    /// new app is deleted again if none of its replicas started.
    ///
    /// - Returns: the app's latest command afterwards; nil for a delete that only cancelled a pending deploy.
    /// - Throws: ``AppError``, also if the rollout was rolled back, stopped or superseded.
    @discardableResult
    package func run(
        _ request: ChangeRequest,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> AppVersion.Write? {
        try await gate.admit(request, progress) { admission in
            let change: CommittedChange? = try await pending.takeTurn(admission) { turn in
                let prepared: PreparedChange = try await prepare(request, for: .realRun(turn, progress))
                return try await commit(prepared, in: turn, progress)
            }
            // The turn has ended, so that another command can correct or delete an app that never becomes ready.
            if let change { try await follow(change, admission, progress) }
            return change?.write
        }
    }

    @discardableResult
    package func run(
        _ command: AppCommand,
        by requester: Requester,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> AppVersion.Write? {
        try await run(ChangeRequest(command, by: requester), progress)
    }

    /// Plans a command, without changing anything.
    ///
    /// - Parameter emptySecrets: the names of the request's secrets whose values are empty.
    package func dryRun(
        _ request: ChangeRequest,
        emptySecrets: Set<String> = [],
        isBeforeImport: Bool = false
    ) async throws -> ChangePlan {
        await context.witnesses.catchUp(request.command.app)
        let mode: ChangePreparer.Mode = .dryRun(emptySecrets: emptySecrets, isBeforeImport: isBeforeImport)
        let prepared: PreparedChange = try await prepare(request, for: mode)
        guard let plan = prepared.plan else { throw AppError.notFound(request.command.app) }
        return await ChangeNotices(context: context).adding(to: plan, of: prepared.request)
    }

    /// The app's state, after fetching its latest records from its witnesses.
    package func latest(_ app: String) async -> DesiredApp? {
        await context.witnesses.catchUp(app)
        return context.cache.current.apps[app]
    }

    private func prepare(_ request: ChangeRequest, for mode: ChangePreparer.Mode) async throws -> PreparedChange {
        try await ChangePreparer(context: context, mode: mode).prepare(request)
    }

    /// Writes a change. If it has no batches, this also sends it to its nodes, so that the next command finds any failure recorded.
    private func commit(
        _ prepared: PreparedChange,
        in turn: CommandTurn,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> CommittedChange? {
        var committer: ChangeCommitter = ChangeCommitter(context: context, turn: turn, progress: progress)
        guard var change = try await committer.commit(prepared) else { return nil }
        change.unreachable = try await ChangeDriver(change: change, context: context, progress: progress).send()
        return change
    }

    /// Returns once a change works, or throws the way in which it has ended.
    private func follow(
        _ change: CommittedChange,
        _ admission: Admission,
        _ progress: @escaping CommandProgressHandler
    ) async throws {
        try await rollouts.drive(change, progress)
        // An override may wait for a rollout that is not its own, so the controller must now be free to drive that one.
        pending.queue.remove(admission.ticket)
        try await ChangeDriver(change: change, context: context, progress: progress).waitForReplicas()
        try await RestrictionCheck(context: context).run(after: change.command, earlier: admission.restrictedAt)
    }
}
