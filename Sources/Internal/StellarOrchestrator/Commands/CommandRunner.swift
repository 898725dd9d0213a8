import Logging
package import StellarCore
package import StellarState
import StellarStore
import StellarSystem

/// Runs the commands that users give to this node.
///
/// A command fetches the app's latest records, resolves its images, has the scheduler place it, writes a revision, and
/// dispatches that to the nodes involved. Once the revision is written, the command survives a crash: nodes that were not
/// reached get it from the store.
package struct CommandRunner: Sendable {
    /// What a command without batches must wait for, and whether its release has yet to work.
    private typealias Started = (replicas: [ContainerID], goal: RolloutMonitor.Goal, isUnproven: Bool)

    let context: OrchestratorContext
    private let rollouts: RolloutController
    let pending: PendingCommands

    init(context: OrchestratorContext, rollouts: RolloutController) {
        self.context = context
        self.rollouts = rollouts
        pending = PendingCommands(context: context)
    }

    private var cache: AppCache { context.cache.current }
    private var checks: CommandChecks { CommandChecks(context: context) }
    private var images: ImageResolver { ImageResolver(context: context) }

    /// Runs a command, and waits for any rollout that it starts and until its replicas are ready. The command and the rollout
    /// continue even if the calling task is cancelled.
    ///
    /// If an image cannot be pulled, nothing changes. If a replica fails to start, the others go on and the agent retries it. A
    /// new app is deleted again if none of its replicas started.
    ///
    /// - Returns: the app's latest command afterwards; nil for a delete that only cancelled a pending deploy.
    /// - Throws: ``AppError``, also if the rollout was rolled back, stopped or superseded.
    @discardableResult
    package func run(_ request: ChangeRequest, _ progress: @escaping ProgressHandler) async throws -> AppVersion.Write?
    {
        let command = request.command
        // An unauthorized user must not cancel a pending deploy. This is checked again below, with the app's latest records.
        try checks.checkAccess(for: request)
        let ticket = pending.queue.add(request)
        defer { pending.queue.remove(ticket) }
        let hasCancelled = try await cancelSupersededCommands(by: request, ticket: ticket, progress)
        return try await context.witnesses.publishing(command.app) {
            var started: Started?
            let restrictedAt: Int64? = cache.apps[command.app]?.accessRestrictedAt
            let updates = ImageUpdateCheck(context: context)
            let write = try await updates.reportingWarnings(about: command, pulls: request.pulls, to: progress) {
                try await rollouts.watching(command, progress) {
                    let result: (write: AppVersion.Write?, started: Started?) = try await context.withApp(command.app) {
                        defer { pending.queue.remove(ticket) }
                        try pending.queue.checkNotCancelled(ticket)
                        try await checks.check(request, at: .run)
                        if let spec = command.spec(given: nil) {
                            try await AppFiles(app: spec.name, store: context.store)
                                .save(for: spec, uploads: request.files, clock: context.clock)
                        }
                        var request = request
                        request.command = try await SecretCommands(context: context).prepare(
                            command,
                            input: request.secrets
                        )
                        switch command {
                        case .delete where hasCancelled && cache.apps[command.app] == nil: return (nil, nil)
                        case .delete: return (try await delete(request, progress), nil)
                        default: return try await execute(request, ticket: ticket, progress)
                        }
                    }
                    started = result.started
                    return result.write
                }
            }
            // Wait without the per-app lock, so that another command can correct or delete an app that never becomes ready.
            if let started, let write { try await wait(for: started, of: request, after: write, progress) }
            try await RestrictionCheck(context: context).run(after: command, earlier: restrictedAt)
            return write
        }
    }

    private func wait(
        for started: Started,
        of request: ChangeRequest,
        after write: AppVersion.Write,
        _ progress: @escaping ProgressHandler
    ) async throws {
        let command: AppCommand = request.command
        try await recordingFailure(of: command, write, isUnproven: started.isUnproven) {
            var monitor = RolloutMonitor(context: context, progress: progress)
            let failure = try await monitor.wait(
                for: started.replicas,
                areWatched: request.watchesStartup,
                of: command.app,
                until: started.goal,
                after: write
            )
            if let failure, let error = SlotFailure.error([failure], withLog: true) { throw AppError(of: error) }
        }
        if started.goal == .serving { context.writer.logSuccess(of: command.app) }
    }

    @discardableResult
    package func run(
        _ command: AppCommand,
        by requester: Requester,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppVersion.Write? {
        try await run(ChangeRequest(command, by: requester), progress)
    }

    /// Runs a step of a command that has no rollout. If the step fails and the release is unproven, the deploy has stopped.
    private func recordingFailure(
        of command: AppCommand,
        _ write: AppVersion.Write,
        isUnproven: Bool,
        _ step: () async throws -> Void
    ) async throws {
        do { try await step() } catch  where isUnproven && !Task.isCancelled {
            var error = AppError(of: error)
            guard error.outcome == nil, let version = cache.versions[command.app], version.command == write,
                var desired = cache.apps[command.app], let first = desired.assignment.entries.first?.slot
            else { throw error }
            // The other lines are the replica's output, which not every role may read.
            let failure = DeployFailure(
                .stopped,
                of: first.run(0),
                because: String(error.message.prefix { $0 != "\n" })
            )
            desired.release.stop = Release.Stop(failure: failure, unchanged: [], mayHaveMigrated: false)
            desired.lastFailure = failure
            try await context.writer.writeStatus(desired, after: version, isWatched: true)
            error.outcome = .stopped
            throw error
        }
    }

    /// Plans a command, without changing anything.
    ///
    /// - Parameter emptySecrets: the names of the request's secrets whose values are empty.
    package func dryRun(
        _ request: ChangeRequest,
        emptySecrets: Set<String> = [],
        isBeforeImport: Bool = false
    ) async throws -> ChangePlan {
        var request = request
        let current = await latest(request.command.app)
        try await checks.check(request, at: isBeforeImport ? .beforeImport : .dryRun)
        let command = try SecretCommands(context: context)
            .preview(request.command, uploading: request.secrets.values, empty: emptySecrets)
        request.command = command
        if let spec = command.spec(given: nil) {
            try AppFiles(app: spec.name, store: context.store).contents(of: spec, uploads: request.files)
        }
        let digests = try await images.digests(for: command, given: current, pulls: request.pulls, isDryRun: true) {
            _ in
        }
        let placement = await context.scheduler.input(for: command.app, spec: command.spec(given: current))
        var plan = try checks.plan(request, from: current, digests: digests, placement)
        try await checks.checkNodesCanPrepare(plan)
        if let next = plan.after {
            try await context.scheduler.checkPorts(of: next, since: current, isBeforeImport: isBeforeImport)
        }
        plan.ports = await context.portChanges(from: current, to: plan.after)
        plan.warnings =
            await ImageUpdateCheck(context: context).warnings(about: command, pulls: request.pulls, isDryRun: true)
            + plan.warnings + command.protectionsLost(from: current, to: plan.after)
        if let next = plan.after, command.isDeployOrUpdate {
            plan.warnings += next.groupChanges(since: current, among: await context.nodes())
            plan.firewalledPorts = await context.firewalledPorts(of: next, since: current)
        }
        return plan
    }

    /// The app's state, after fetching its latest records from its witnesses.
    package func latest(_ app: String) async -> DesiredApp? {
        await context.witnesses.catchUp(app)
        return cache.apps[app]
    }

    /// The spec that `requester` deploys in place of `app`; see `Requester.confining(_:replacing:)`.
    package func confining(_ app: App, for requester: Requester) async -> App {
        guard !requester.apps.isEmpty else { return app }
        return requester.confining(app, replacing: await latest(app.name))
    }

    /// Cancels the earlier commands whose result a new one would discard, so that it need not wait for their pulls or backups.
    /// Tells the user if it must wait for others.
    ///
    /// - Returns: whether a command was cancelled.
    private func cancelSupersededCommands(
        by request: ChangeRequest,
        ticket: CommandQueue.Ticket,
        _ progress: @escaping ProgressHandler
    ) async throws -> Bool {
        let (command, name) = (request.command, request.command.app)
        let current = cache.apps[name]
        let earlier = pending.queue.commands(before: ticket)
        let superseded = earlier.filter { $0.isSuperseded(by: request, given: current) }
        if !superseded.isEmpty, command.isDeploy, let spec = command.spec(given: current) {
            // An invalid deploy must not abort a valid one.
            do {
                try await checks.checkCanRun(spec)
                _ = try await images.digests(
                    for: command,
                    given: current,
                    pulls: request.pulls,
                    progress
                )
            } catch {
                throw AppError(of: error)
            }
        }
        let reason =
            command.isDeploy ? "superseded by a newer deploy of \(name)" : "app \(name) was deleted during this command"
        for entry in superseded { pending.queue.cancel(entry.ticket, because: reason) }
        if superseded.count < earlier.count {
            progress(SlotProgress(.note("Waiting for an earlier command (see: \(Remedy("why", name)))."), app: name))
        }
        return !superseded.isEmpty
    }

    // MARK: Commands that start replicas

    private func execute(
        _ request: ChangeRequest,
        ticket: CommandQueue.Ticket,
        _ progress: @escaping ProgressHandler
    ) async throws -> (write: AppVersion.Write?, started: Started?) {
        try await pending.publishing(request.command, ticket: ticket) {
            let (previous, desired, records) = try await scheduleAndCommit(request, progress)
            let overcommit = desired.rolledOut.overcommitWarnings(since: previous, among: Array(cache.apps.values)) {
                context.store.capacity(of: $0)
            }
            let groups =
                request.command.isDeploy ? desired.groupChanges(since: previous, among: await context.nodes()) : []
            // Only a command that chooses a version runs steps.
            let lags: [String] =
                if case .start = request.command {
                    context.store.primaries(of: desired.name).compactMap(desired.describeLag)
                } else { [] }
            let visitors: [String] =
                request.command.isDeployOrUpdate ? await visitorWarnings(about: desired, since: previous) : []
            let warnings: [String] =
                request.command.warnings(given: desired) + overcommit + groups + lags
                + request.command.protectionsLost(from: previous, to: desired)
            for warning in warnings + visitors {
                progress(SlotProgress(.warning(warning), app: records.app))
            }
            // Send the new revision to the nodes, unless the command started or changed a rollout. In that case the rollout
            // controller sends each batch.
            let hasSpec = request.command.spec(given: previous) != nil
            let write = records.version.command
            guard desired.rollout == nil || request.command.scope == .override else { return (write, nil) }
            let plan = AppPlan(from: previous, to: desired)
            // A deploy or restore answers for all of the app's replicas, and a scale or start only for the ones that it adds.
            let isWholeApp = hasSpec || request.command.endsRestore
            let ids = plan.steps.filter { isWholeApp ? $0.action != .remove : $0.action == .create }.map(\.slot.id)
                .filter { request.command.extent.includes($0.service) }
            let monitored = Set(ids.filter { desired.app.service(named: $0.service)?.job == nil })
            let report = RolloutMonitor.deferringReadiness(of: monitored, progress)
            let isUnproven =
                previous == nil && hasSpec
                || previous?.release.stop != nil && hasSpec && request.command.settlesConflicts
            var unreachable: Set<ContainerID> = []
            try await recordingFailure(of: request.command, write, isUnproven: isUnproven) {
                unreachable = try await dispatch(
                    records,
                    plan,
                    isNewApp: previous == nil,
                    for: request,
                    report
                )
            }
            try await restartFinished(of: request.command.extent.services ?? [], in: plan, of: desired, report)
            // A replica whose node is away starts later. That matters only if its service has no other.
            let reached = Set(ids.filter { !unreachable.contains($0) }.map(\.service))
            let replicas = ids.filter { !unreachable.contains($0) || !reached.contains($0.service) }
            let deploys = request.command.isDeploy || request.command.isRollback || request.command.endsRestore
            let addsReplicas = !hasSpec && !ids.isEmpty && desired.rollout == nil
            return (write, (replicas, deploys ? .serving : addsReplicas ? .routed : .ready, isUnproven))
        }
    }

    /// Says that a deploy starts to keep containers out of the app's private sites, and if a node is too old to do that.
    private func visitorWarnings(about desired: DesiredApp, since previous: DesiredApp?) async -> [String] {
        guard desired.startsCheckingContainers(since: previous) else { return [] }
        let use: String = "the private host names and allow lists of \(desired.name) should keep other containers out"
        let objection: String? = FeatureLevel.objection(to: use, needing: 2, among: await context.members())
        return [desired.containerWarning(since: previous), objection].compactMap(\.self)
    }

    /// Starts the unchanged replicas of some services again if they have exited. For a whole app, the agents do that.
    private func restartFinished(
        of services: Set<String>,
        in plan: AppPlan,
        of desired: DesiredApp,
        _ progress: @escaping ProgressHandler
    ) async throws {
        let finished = plan.steps.filter {
            $0.action == .keep && services.contains($0.slot.id.service) && $0.slot.service.job == nil
                && context.store.status(of: $0.slot.id, on: $0.node)?.isOver == true
        }
        guard !finished.isEmpty else { return }
        let outcome = await context.dispatcher.restart(finished.map(\.slot.id), on: desired.assignment, progress)
        if let error = SlotFailure.error(outcome.failures, withLog: true) { throw error }
    }

    private func scheduleAndCommit(
        _ request: ChangeRequest,
        _ progress: @escaping ProgressHandler
    ) async throws -> (previous: DesiredApp?, desired: DesiredApp, records: AppRecords) {
        let (command, name) = (request.command, request.command.app)
        if case .restore = command {
            // A restore has placed its replicas, and must be able to end even if an image cannot be pulled.
            let (previous, desired, records) = try await commitWithoutScheduling(request, progress)
            guard let desired else { throw AppError.notFound(name) }
            return (previous, desired, records)
        }
        let start = cache.versions[name]?.command
        let digests = try await pending.unlessSuperseded(name, since: start) {
            try await images.digests(for: command, given: cache.apps[name], pulls: request.pulls, progress)
        }
        var backup: (id: String?, of: String?)?
        for _ in 0..<AppWriter.maximumAttempts {
            let (previous, basis) = try cache.basis(name)
            try pending.checkNotSuperseded(name, since: start)
            let (plan, scheduled) = try await pending.unlessSuperseded(name, since: start) {
                try await schedule(request, from: previous, digests: digests, progress)
            }
            var desired = scheduled
            try await checks.checkNodesCanPrepare(plan)
            if let wanted = plan.backup {
                // This comes after the checks and pulls, so that the backup lacks as few writes as possible.
                if desired.rollout?.backup == nil, backup == nil || backup?.of != previous?.release.hash {
                    let id = try await pending.unlessSuperseded(name, since: start) {
                        try await make(wanted, over: previous, for: request, progress)
                    }
                    backup = (id, previous?.release.hash)
                }
                if let previous { desired.deployBackup = previous.backupOfUnfinishedDeploy ?? backup?.id }
            }
            if let previous, command.scope != .override { await noteWhatWorks(in: previous, for: &desired) }
            // A command that builds on the current version must not displace a deploy that the witnesses know.
            if command.scope == .version, !command.isWholeDeploy { _ = await context.witnesses.confirmUpToDate(name) }
            let peers = await context.nodes().filter { !$0.isSelf && $0.isAvailable }.map(\.id)
            try pending.checkNotSuperseded(name, since: start, peers: peers)
            guard cache.versions[name] == basis else { continue }
            try checks.recheck(plan, for: request)
            let reminder: BackupReminder = BackupReminder(for: request, from: previous, to: desired, in: context.store)
            // Write the revision even if it equals the current one, so that it overrides any different revision on an
            // unreachable node.
            if let records = try await context.writer.write(
                desired,
                for: command,
                by: request.requester,
                from: reminder.provenance,
                after: basis
            ) {
                reminder.report(to: progress)
                return (previous, desired, records)
            }
        }
        throw AppError.tooManyConflicts(name)
    }

    /// Makes the backup before anything is saved, so that a failure leaves no trace.
    ///
    /// - Returns: its id; nil if the deploy goes on without it.
    private func make(
        _ backup: DeployBackup,
        over previous: DesiredApp?,
        for request: ChangeRequest,
        _ progress: ProgressHandler
    ) async throws -> String? {
        let name: String = request.command.app
        do {
            return try await context.make(backup, of: name, running: previous, for: request.requester, progress)
        } catch let error as AppError {
            guard let reason = backup.ending(of: name, after: error.message, progress) else { return nil }
            throw AppError(error.code, reason)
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

    /// Plans the command, pulls its images, and tells the user about any downtime.
    ///
    /// - Returns: the plan, and its first state with what the pulls have revealed about the images.
    private func schedule(
        _ request: ChangeRequest,
        from previous: DesiredApp?,
        digests: [String: String],
        _ progress: @escaping ProgressHandler
    ) async throws -> (ChangePlan, DesiredApp) {
        let name = request.command.app
        let spec = request.command.spec(given: previous)
        var latest: ChangePlan?
        let scheduled = try await context.scheduler.schedule(name, from: previous, to: spec, progress) { placement in
            let plan = try checks.plan(request, from: previous, digests: digests, placement)
            if let risk = plan.migrationRisk, !request.allowsMigratedData {
                let advice: String =
                    request.command.isRollback
                    ? "repeat the rollback with sctl, and confirm it" : "deploy with --allow migrated-data"
                throw AppError(
                    .failedPrecondition,
                    "\(name) was not changed, because \(risk). If the earlier version can read that data, \(advice)"
                )
            }
            latest = plan
            guard let first = plan.first else { throw AppError.notFound(name) }
            return first
        }
        guard let plan = latest else { throw AppError.notFound(name) }
        for (service, reason) in plan.downtime.sorted(by: { $0.key < $1.key })
        where spec.map({ Self.isDowntimeNews(for: service, in: $0, after: previous) }) == true {
            progress(SlotProgress(.note("Downtime for \(name).\(service): \(reason)."), app: name))
        }
        await context.announcePorts(from: previous, to: plan.after, progress)
        return (plan, scheduled)
    }

    /// The proxy holds a website's requests, and nothing waits for a worker, so their downtime gets a note only when it first applies.
    private static func isDowntimeNews(for name: String, in spec: App, after previous: DesiredApp?) -> Bool {
        guard let service = spec.service(named: name) else { return false }
        let isWorker =
            service.ports.isEmpty && !spec.services.contains { spec.dependencies(of: $0.name).contains(name) }
        guard isWorker || service.endpoints.contains(where: { $0.protocol == .http }), let previous else { return true }
        return previous.release.parent == nil || previous.app.service(named: name)?.canOverlap != service.canOverlap
    }

    /// - Returns: the replicas whose nodes could not be reached.
    private func dispatch(
        _ records: AppRecords,
        _ plan: AppPlan,
        isNewApp: Bool,
        for request: ChangeRequest,
        _ progress: @escaping ProgressHandler
    ) async throws -> Set<ContainerID> {
        let (nodes, occasion, requester) = (Set(plan.nodes), request.command.occasion, request.requester)
        let outcome = await context.dispatcher.apply(records, plan, on: nodes, occasion, by: requester, progress)
        try context.dispatcher.checkNotSuperseded(outcome, app: records.app)
        guard let error = SlotFailure.error(outcome.failures, withLog: true) else { return outcome.unreachable }
        for step in plan.steps
        where step.action == .remove && outcome.failures.contains(where: { $0.id == step.slot.id }) {
            let warning =
                "\(step.slot.id) may still run on \(step.node). The change is saved, and Stellar will keep trying to remove it"
            progress(SlotProgress(.warning(warning), app: records.app))
        }
        let hasRun =
            outcome.failures.count < plan.steps.count { $0.action == .create }
            || outcome.failures.contains(where: \.hasRun)
        // Delete a new app again if none of its replicas started. Skip this if the task is cancelled: the failures are then
        // caused by the daemon shutting down, and the next start retries the replicas.
        if isNewApp, !hasRun, !Task.isCancelled, let version = cache.versions[records.app],
            version.command == records.version.command,
            let tombstone = try await context.writer.write(
                nil,
                for: .delete(records.app),
                by: requester,
                after: version
            )
        {
            _ = await context.dispatcher.apply(tombstone, plan, on: nodes, .noticed, by: requester) { _ in }
        }
        throw error
    }

    // MARK: Commands that need no new images

    private func commitWithoutScheduling(
        _ request: ChangeRequest,
        _ progress: ProgressHandler
    ) async throws -> (previous: DesiredApp?, desired: DesiredApp?, records: AppRecords) {
        let result = try await context.writer.commit(request)
        await context.announcePorts(from: result.previous, to: result.desired, progress)
        return result
    }

    /// Deletes an app, service or replica, and returns once every reachable node has removed the affected containers.
    private func delete(
        _ request: ChangeRequest,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppVersion.Write {
        let (command, name) = (request.command, request.command.app)
        let members = await context.nodes().map(\.id)
        // If the app does not exist yet but its first deploy is pending, write a tombstone to cancel that deploy. It may be
        // running on another node.
        if command == .delete(name), cache.apps[name] == nil,
            context.store.pendingCommands(on: members, cache)[name] != nil,
            let tombstone = try await context.writer.write(
                nil,
                for: command,
                by: request.requester,
                after: cache.versions[name]
            )
        {
            return tombstone.version.command
        }
        let (previous, desired, records) = try await commitWithoutScheduling(request, progress)
        let plan = AppPlan(from: previous, to: desired)
        let nodes = plan.steps.filter { $0.action == .remove }.map(\.node) + (previous?.moves.values.map(\.from) ?? [])
        let outcome = await context.dispatcher.apply(
            records,
            plan,
            on: Set(nodes),
            .noticed,
            by: request.requester,
            progress
        )
        try context.dispatcher.checkNotSuperseded(outcome, app: name)
        if let error = SlotFailure.error(outcome.failures, withLog: false) {
            throw AppError(error.code, "\(error.message); Stellar will keep trying to remove it")
        }
        return records.version.command
    }
}
