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
    /// What a command without batches must wait for.
    private typealias Started = (replicas: [ContainerID], goal: RolloutMonitor.Goal)

    private let context: OrchestratorContext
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
    /// - Parameters:
    ///   - files: the content of the spec's files, by digest. Content that the app already has may be left out.
    ///   - secrets: the values of secrets that the deploy uploads.
    ///   - pulls: which image tags a deploy looks up again.
    ///   - allowsEmptyVolumes: lets a replica start on a new volume although an existing one is no longer used.
    ///   - expectedVersion: refuses the command unless the app is at this version; 0 if it must not exist.
    ///   - backsUp: whether a deploy backs up the app first; nil does so if a new image may migrate its data.
    ///   - commit: the source of a deploy, for the history.
    ///   - waitsUntilReady: if false, a command that starts no rollout returns as soon as its processes run.
    ///   - watchesStartup: whether new replicas must keep running for a while, as in a rollout.
    /// - Returns: the write of the revision; nil for a delete that only cancelled a pending deploy.
    /// - Throws: ``AppError``, also if the rollout was rolled back, paused or superseded.
    @discardableResult
    package func run(
        _ command: AppCommand,
        files: [String: [UInt8]] = [:],
        secrets: SecretInput = SecretInput(),
        pulls: ImagePulls = ImagePulls(),
        allowsEmptyVolumes: Bool = false,
        expectedVersion: Int? = nil,
        backsUp: Bool? = nil,
        commit: GitCommit? = nil,
        waitsUntilReady: Bool = true,
        watchesStartup: Bool = false,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppVersion.Write? {
        // An unauthorized user must not cancel a pending deploy. This is checked again below, with the app's latest records.
        try checks.checkAccess(for: command)
        let record = PendingCommand.Record(
            command: command,
            requester: Requester.current.name,
            isRestricted: !Requester.current.isAdmin,
            allowsEmptyVolumes: allowsEmptyVolumes,
            pulls: pulls,
            expectedVersion: expectedVersion,
            backsUp: backsUp,
            commit: commit
        )
        let uploaded = Array(secrets.values.keys)
        let ticket = pending.queue.add(record)
        defer { pending.queue.remove(ticket) }
        let hasCancelled = try await cancelSupersededCommands(by: record, ticket: ticket, progress)
        return try await context.witnesses.publishing(command.app) {
            var started: Started?
            let updates = ImageUpdateCheck(context: context)
            let write = try await updates.reportingWarnings(about: command, pulls: pulls, to: progress) {
                try await rollouts.watching(command, progress) {
                    let result: (write: AppVersion.Write?, started: Started?) = try await context.withApp(command.app) {
                        defer { pending.queue.remove(ticket) }
                        try pending.queue.checkNotCancelled(ticket)
                        try await checks.check(command, expecting: expectedVersion, uploading: uploaded, at: .run)
                        if let spec = command.newSpec { try await save(files, of: spec) }
                        var record = record
                        record.command = try await SecretCommands(context: context).prepare(command, input: secrets)
                        switch command {
                        case .delete where hasCancelled && cache.apps[command.app] == nil: return (nil, nil)
                        case .delete: return (try await delete(command, progress), nil)
                        case .rollout:
                            return (try await commitWithoutScheduling(command, progress).records.version.command, nil)
                        default: return try await execute(record, ticket: ticket, progress)
                        }
                    }
                    started = result.started
                    return result.write
                }
            }
            // Wait without the per-app lock, so that another command can correct or delete an app that never becomes ready.
            guard waitsUntilReady, let started else { return write }
            var monitor = RolloutMonitor(context: context, progress: progress)
            let failure = try await monitor.wait(
                for: started.replicas,
                areWatched: watchesStartup,
                of: command.app,
                until: started.goal,
                after: write
            )
            if let failure, let error = SlotFailure.error([failure], withLog: true) { throw AppError(of: error) }
            if started.goal == .serving { context.writer.logSuccess(of: command.app) }
            return write
        }
    }

    private func save(_ files: [String: [UInt8]], of spec: App) async throws {
        try await AppFiles(app: spec.name, store: context.store).save(for: spec, uploads: files, clock: context.clock)
    }

    /// Computes the app's state before and after a command, without changing anything.
    package func dryRun(
        _ command: AppCommand,
        files: [String: [UInt8]] = [:],
        secrets: [String] = [],
        emptySecrets: Set<String> = [],
        pulls: ImagePulls = ImagePulls(),
        allowsEmptyVolumes: Bool = false,
        expectedVersion: Int? = nil,
        backsUp: Bool? = nil,
        isBeforeImport: Bool = false
    ) async throws -> CommandPreview {
        let current = await latest(command.app)
        try await checks.check(
            command,
            expecting: expectedVersion,
            uploading: secrets,
            at: isBeforeImport ? .beforeImport : .dryRun
        )
        let command = try SecretCommands(context: context).preview(command, uploading: secrets, empty: emptySecrets)
        if let spec = command.newSpec {
            try AppFiles(app: spec.name, store: context.store).contents(of: spec, uploads: files)
        }
        let digests = try await images.digests(for: command, given: current, pulls: pulls, isDryRun: true) { _ in }
        let inputs = AppCommand.Inputs(
            digests: digests,
            placement: await context.scheduler.input(for: command.app, spec: command.spec(given: current)),
            now: context.clock.unixSeconds,
            isRestricted: false
        )
        let next = try command.apply(to: current, with: inputs)
        if let next { try checks.checkVolumes(of: next, replacing: current, allowsEmpty: allowsEmptyVolumes) }
        if let next {
            try await context.scheduler.checkPorts(of: next, since: current, isBeforeImport: isBeforeImport)
        }
        var preview = try CommandPreview(
            from: current,
            running: next.flatMap { running(current, before: $0, command) } ?? current,
            to: next,
            isDeploy: command.spec(given: current) != nil,
            extent: command.extent,
            placement: inputs.placement
        )
        preview.ports = await context.portChanges(from: current, to: next)
        preview.warnings = await ImageUpdateCheck(context: context).warnings(
            about: command,
            pulls: pulls,
            isDryRun: true
        )
        if let next, command.isDeployOrUpdate {
            preview.warnings += command.notes(given: current) + command.warnings(given: next)
            preview.warnings += next.groupChanges(since: current, among: await context.nodes())
            preview.backupReason = try context.reasonToBackUp(current, before: next, choice: backsUp)
        }
        return preview
    }

    /// The current state without the finished replicas that a deploy of `target` replaces.
    private func running(_ current: DesiredApp?, before target: DesiredApp, _ command: AppCommand) -> DesiredApp? {
        current?.retiring(before: target, rerunsUnchanged: command.occasion == .requested) { id in
            current?.assignment[id].flatMap { context.store.status(of: id, on: $0) }
        }
    }

    /// The app's state, after fetching its latest records from its witnesses.
    package func latest(_ app: String) async -> DesiredApp? {
        await context.witnesses.catchUp(app)
        return cache.apps[app]
    }

    /// The spec that the current requester deploys in place of `app`; see `Requester.confining(_:replacing:)`.
    package func confining(_ app: App) async -> App {
        guard !Requester.current.apps.isEmpty else { return app }
        return Requester.current.confining(app, replacing: await latest(app.name))
    }

    /// The command that cancels an app's rollout; nil if none is in progress.
    package func undoCommand(for name: String) async -> AppCommand? {
        await latest(name)?.rollout == nil ? nil : .rollout(name, .undo)
    }

    /// Builds the command that rolls an app back.
    ///
    /// - Parameter version: the revision's number, or at least four digits of its id. If empty, the last revision that was
    ///   fully deployed before the current one.
    package func rollbackCommand(for name: String, to version: String) async throws -> AppCommand {
        guard let desired = await latest(name) else { throw AppError.notFound(name) }
        let ids = RevisionIDs(context.store)
        let history = AppHistory(of: name, in: context.store)
        var matches = history.revisions.filter { String($0.number) == version }
        if version.isEmpty {
            matches = history.rollbackTarget(for: desired).map { [$0] } ?? []
        } else if matches.isEmpty, version.count >= 4 {
            matches = history.revisions.filter { ids.id(for: $0.hash).hasPrefix(version) }
        }
        guard let target = matches.first else {
            let problem = version.isEmpty ? "no earlier version" : "no version \(version) (see: sctl history \(name))"
            throw AppError(.notFound, "\(name) has \(problem)")
        }
        let candidates = Set(matches.map { ids.id(for: $0.hash) }).sorted()
        guard candidates.count == 1 else {
            throw AppError(
                .invalidArgument,
                "\(version) matches several versions; use one of these ids: \(candidates.joined(separator: ", "))"
            )
        }
        guard candidates[0] != ids.id(of: desired) || desired.rollout != nil else {
            throw AppError(.failedPrecondition, "\(name) is already at version \(version)")
        }
        guard !target.hasSameCode(as: desired) || desired.rollout != nil else {
            let advice = "A rollback keeps those; to change one: sctl secrets set \(name).NAME"
            throw AppError(
                .failedPrecondition,
                "version \(target.number) of \(name) differs only in the values of secrets. \(advice)"
            )
        }
        // A rollback runs no steps, so it must not be a way around one that failed.
        guard target.failure.isEmpty || target.app.services.allSatisfy({ $0.deployRuns.isEmpty }) else {
            throw AppError(
                .failedPrecondition,
                "version \(target.number) of \(name) failed, and a rollback would skip its pre_start steps and jobs. "
                    + "To try it again, deploy it"
            )
        }
        return .rollback(target.app, images: target.images, revision: String(target.number))
    }

    /// Resumes this node's commands that were interrupted by a daemon restart. Runs until cancelled.
    func resumePending() async {
        await pending.run { command in context.jobs.submit { await resume(command) } }
    }

    private func resume(_ interrupted: PendingCommand) async {
        let name = interrupted.command.app
        let summary = interrupted.command.summary(given: cache.apps[name])
        context.logger.notice("resuming an interrupted command", metadata: ["app": "\(name)", "command": "\(summary)"])
        do {
            try await Requester.$current.withValue(Requester(name: interrupted.record.requester)) {
                try await context.withApp(name) {
                    guard pending.interrupted()[name] == interrupted else { return }
                    _ = try await execute(interrupted.record, ticket: pending.queue.add(interrupted.record)) { _ in }
                }
            }
        } catch {
            context.logger.warning(
                "the command failed",
                metadata: ["app": "\(name)", "reason": "\(StellarError(of: error).message)"]
            )
        }
    }

    /// Cancels the earlier commands whose result a new one would discard, so that it need not wait for their pulls or backups.
    /// Tells the user if it must wait for others.
    ///
    /// - Returns: whether a command was cancelled.
    private func cancelSupersededCommands(
        by record: PendingCommand.Record,
        ticket: CommandQueue.Ticket,
        _ progress: @escaping ProgressHandler
    ) async throws -> Bool {
        let (command, name) = (record.command, record.command.app)
        let current = cache.apps[name]
        let earlier = pending.queue.commands(before: ticket)
        let superseded = earlier.filter { $0.isSuperseded(by: record, given: current) }
        if !superseded.isEmpty, command.isDeploy, let spec = command.spec(given: current) {
            // An invalid deploy must not abort a valid one.
            do {
                try await checks.checkCanRun(spec)
                _ = try await images.digests(
                    for: command,
                    given: current,
                    pulls: record.pulls ?? ImagePulls(),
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
            progress(SlotProgress(.note("Waiting for an earlier command (see: sctl why \(name))."), app: name))
        }
        return !superseded.isEmpty
    }

    // MARK: Commands that start replicas

    private func execute(
        _ record: PendingCommand.Record,
        ticket: CommandQueue.Ticket,
        _ progress: @escaping ProgressHandler
    ) async throws -> (write: AppVersion.Write?, started: Started?) {
        try await pending.publishing(record, ticket: ticket) {
            let (previous, desired, records) = try await scheduleAndCommit(record, progress)
            let overcommit = desired.rolledOut.overcommitWarnings(since: previous, among: Array(cache.apps.values)) {
                context.store.capacity(of: $0)
            }
            let groups =
                record.command.isDeploy ? desired.groupChanges(since: previous, among: await context.nodes()) : []
            for warning in record.command.warnings(given: desired) + overcommit + groups {
                progress(SlotProgress(.warning(warning), app: records.app))
            }
            // Send the new revision to the nodes, unless the command started or changed a rollout. In that case the rollout
            // controller sends each batch.
            let hasSpec = record.command.spec(given: previous) != nil
            var before = previous?.rollout
            before?.fallback = nil
            let leavesRollout = desired.rollout == before || desired.rollout?.state == .paused
            guard desired.rollout == nil || leavesRollout && !hasSpec else {
                return (records.version.command, nil)
            }
            let plan = AppPlan(from: previous, to: desired)
            // A deploy or restore answers for all of the app's replicas, and a scale or start only for the ones that it adds.
            let isWholeApp = hasSpec || record.command.endsRestore
            let ids = plan.steps.filter { isWholeApp ? $0.action != .remove : $0.action == .create }.map(\.slot.id)
                .filter { record.command.extent.includes($0.service) }
            let monitored = Set(ids.filter { desired.app.service(named: $0.service)?.job == nil })
            let report = RolloutMonitor.deferringReadiness(of: monitored, progress)
            let unreachable = try await dispatch(
                records,
                plan,
                isNewApp: previous == nil,
                record.command.occasion,
                report
            )
            try await restartFinished(of: record.command.extent.services ?? [], in: plan, of: desired, report)
            // A replica whose node is away starts later. That matters only if its service has no other.
            let reached = Set(ids.filter { !unreachable.contains($0) }.map(\.service))
            let replicas = ids.filter { !unreachable.contains($0) || !reached.contains($0.service) }
            let deploys = record.command.isDeploy || record.command.isRollback || record.command.endsRestore
            let addsReplicas = !hasSpec && !ids.isEmpty && desired.rollout == nil
            return (records.version.command, (replicas, deploys ? .serving : addsReplicas ? .routed : .ready))
        }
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
        _ record: PendingCommand.Record,
        _ progress: @escaping ProgressHandler
    ) async throws -> (previous: DesiredApp?, desired: DesiredApp, records: AppRecords) {
        let (command, name) = (record.command, record.command.app)
        if case .restore = command {
            // A restore has placed its replicas, and must be able to end even if an image cannot be pulled.
            let (previous, desired, records) = try await commitWithoutScheduling(command, progress)
            guard let desired else { throw AppError.notFound(name) }
            return (previous, desired, records)
        }
        let start = cache.versions[name]?.command
        let digests = try await pending.unlessSuperseded(name, since: start) {
            try await images.digests(
                for: command,
                given: cache.apps[name],
                pulls: record.pulls ?? ImagePulls(),
                progress
            )
        }
        var backup: (id: String, of: String?)?
        for _ in 0..<AppWriter.maximumAttempts {
            let (previous, basis) = try cache.basis(name)
            try checks.checkVersion(of: name, in: previous, is: record.expectedVersion)
            try pending.checkNotSuperseded(name, since: start)
            var desired = try await pending.unlessSuperseded(name, since: start) {
                try await schedule(record, from: previous, digests: digests, progress)
            }
            // This comes after the checks and pulls, so that the backup lacks as few writes as possible.
            if command.isDeployOrUpdate,
                let reason = try context.reasonToBackUp(previous, before: desired, choice: record.backsUp)
            {
                if backup == nil || backup?.of != previous?.revisionHash {
                    let id = try await pending.unlessSuperseded(name, since: start) {
                        try await context.backUp(name, reason: reason, progress)
                    }
                    backup = (id, previous?.revisionHash)
                    let advice =
                        previous.map { " " + $0.advice(about: id) } ?? ""
                    progress(SlotProgress(.note("Made backup \(id).\(advice)"), app: name))
                }
                if let previous { desired.deployBackup = previous.backupOfUnfinishedDeploy ?? backup?.id }
            }
            if let previous, desired.rollout != nil {
                let services = previous.longRunningServices(
                    in: desired.app,
                    store: context.store,
                    now: context.clock.unixSeconds
                )
                if desired.canRollBack { desired.rollout?.longRunning = services }
                desired.failingRoutes = await EndpointCheck(context: context).failingRoutes(
                    of: previous,
                    before: desired
                )
            }
            // Check permissions again: while this command was pulling images, an admin may have deployed a privileged
            // revision of the app from another node.
            if let previous, !previous.app.hasSameSpecs(as: desired.app) {
                try Requester.current.checkAccess(toExisting: previous)
            }
            let peers = await context.nodes().filter { !$0.isSelf && $0.isAvailable }.map(\.id)
            try pending.checkNotSuperseded(name, since: start, peers: peers)
            // Write the revision even if it equals the current one, so that it overrides any different revision on an
            // unreachable node.
            if let records = try await context.writer.write(desired, for: command, from: record.commit, after: basis) {
                return (previous, desired, records)
            }
        }
        throw AppError.tooManyConflicts(name)
    }

    /// Places the app, pulls its images, and tells the user about any downtime. Returns the state with the first batch.
    private func schedule(
        _ record: PendingCommand.Record,
        from previous: DesiredApp?,
        digests: [String: String],
        _ progress: @escaping ProgressHandler
    ) async throws -> DesiredApp {
        let command = record.command
        let name = command.app
        let spec = command.spec(given: previous)
        // A partial deploy keeps the services of `previous`, which another user may have changed since the first check.
        if let spec { try command.extent.check(spec, over: previous) }
        var downtime: [String: String]?
        var finalState: DesiredApp?
        let scheduled = try await context.scheduler.schedule(name, from: previous, to: spec, progress) {
            placement in
            let now = context.clock.unixSeconds
            let inputs = AppCommand.Inputs(
                digests: digests,
                placement: placement,
                now: now,
                isRestricted: record.isRestricted
            )
            guard let target = try command.apply(to: previous, with: inputs) else {
                throw AppError.notFound(name)
            }
            try checks.checkVolumes(of: target, replacing: previous, allowsEmpty: record.allowsEmptyVolumes)
            finalState = target
            guard spec != nil else { return target }
            let running = running(previous, before: target, command)
            let first = try target.firstBatch(
                from: running,
                placement,
                runsSteps: !command.isRollback,
                extent: command.extent
            )
            downtime = try? CommandPreview.downtime(
                from: running,
                to: target,
                inBatches: first.rollout != nil,
                placement: placement
            )
            return first
        }
        for (service, reason) in (downtime ?? [:]).sorted(by: { $0.key < $1.key })
        where spec?.service(named: service) != nil {
            progress(SlotProgress(.note("Downtime for \(name).\(service): \(reason)."), app: name))
        }
        await context.announcePorts(from: previous, to: finalState, progress)
        return scheduled
    }

    /// - Returns: the replicas whose nodes could not be reached.
    private func dispatch(
        _ records: AppRecords,
        _ plan: AppPlan,
        isNewApp: Bool,
        _ occasion: Occasion,
        _ progress: @escaping ProgressHandler
    ) async throws -> Set<ContainerID> {
        let outcome = await context.dispatcher.apply(records, plan, on: Set(plan.nodes), occasion, progress)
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
            let tombstone = try await context.writer.write(nil, for: .delete(records.app), after: version)
        {
            _ = await context.dispatcher.apply(tombstone, plan, on: Set(plan.nodes), .noticed) { _ in }
        }
        throw error
    }

    // MARK: Commands that need no new images

    private func commitWithoutScheduling(
        _ command: AppCommand,
        _ progress: ProgressHandler
    ) async throws -> (previous: DesiredApp?, desired: DesiredApp?, records: AppRecords) {
        let result = try await context.writer.commit(command)
        await context.announcePorts(from: result.previous, to: result.desired, progress)
        return result
    }

    /// Deletes an app, service or replica, and returns once every reachable node has removed the affected containers.
    private func delete(_ command: AppCommand, _ progress: @escaping ProgressHandler) async throws -> AppVersion.Write {
        let name = command.app
        let members = await context.nodes().map(\.id)
        // If the app does not exist yet but its first deploy is pending, write a tombstone to cancel that deploy. It may be
        // running on another node, or waiting to resume on this one after a restart.
        if command == .delete(name), cache.apps[name] == nil,
            context.store.pendingCommands(on: members, cache)[name] != nil,
            let tombstone = try await context.writer.write(nil, for: command, after: cache.versions[name])
        {
            return tombstone.version.command
        }
        let (previous, desired, records) = try await commitWithoutScheduling(command, progress)
        let plan = AppPlan(from: previous, to: desired)
        let nodes = plan.steps.filter { $0.action == .remove }.map(\.node) + (previous?.moves.values.map(\.from) ?? [])
        let outcome = await context.dispatcher.apply(records, plan, on: Set(nodes), .noticed, progress)
        try context.dispatcher.checkNotSuperseded(outcome, app: name)
        if let error = SlotFailure.error(outcome.failures, withLog: false) {
            throw AppError(error.code, "\(error.message); Stellar will keep trying to remove it")
        }
        return records.version.command
    }
}
