import Logging
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Runs one rolling update. It collects evidence, and stores the states that the pure functions of ``DesiredApp`` and
/// ``DeployEnding`` compute from it.
struct RolloutDriver {
    /// The user who is waiting for the outcome.
    struct Watcher: Sendable {
        var command: AppCommand
        var progress: ProgressHandler

        /// Tells a user who has stopped waiting for a node what will happen next.
        var outlook: String {
            command.isRollback
                ? "The rollback continues when the node is back. To keep the newer version instead, deploy it again"
                : "The deploy continues when the node is back, and rolls back if it fails then. To cancel it: \(Remedy("rollback", command.app))"
        }
    }

    private static let linkBackoff = Backoff(from: .seconds(5), to: .seconds(60))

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

    /// The nodes that have had their chance to get the new images.
    private var supplied: Set<String> = []
    /// The last pause for a broken link.
    private var linkDelay = Duration.zero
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
    /// - Throws: ``AppError`` if the rollout is rolled back, stopped or superseded, or if its user need not wait for a node.
    mutating func run() async throws {
        let context = context
        try await context.observingReplicas { try await run(wokenBy: $0) }
        if let problem = monitor.problem { throw problem }
    }

    private mutating func run(wokenBy alarm: Alarm) async throws {
        while let (desired, version) = try await dispatchLatest() {
            guard try await isReadyToJudge(desired, version) else { continue }
            guard desired.rollout?.isPreparing != true else {
                try await prepare(desired)
                continue
            }
            // A postponed replica counts again if it is the last reachable one of its service.
            let tested = Set(await monitor.reachable(awaited).map(\.id.service))
            deferred = deferred.filter { tested.contains($0.key.service) }
            let replicas = await monitor.reachable(awaited)
            if let failure = startFailure(among: replicas),
                desired.app.service(named: failure.id.service)?.update.onFailure != .proceed
            {
                if await !postpone(failure.id, among: replicas) { try await abort(desired, version, failure) }
            } else {
                try await advance(desired, version, replicas, alarm)
            }
        }
    }

    /// Waits while all of the app's nodes are unreachable, or cannot get the new images. Neither says anything about the
    /// release, and nodes that are cut off judge it themselves.
    ///
    /// - Returns: false if it has waited, so that the state may have changed.
    private mutating func isReadyToJudge(_ desired: DesiredApp, _ version: AppVersion) async throws -> Bool {
        guard desired.isUndecided else { return true }
        let all = await context.nodes()
        guard !desired.isWaitingForAllNodes(available: all.availableIDs) else {
            supplied = []
            linkDelay = .zero
            try await wait(forNodesOf: desired.placedServices, in: desired, version)
            return false
        }
        let own = Set(desired.assignment.entries.map(\.node))
        let nodes = all.filter { $0.isAvailable && own.contains($0.id) }
        // A command has just pulled the images, unless a slow link has broken meanwhile.
        guard !supplied.isSuperset(of: nodes.map(\.id)), watcher == nil || nodes.allSatisfy(\.distance.isDistant) else {
            return true
        }
        let problem: String? = try await unlessReplaced(giving: "the app has changed") { [context, progress] in
            try await context.scheduler.supplyImages(of: desired, to: nodes, progress)
        }
        if let problem {
            guard context.cache.current.versions[name] == version else { return false }
            try await waitForLink(because: "its images have not arrived: \(problem)")
        } else {
            supplied.formUnion(nodes.map(\.id))
            restartDeadlines()
            // A replica that lacked its image must be started again before it is judged.
            if watcher == nil, !failures.isEmpty { dispatched = nil }
        }
        return false
    }

    /// Runs the rollout's first steps, and stores their outcome.
    private mutating func prepare(_ desired: DesiredApp) async throws {
        let preparation: RolloutPreparation = RolloutPreparation(desired: desired, context: context, progress: progress)
        let outcome: RolloutPreparation.Outcome? = try await unlessReplaced(giving: nil) { try await preparation.run() }
        // An override may have arrived meanwhile, which is no reason to make the backup again.
        let cache: AppCache = context.cache.current
        guard let outcome, var latest = cache.apps[name], let version = cache.versions[name],
            version.command == command, latest.rollout?.isPreparing == true
        else { return }
        switch outcome {
        case .waiting(let reason): try await waitForLink(because: reason)
        case .failed(let reason):
            let service: String? = latest.rollout?.stages.keys.min() ?? latest.app.services.first?.name
            try await abort(latest, version, service: service ?? "", because: reason)
        case .finished(let backup):
            latest.rollout?.seeds = []
            latest.rollout?.backup = nil
            latest.deployBackup = latest.deployBackup ?? backup
            try await write(latest, after: version)
            restartDeadlines()
        }
    }

    /// Runs slow work, such as a transfer, for which a newer command must not wait.
    private func unlessReplaced<Value: Sendable>(
        giving substitute: Value,
        _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        try await race(body) { [context, name, command] in
            while context.cache.current.versions[name]?.command == command {
                try await context.clock.sleep(for: RolloutMonitor.period)
            }
            return substitute
        }
    }

    /// Keeps the time of a wait from counting against the release.
    private mutating func restartDeadlines() {
        monitor = RolloutMonitor(context: context, progress: progress)
        lastStageProgress = context.clock.now
    }

    /// Pauses before the next try. A user does not wait for that, and the ``RolloutController`` then takes over.
    private mutating func waitForLink(because reason: String) async throws {
        if let watcher {
            throw AppError(outcome: .waitingForNode, "\(name) is waiting, because \(reason). \(watcher.outlook)")
        }
        linkDelay = Self.linkBackoff.delay(after: linkDelay)
        try await context.clock.sleep(for: linkDelay)
        restartDeadlines()
    }

    /// The first of ``failures`` that counts. The monitor judges a replica that may have exited for lack of a dependency.
    private mutating func startFailure(among replicas: [RolloutGate.Replica]) -> SlotFailure? {
        failures.removeAll { failure in
            failure.hasRun && replicas.first { $0.id == failure.id }?.unprovenDependency(among: replicas) != nil
        }
        return failures.first { failure in replicas.contains { $0.id == failure.id } }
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
                // What follows a failure gets a full `progress_deadline`.
                if dispatched?.desired.failure != desired.failure {
                    monitor = RolloutMonitor(context: context, shownAsReady: versions.keptOld, progress: progress)
                }
                dispatched = (desired, version)
                continue
            }
            if desired.rollout != nil { return (desired, version) }
            // If a user is waiting and another node ended the rollout, record the outcome as reported before returning it.
            // No other rollout status can then override what the user was told.
            if watcher != nil, context.store.records(of: name)?.isReported == false {
                try await context.writer.writeStatus(desired, after: version, isWatched: true)
                continue
            }
            guard let failure = desired.lastFailure else { return nil }
            // Another node may have driven the part of the rollout that failed.
            if !hasAborted { progress(SlotProgress(id: failure.replica, state: .failed)) }
            throw await error(for: failure, in: desired)
        }
    }

    private func error(for failure: DeployFailure, in desired: DesiredApp) async -> AppError {
        guard failure.ending == .rolledBack else {
            if case .restore? = watcher?.command { return AppError(.aborted, failure.reason) }
            return AppError(outcome: .stopped, desired.describeStop(failure))
        }
        let isReachable = await context.nodes().availableIDs.isSuperset(of: desired.assignment.entries.map(\.node))
        let stopped = desired.services.map(\.name).filter { desired.override(of: $0).isStopped }.sorted().nonEmpty.map {
            "with \($0.joined(separator: ", ")) stopped. To start that version: \(Remedy("start", name))"
        }
        let state =
            if !isReachable {
                "but some of its nodes are unreachable and have not received the rollback yet"
            } else if desired.release.stop != nil {
                "which is what an earlier failed deploy has left (see: \(Remedy("why", name)))"
            } else if let id = stillFailingReplica(of: desired) {
                "but \(id) fails with that version too (see: \(Remedy("why", name)))" + desired.offerOfEarlierData
            } else if let url = await context.environment.checkURLs(of: desired).first(where: { $0.status == 500 })?.url
            {
                "but \(url) responds with status 500 on that version too" + desired.offerOfEarlierData
            } else {
                stopped ?? "which is running"
            }
        return AppError(
            outcome: .rolledBack,
            "\(failure.reason). \(name) was rolled back to its previous version, \(state)"
        )
    }

    /// The replica that caused a rollback, if the rollback had nothing to change about it.
    private func stillFailingReplica(of desired: DesiredApp) -> ContainerID? {
        guard let id = desired.lastFailure?.replica, let node = desired.assignment[id],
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
        let outcome = await context.dispatcher.apply(records, plan, on: nodes, occasion, by: .daemon, report)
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
        let untested = desired.rollout.map { $0.untested.subtracting($0.slots) } ?? []
        // A replica whose node is away stays untested.
        let candidates = untested.intersection(replicas.map(\.id))
        let goal: RolloutMonitor.Goal =
            !candidates.isEmpty ? .tested : !isLast ? .nextBatch : desired.failure == nil ? .serving : .routed
        switch try await monitor.check(awaited, of: desired, until: goal, alarm) {
        case .pending: break
        case .passed where goal == .tested:
            var next = desired
            next.rollout?.untested.subtract(candidates)
            try await write(next, after: version)
        case .passed where isLast:
            // A first release whose URL fails must not become the target of a later rollback.
            if desired.rollout?.phase == .starting, let problem = monitor.problem, problem.outcome == nil,
                let service = desired.app.services.first?.name
            {
                return try await abort(desired, version, service: service, because: problem.message)
            }
            try await write(desired.retired ?? desired.finished, after: version)
        case .passed:
            // The next batch would take the old replicas away from a node that has not tested a new one.
            let available = await context.nodes().availableIDs
            let absent = Set(untested.map(\.service)).filter { desired.isAbsent($0, available: available) }
            if desired.canRollBack, !absent.isEmpty { return try await wait(forNodesOf: absent, in: desired, version) }
            let input = await context.scheduler.input(for: name)
            do {
                try await write(try desired.nextBatch(input), after: version)
            } catch let errors as PlacementErrors {
                let service = errors.errors.first?.service ?? desired.outdatedReplicas.min()?.service ?? ""
                try await abort(desired, version, service: service, because: input.explain(errors))
            }
        case .absent(let services): try await wait(forNodesOf: services, in: desired, version)
        case .failed(let id, let reason):
            guard await !postpone(id, among: replicas) else { return }
            try await abort(desired, version, monitor.report(failed: id, in: desired, reason))
        }
    }

    /// Waits until one of `services` has a replica on a reachable node, or the app changes. A user waits only while their
    /// daemons may be restarting, and the ``RolloutController`` then takes over.
    private mutating func wait(
        forNodesOf services: Set<String>,
        in desired: DesiredApp,
        _ version: AppVersion
    ) async throws {
        var nodes = await context.nodes()
        if desired.expectsReturn(of: services, among: nodes) {
            return try await context.clock.sleep(for: RolloutMonitor.period)
        }
        if let watcher {
            throw AppError(
                outcome: .waitingForNode,
                "\(desired.absence(of: services.min() ?? "", among: nodes)). \(watcher.outlook)"
            )
        }
        repeat {
            try await context.clock.sleep(for: RolloutMonitor.period)
            nodes = await context.nodes()
        } while context.cache.current.versions[name] == version
            && services.allSatisfy { desired.isAbsent($0, available: nodes.availableIDs) }
        restartDeadlines()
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
                // This comes before the write, so that a driver that takes over repeats it.
                if next.rollout?.stages[run.replica.service]?.steps.isEmpty != false {
                    await context.recordStep(of: run.replica.service, in: desired)
                }
            }
            lastStageProgress = now
            try await write(next, after: version)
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
                let plan = AppPlan(from: nil, to: nil)
                _ = await context.dispatcher.apply(records, plan, on: nodes, .noticed, by: .daemon) { _ in }
            }
            let isRolling =
                replicas != .passed || desired.outdatedReplicas.contains { rollout.stages[$0.service] == nil }
            if isRolling || planner.isBusy(desired) { lastStageProgress = now }
            guard !isRolling else { return false }
            let needed = Set(updated.map(\.id.service)).filter(desired.changesContainers).union(rollout.stages.keys)
            let absent = needed.filter { desired.isAbsent($0, available: available) }
            if desired.canRollBack, !absent.isEmpty, rollout.stages.values.allSatisfy({ $0.run == nil }) {
                try await wait(forNodesOf: absent, in: desired, version)
            } else if let (stuck, limit) = desired.stageDeadline(available: available), now - lastStageProgress >= limit
            {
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
        try await end(DeployEnding(desired: desired, failed: failure.id, reason: reason), version)
    }

    private mutating func abort(
        _ desired: DesiredApp,
        _ version: AppVersion,
        service: String,
        because reason: String
    ) async throws {
        let run = ContainerID.wholeService(service, of: name)
        try await end(DeployEnding(desired: desired, failed: run, reason: reason), version)
    }

    /// Collects the evidence for an ending, and stores the result.
    private mutating func end(_ ending: DeployEnding, _ version: AppVersion) async throws {
        var ending = ending
        // A link can break long before gossip notices, and makes a replica look as if it had stopped answering.
        if ending.desired.isUndecided,
            await context.scheduler.isSilent(Set(ending.desired.assignment.entries.map(\.node)))
        {
            return try await waitForLink(because: "none of its nodes responds")
        }
        await ending.collectEvidence(context)
        // If nothing else speaks against a rollback, let the replicas that may be migrating become ready or fail.
        let start = context.clock.now
        func migrating() -> ContainerID? {
            guard context.cache.current.versions[name] == version else { return nil }
            return ending.starting.first { context.clock.now - start < $0.service.update.progressDeadline }?.id
        }
        if ending.objection == nil, migrating() != nil {
            let message = "the rollback waits for this replica to finish starting, because it may be migrating data"
            while let id = migrating() {
                let node = ending.desired.assignment[id] ?? ""
                progress(SlotProgress(id: id, node: node, state: .running, message: message))
                try await context.clock.sleep(for: RolloutMonitor.period)
                await ending.readStatuses(context)
            }
            await ending.collectEvidence(context)
        }
        try Task.checkCancellation()
        if let services = ending.undecided.nonEmpty {
            return try await wait(forNodesOf: services, in: ending.desired, version)
        }
        failures = []
        hasAborted = true
        let next = ending.next(await context.scheduler.input(for: name))
        context.logger.warning(
            next.failure?.ending == .rolledBack ? "rolling back" : "rollout stopped",
            metadata: ["app": "\(name)", "reason": "\(ending.reason)"]
        )
        try await write(next, after: version)
    }

    private func write(_ next: DesiredApp, after version: AppVersion) async throws {
        try await context.writer.writeStatus(next, after: version, isWatched: watcher != nil)
    }
}

extension DesiredApp {
    /// Whether a deploy or a requested rollback is in progress, and has not failed.
    fileprivate var isUndecided: Bool { rollout?.phase == .starting || rollout?.update != nil }

    fileprivate var placedServices: Set<String> { Set(assignment.entries.map(\.slot.service)) }
}
