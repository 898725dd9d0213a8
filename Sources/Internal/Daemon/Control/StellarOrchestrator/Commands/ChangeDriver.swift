import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Carries out a committed change that has no batches. It does nothing for a change that a ``RolloutDriver`` carries out.
struct ChangeDriver: Sendable {
    let change: CommittedChange
    let context: OrchestratorContext
    let progress: CommandProgressHandler

    private var app: String { change.command.app }
    private var requester: Requester { change.request.requester }

    /// Sends the change to its nodes, and returns once they have taken their steps.
    ///
    /// This belongs to the command's turn. The local agent then takes no step without reporting it, and the next command
    /// finds a failure already recorded.
    ///
    /// - Returns: the replicas whose nodes could not be reached.
    func send() async throws -> Set<ContainerID> {
        guard !change.hasBatches else { return [] }
        guard !change.isDelete, let desired = change.after else { return try await remove() }
        let servers: [ContainerID] = change.replicas.filter { desired.app.service(named: $0.service)?.job == nil }
        let report: ProgressHandler = RolloutMonitor.deferringReadiness(of: Set(servers), progress)
        let unreachable: Set<ContainerID>
        do { unreachable = try await start(report) } catch { try await fail(with: error) }
        try await restartFinished(in: desired, report)
        return unreachable
    }

    /// Waits until the change has reached its ``CommittedChange/goal``. An unproven release is judged even if the calling task
    /// is cancelled, because its failure must be stored.
    func waitForReplicas() async throws {
        guard !change.hasBatches, !change.isDelete else { return }
        guard change.isUnproven else { return try await reachGoal() }
        try await context.jobs.perform { try await reachGoal() }
    }

    private func reachGoal() async throws {
        let goal: RolloutMonitor.Goal = change.goal
        var monitor: RolloutMonitor = RolloutMonitor(context: context, progress: progress)
        do {
            let failure: SlotFailure? = try await monitor.wait(
                for: change.awaitedReplicas,
                areWatched: change.request.watchesStartup,
                of: app,
                until: goal,
                after: change.write
            )
            if let failure, let error = SlotFailure.error([failure], withLog: true) { throw AppError(of: error) }
        } catch {
            try await fail(with: error)
        }
        if goal == .serving { context.writer.logSuccess(of: app) }
    }

    /// Throws the command's error. If the release is unproven, the deploy has stopped, and that is stored first.
    private func fail(with cause: any Error) async throws -> Never {
        guard change.isUnproven, !Task.isCancelled else { throw cause }
        var error: AppError = AppError(of: cause)
        let cache: AppCache = context.cache.current
        // The other lines are the replica's output, which not every role may read.
        let reason: String = String(error.message.prefix { $0 != "\n" })
        guard error.outcome == nil, let version = cache.versions[app], version.command == change.write,
            let desired = cache.apps[app], let stopped = DeployEnding.stop(withoutBatches: desired, because: reason)
        else { throw error }
        try await context.writer.writeStatus(stopped, after: version, isWatched: true)
        error.outcome = .stopped
        throw error
    }

    private func start(_ report: @escaping ProgressHandler) async throws -> Set<ContainerID> {
        let outcome: AppOutcome = try await apply(on: change.plan.nodes, report)
        guard let error = SlotFailure.error(outcome.failures, withLog: true) else { return outcome.unreachable }
        for step in change.plan.steps
        where step.action == .remove && outcome.failures.contains(where: { $0.id == step.slot.id }) {
            let warning: String =
                "\(step.slot.id) may still run on \(step.node). The change is saved, and Stellar will keep trying to remove it"
            progress(.warning(warning))
        }
        let hasRun: Bool =
            outcome.failures.count < change.plan.steps.count { $0.action == .create }
            || outcome.failures.contains(where: \.hasRun)
        // In a cancelled task, the failures are caused by the daemon shutting down, and the next start retries the replicas.
        if change.before == nil, !hasRun, !Task.isCancelled { try await deleteNewApp() }
        throw error
    }

    /// Deletes a new app again, because none of its replicas has started.
    private func deleteNewApp() async throws {
        guard let version = context.cache.current.versions[app], version.command == change.write,
            let tombstone = try await context.writer.write(nil, for: .delete(app), by: requester, after: version)
        else { return }
        let nodes: Set<String> = Set(change.plan.nodes)
        _ = await context.dispatcher.apply(tombstone, change.plan, on: nodes, .noticed, by: requester) { _ in }
    }

    /// Starts the unchanged replicas of the named services again if they have exited. For a whole app, the agents do that.
    private func restartFinished(in desired: DesiredApp, _ report: @escaping ProgressHandler) async throws {
        let services: Set<String> = change.command.extent.services ?? []
        let finished: [AppPlan.Step] = change.plan.steps.filter {
            $0.action == .keep && services.contains($0.slot.id.service) && $0.slot.service.job == nil
                && context.store.status(of: $0.slot.id, on: $0.node)?.isOver == true
        }
        guard !finished.isEmpty else { return }
        let ids: [ContainerID] = finished.map(\.slot.id)
        let outcome: AppOutcome = await context.dispatcher.restart(ids, on: desired.assignment, report)
        if let error = SlotFailure.error(outcome.failures, withLog: true) { throw error }
    }

    /// Has every reachable node remove the containers of a deleted app, service or replica.
    private func remove() async throws -> Set<ContainerID> {
        let nodes: [String] = change.plan.steps.filter { $0.action == .remove }.map(\.node)
        let formerNodes: [String] = change.before?.moves.values.map(\.from) ?? []
        let outcome: AppOutcome = try await apply(on: nodes + formerNodes) { [progress] in progress(.replica($0)) }
        if let error = SlotFailure.error(outcome.failures, withLog: false) {
            throw AppError(error.code, "\(error.message); Stellar will keep trying to remove it")
        }
        return outcome.unreachable
    }

    private func apply(on nodes: [String], _ report: @escaping ProgressHandler) async throws -> AppOutcome {
        // The plan has no step for a stopped container, but the next command must not find one that this one discards.
        let kept: [ContainerID: StoppedContainer] = change.after?.stoppedContainers ?? [:]
        let discarded = (change.before?.stoppedContainers ?? [:]).filter { kept[$0.key] == nil }
        let outcome: AppOutcome = await context.dispatcher.apply(
            change.records,
            change.plan,
            on: Set(nodes + discarded.values.map(\.node)),
            change.command.occasion,
            by: requester,
            report
        )
        try context.dispatcher.checkNotSuperseded(outcome, app: app)
        return outcome
    }
}
