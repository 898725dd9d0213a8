import Logging
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Runs one rolling update. It starts the next batch, finishes or rolls the whole app back, as its ``RolloutMonitor`` decides.
struct RolloutDriver {
    /// The user who is waiting for the outcome.
    struct Watcher: Sendable {
        var command: AppCommand
        var progress: ProgressHandler
    }

    private let name: String
    private let command: AppVersion.Write
    private let context: OrchestratorContext
    private let watcher: Watcher?
    private var monitor: RolloutMonitor
    /// The desired state that this driver last sent to the nodes.
    private var dispatched: (desired: DesiredApp, version: AppVersion)?
    /// The replicas that have the new revision in the state last sent to the nodes (``dispatched``).
    private var updated: [RolloutGate.Replica] = []
    /// The replicas that have been among ``updated`` at any time.
    private var monitored: Set<ContainerID> = []
    private var versions = ReplicaVersions()
    /// The replicas that the last dispatch could not start.
    private var failures: [SlotFailure] = []
    /// The node of each replica that failed because the node is broken. The rollout continues without these replicas, which
    /// are updated when their node recovers.
    private var deferred: [ContainerID: String] = [:]

    /// Whether this driver has seen the rollout fail.
    private var hasAborted = false
    /// The last progress message of each staged service that is waiting.
    private var stageMessages: [String: String] = [:]
    /// When a stage last advanced or had a reason to wait that has its own time limit.
    private var lastStageProgress: ContinuousClock.Instant

    init(app: String, command: AppVersion.Write, context: OrchestratorContext, watcher: Watcher?) {
        name = app
        self.command = command
        self.context = context
        self.watcher = watcher
        monitor = RolloutMonitor(context: context) { watcher?.progress($0) }
        lastStageProgress = context.clock.now
    }

    /// Drives the rollout until it has succeeded.
    ///
    /// - Throws: ``AppError`` if the rollout is rolled back, paused or superseded.
    mutating func run() async throws {
        let context = context
        try await context.observingReplicas { try await run(wokenBy: $0) }
        if let problem = monitor.problem { throw problem }
    }

    private mutating func run(wokenBy alarm: Alarm) async throws {
        // After `sctl apps rollout resume`, restart the failed replicas once, because the user may have fixed the cause.
        var retriesFailed = watcher?.command == .rollout(name, .resume)
        while let (desired, version) = try await dispatchLatest() {
            // A postponed replica counts again if it is the last reachable one of its service.
            let tested = Set(await monitor.reachable(awaited).map(\.id.service))
            deferred = deferred.filter { tested.contains($0.key.service) }
            let replicas = await monitor.reachable(awaited)
            if retriesFailed {
                retriesFailed = false
                let failed = replicas.filter { [.known(.failed), .known(.restarting)].contains($0.status?.state) }
                let report = RolloutMonitor.deferringReadiness(of: monitored, progress)
                failures = await context.dispatcher.restart(failed.map(\.id), on: desired.assignment, report).failures
            } else if let failure = startFailure(among: replicas),
                desired.app.service(named: failure.id.service)?.update.onFailure != .proceed
            {
                if await !postpone(failure.id, among: replicas) { try await abort(desired, version, failure) }
            } else {
                try await advance(desired, version, replicas, alarm)
            }
        }
    }

    /// The first of ``failures`` that counts. The monitor judges a replica that may have exited for lack of a dependency.
    private mutating func startFailure(among replicas: [RolloutGate.Replica]) -> SlotFailure? {
        failures.removeAll { failure in
            failure.hasRun && replicas.first { $0.id == failure.id }?.unprovenDependency(among: replicas) != nil
        }
        for var failure in failures {
            guard let replica = replicas.first(where: { $0.id == failure.id }) else { continue }
            if failure.hasRun { failure.reason = replica.explain(exit: failure.reason) }
            return failure
        }
        return nil
    }

    private var awaited: [RolloutGate.Replica] { updated.filter { deferred[$0.id] != $0.node } }

    private var progress: ProgressHandler {
        { [watcher, versions] event in watcher?.progress(versions.label(event)) }
    }

    /// Sends the app's latest desired state to the nodes whose replicas it changes.
    ///
    /// - Returns: the state that was sent and its version; nil if the rollout has succeeded.
    private mutating func dispatchLatest() async throws -> (DesiredApp, AppVersion)? {
        while true {
            // Exit if the daemon is shutting down. Replicas fail during shutdown, and those failures must not trigger a
            // rollback.
            try Task.checkCancellation()
            let cache = context.cache.current
            guard let version = cache.versions[name] else { throw AppError.notFound(name) }
            guard version.command == command, let desired = cache.apps[name] else {
                throw AppError.superseded(name, by: version.command, in: cache)
            }
            if dispatched?.version != version {
                updated = desired.updatedReplicas
                monitored.formUnion(updated.map(\.id))
                versions.update(to: desired)
                monitor.progress = progress
                failures = await dispatch(desired, version)
                // When a rollback starts, reset the monitor, so that the rollback gets a full `progress_deadline`.
                if dispatched?.desired.rollbackReason != desired.rollbackReason {
                    monitor = RolloutMonitor(context: context, shownAsReady: versions.keptOld, progress: progress)
                }
                dispatched = (desired, version)
                continue
            }
            if desired.rollout?.state == .running { return (desired, version) }
            if let rollout = desired.rollout, !rollout.absentServices.isEmpty {
                guard desired.needsDriver(available: await context.nodes().availableIDs) else {
                    let next =
                        watcher?.command.isRollback == true
                        ? "The rollback continues when the node is back. To keep the newer version instead, deploy it again"
                        : "The deploy continues when the node is back, and rolls back if it fails then. "
                            + "The new version may already have migrated data there. If you are sure that it has not, you can cancel it: sctl rollback \(name)"
                    throw AppError(outcome: .waitingForNode, "\(rollout.reason). \(next)")
                }
                var resumed = desired
                resumed.rollout?.set(.running, because: "")
                try await write(after: version) { _ in resumed }
                continue
            }
            // If a user is waiting and another node ended the rollout, record the outcome as reported before returning it.
            // No other rollout status can then override what the user was told.
            if watcher != nil, context.store.records(of: name)?.isReported == false {
                try await context.writer.writeStatus(desired, after: version, isWatched: true)
                continue
            }
            if desired.hasSucceeded { return nil }
            // Another node may have driven the part of the rollout that failed.
            if !hasAborted, let id = desired.failedReplica { progress(SlotProgress(id: id, state: .failed)) }
            throw await failure(of: desired)
        }
    }

    /// Describes a rollout that was rolled back or paused.
    private func failure(of desired: DesiredApp) async -> AppError {
        guard let rollout = desired.rollout else {
            let isReachable = await context.nodes().availableIDs.isSuperset(of: desired.assignment.entries.map(\.node))
            let stopped = desired.stopped.keys.sorted().nonEmpty.map {
                "with \($0.joined(separator: ", ")) stopped. To start that version: sctl start \(name)"
            }
            let state =
                isReachable
                ? stillFailingReplica(of: desired).map {
                    "but \($0) fails with that version too (see: sctl why \(name))"
                } ?? stopped ?? "which is running"
                : "but some of its nodes are unreachable and have not received the rollback yet"
            return AppError(
                outcome: .rolledBack,
                "\(desired.rollbackReason). \(name) was rolled back to its previous version, \(state)"
            )
        }
        guard !rollout.reason.isEmpty else { return AppError(outcome: .paused, "the rollout of \(name) is paused") }
        guard rollout.isFirstDeploy else {
            let start =
                desired.rollbackReason.isEmpty
                ? "the rollout"
                : desired.isRollbackRequested ? "the rollback" : "\(desired.rollbackReason). The rollback"
            return AppError(
                outcome: .paused,
                "\(start) of \(name) is paused: \(rollout.reason). \(desired.choicesWhilePaused)"
            )
        }
        if case .restore? = watcher?.command { return AppError(.aborted, rollout.reason) }
        return AppError(.aborted, "\(rollout.reason). Fix that and deploy again, or remove the app: sctl rm \(name)")
    }

    /// The replica that caused a rollback, if the rollback had nothing to change about it.
    private func stillFailingReplica(of desired: DesiredApp) -> ContainerID? {
        guard let id = desired.failedReplica, let node = desired.assignment[id],
            let service = desired.placed.service(of: id),
            let status = context.store.status(of: id, on: node), status.describes(SpecificationHash(of: service))
        else { return nil }
        return [.known(.failed), .known(.restarting)].contains(status.state) ? id : nil
    }

    private func dispatch(_ desired: DesiredApp, _ version: AppVersion) async -> [SlotFailure] {
        guard let records = context.store.records(of: name), records.version == version else { return [] }
        let plan = AppPlan(from: dispatched?.desired, to: desired)
        // A replica that keeps its container may get another health check, and its old status says nothing about that.
        let before = dispatched?.desired.placed
        let nodes = Set(
            plan.steps.filter { $0.action != .keep || before?.service(of: $0.slot.id) != $0.slot.service }.map(\.node)
        )
        let occasion = (dispatched == nil ? watcher?.command.occasion : nil) ?? .noticed
        let report = RolloutMonitor.deferringReadiness(of: monitored, progress)
        // A node that has learned of this state through the store has gone ahead without reporting its steps.
        let steps = dispatched == nil ? [] : plan.steps
        let removed = steps.filter { $0.action == .remove }
        for step in removed { report(SlotProgress(id: step.slot.id, node: step.node, state: .deleting)) }
        for step in steps
        where [.create, .replace].contains(step.action) && updated.contains(where: { $0.id == step.slot.id }) {
            report(SlotProgress(id: step.slot.id, node: step.node, state: .creating))
        }
        let outcome = await context.dispatcher.apply(records, plan, on: nodes, occasion, report)
        let unfinished = outcome.unreachable.union(outcome.failures.map(\.id))
        for step in removed where outcome.superseded == nil && !unfinished.contains(step.slot.id) {
            report(SlotProgress(id: step.slot.id, node: step.node, state: .removed))
        }
        // A node has a newer command for the app. Fetch that command, so that `dispatchLatest` sees it and ends this
        // rollout.
        if outcome.superseded != nil { await context.witnesses.catchUp(name) }
        return outcome.failures
    }

    /// Acts on the monitor's next verdict.
    private mutating func advance(
        _ desired: DesiredApp,
        _ version: AppVersion,
        _ replicas: [RolloutGate.Replica],
        _ alarm: Alarm
    ) async throws {
        let readiness = monitor.readiness(of: replicas)
        monitor.reportEarly(replicas, given: readiness)
        if try await advanceStages(desired, version, given: readiness, alarm) { return }
        let isLast = desired.outdatedReplicas.isEmpty && desired.rollout?.stages.isEmpty == true
        let goal: RolloutMonitor.Goal = !isLast ? .nextBatch : desired.rollbackReason.isEmpty ? .serving : .routed
        switch try await monitor.check(awaited, of: desired, until: goal, alarm) {
        case .pending: break
        case .passed where isLast: try await write(after: version) { _ in desired.retired ?? desired.finished }
        case .passed:
            try await write(after: version) { input in
                do { return try desired.nextBatch(input) } catch { return desired.paused(because: "\(error)") }
            }
        case .absent(let services): try await pause(desired, version, forNodesOf: services)
        case .failed(let id, let reason):
            guard await !postpone(id, among: replicas) else { return }
            try await abort(desired, version, monitor.report(failed: id, in: desired, reason))
        }
    }

    /// Pauses the rollout until one of `services` has a replica on a reachable node. If their daemons may be restarting,
    /// this only waits a moment, and the caller checks again.
    private func pause(_ desired: DesiredApp, _ version: AppVersion, forNodesOf services: Set<String>) async throws {
        let nodes = await context.nodes()
        if desired.expectsReturn(of: services, among: nodes) {
            return try await context.clock.sleep(for: RolloutMonitor.period)
        }
        var paused = desired.paused(because: desired.absence(of: services.min() ?? "", among: nodes))
        paused.rollout?.absentServices = services
        // This is not a final outcome, even if a user is told about it.
        try await context.writer.writeStatus(paused, after: version, isWatched: false)
    }

    /// Starts, finishes or fails the steps of the staged services, and ends the stages that have nothing left to wait for.
    ///
    /// - Returns: false if the caller should act on `replicas`, the verdict about the updated replicas.
    private mutating func advanceStages(
        _ desired: DesiredApp,
        _ version: AppVersion,
        given replicas: RolloutGate.Verdict,
        _ alarm: Alarm
    ) async throws -> Bool {
        guard let rollout = desired.rollout, !rollout.stages.isEmpty else { return false }
        if case .failed = replicas { return false }
        let (store, now) = (context.store, context.clock.now)
        let available = await context.nodes().availableIDs
        let planner = StagePlanner(
            runs: store.jobRuns(of: name),
            available: available,
            status: { id in
                desired.assignment[id].flatMap { available.contains($0) ? store.status(of: id, on: $0) : nil }
            },
            nonce: "\(command.origin) \(command.stamp.rawValue)"
        )
        switch planner.verdict(desired) {
        case .advance(let next, let finished):
            for service in rollout.stages.keys.sorted() where next.rollout?.stages[service] == nil {
                if stageMessages[service] != nil { report(.starting, of: service, in: desired, "") }
            }
            for run in finished {
                let message = "\(desired.describeStep(of: run.replica.service)) succeeded"
                report(.stopped, of: run.replica.service, in: desired, message, log: run.output)
            }
            lastStageProgress = now
            try await write(after: version) { _ in next }
        case .failed(let service, let reason, let output):
            report(.failed, of: service, in: desired, reason, log: output)
            try await abort(desired, version, service: service, because: "\(name).\(service): \(reason)")
        case .wait(let messages):
            for (service, message) in messages.sorted(by: { $0.key < $1.key }) where stageMessages[service] != message {
                report(rollout.stages[service]?.run == nil ? .waiting : .running, of: service, in: desired, message)
            }
            // A node starts a run only when a driver asks it directly, so ask again until the run has started.
            let unanswered = rollout.stages.values.compactMap(\.run).filter { request in
                !planner.runs.contains { $0.request == request.id }
            }
            if !unanswered.isEmpty, let records = store.records(of: name), records.version == version {
                let nodes = available.intersection(unanswered.map(\.node))
                _ = await context.dispatcher.apply(records, AppPlan(from: nil, to: nil), on: nodes, .noticed) { _ in }
            }
            let isRolling =
                replicas != .passed || desired.outdatedReplicas.contains { rollout.stages[$0.service] == nil }
            if isRolling || planner.isBusy(desired) { lastStageProgress = now }
            guard !isRolling else { return false }
            let needed = Set(updated.map(\.id.service)).filter(desired.changesContainers).union(rollout.stages.keys)
            let absent = needed.filter { desired.isAbsent($0, available: available) }
            if desired.canRollBack, !absent.isEmpty, rollout.stages.values.allSatisfy({ $0.run == nil }) {
                try await pause(desired, version, forNodesOf: absent)
            } else if let (stuck, limit) = desired.stageDeadline(available: available), now - lastStageProgress >= limit
            {
                // A node that is only cut off finishes the deploy by itself, so the outcome is still open.
                if absent.contains(stuck), desired.pinned.service(named: stuck).map(desired.upgradesOwnData) == true {
                    try await pause(desired, version, forNodesOf: [stuck])
                    return true
                }
                let outcome = rollout.stages[stuck]?.run == nil ? "" : "; the step may still have run"
                let reason = "gave up after \(GoDuration.format(limit)) of \(messages[stuck] ?? "")\(outcome)"
                report(.failed, of: stuck, in: desired, reason)
                try await abort(desired, version, service: stuck, because: "\(name).\(stuck): \(reason)")
            } else {
                alarm.set(now + RolloutMonitor.period)
                await alarm.wait()
            }
        }
        return true
    }

    /// Reports the progress of a stage. That concerns the whole service, so it has the id of a run and not of a replica, which
    /// may be serving meanwhile. A job has no such replica.
    private mutating func report(
        _ state: SlotState,
        of service: String,
        in desired: DesiredApp,
        _ message: String,
        log: [String] = []
    ) {
        let first = ContainerID(app: name, service: service, replica: 0)
        let id = desired.app.service(named: service)?.job == nil ? first.run(0) : first
        stageMessages[service] = state == .stopped ? nil : message
        progress(
            SlotProgress(
                id: id,
                node: desired.rollout?.stages[service]?.run?.node ?? "",
                state: state,
                message: message,
                log: log
            )
        )
    }

    /// Lets the rollout continue without the failed replica `id` if its node is at fault (containerd is down or the disk is
    /// full) and another updated replica of the service is on a healthy node.
    ///
    /// - Returns: whether the replica was postponed. If not, the failure counts against the new revision.
    private mutating func postpone(_ id: ContainerID, among replicas: [RolloutGate.Replica]) async -> Bool {
        var problems: [String: String] = [:]
        for node in await context.nodes() {
            problems[node.id] = node.isUnfit ? node.reason : context.store.trouble(of: node.id)?.reason
        }
        guard let node = replicas.first(where: { $0.id == id })?.node, let problem = problems[node],
            replicas.contains(where: { $0.id.service == id.service && problems[$0.node] == nil })
        else { return false }
        deferred[id] = node
        progress(SlotProgress(id: id, node: node, state: .waiting, message: "waiting for \(node): \(problem)"))
        return true
    }

    private mutating func abort(_ desired: DesiredApp, _ version: AppVersion, _ failure: SlotFailure) async throws {
        let reason = failure.id.isTemporary ? failure.reason : "\(failure.id) failed: \(failure.reason)"
        try await abort(desired, version, service: failure.id.service, broken: [failure.id], because: reason)
    }

    /// Rolls back or pauses the rollout after a replica or a step has failed. A first deploy has nothing to go back to, so it
    /// pauses. So does a deploy that fails the ``RollbackCheck``, and a rollback, in its ``Rollout/fallback`` if it has one.
    private mutating func abort(
        _ desired: DesiredApp,
        _ version: AppVersion,
        service: String,
        broken: Set<ContainerID> = [],
        because reason: String
    ) async throws {
        failures = []
        hasAborted = true
        let check = desired.canRollBack ? try await checkRollback(of: desired, version, failed: service) : nil
        let objections = check?.objections ?? []
        try Task.checkCancellation()
        if let fallback = desired.fallback(afterFailureOf: service, because: reason) {
            context.logger.warning("undoing a failed rollback", metadata: ["app": "\(name)", "reason": "\(reason)"])
            return try await write(after: version) { _ in fallback }
        }
        let isRequested = desired.app.service(named: service)?.update.onFailure == .pause
        let pauses = isRequested || !desired.canRollBack || !objections.isEmpty
        var desired = desired
        var reason = reason
        if let objection = objections.first, !isRequested {
            reason += ". \(name) was not rolled back, because \(objection.reason)"
        }
        desired.rollout?.migrated = Set(objections.filter(\.mayHaveMigrated).map(\.service)).nonEmpty
        desired.failedReplica = broken.first ?? ContainerID(app: name, service: service, replica: 0).run(0)
        context.logger.warning(
            pauses ? "rollout paused" : "rolling back",
            metadata: ["app": "\(name)", "reason": "\(reason)"]
        )
        try await write(after: version) { input in
            let paused = desired.paused(because: reason, failed: service)
            guard !pauses else { return paused }
            do {
                let rollback = try desired.rollback(input, broken: broken, because: reason)
                if let reversible = rollback.fallingBack(to: paused, working: check?.working ?? []) {
                    return reversible
                }
                warnOfMissingFallback()
                return rollback
            } catch {
                return desired.paused(because: "\(reason); cannot roll back: \(error)")
            }
        }
    }

    private func warnOfMissingFallback() {
        context.logger.warning("the app is too large to undo its rollback", metadata: ["app": "\(name)"])
        let warning =
            "\(name) is too large to return to the new version automatically. If the rollback fails, deploy again"
        progress(SlotProgress(.warning(warning), app: name))
    }

    /// If nothing else speaks against a rollback, first lets the ``RollbackCheck/starting`` replicas become ready or fail.
    private func checkRollback(
        of desired: DesiredApp,
        _ version: AppVersion,
        failed: String
    ) async throws -> RollbackCheck {
        let start = context.clock.now
        func migrating(in check: RollbackCheck) -> ContainerID? {
            guard check.objections.isEmpty, context.cache.current.versions[name] == version else { return nil }
            return check.starting.first { context.clock.now - start < $0.service.update.progressDeadline }?.id
        }
        let message = "the rollback waits for this replica to finish starting, because it may be migrating data"
        while true {
            // This walks the volumes, so it runs only before and after the wait.
            var check = await RollbackCheck(of: desired, failed: failed, context: context)
            guard migrating(in: check) != nil else { return check }
            while let id = migrating(in: check) {
                progress(SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .running, message: message))
                try await context.clock.sleep(for: RolloutMonitor.period)
                await check.updateStatuses(context: context)
            }
        }
    }

    private func write(after version: AppVersion, _ next: (PlacementInput) -> DesiredApp) async throws {
        let desired = next(await context.scheduler.input(for: name))
        try await context.writer.writeStatus(desired, after: version, isWatched: watcher != nil)
    }
}
