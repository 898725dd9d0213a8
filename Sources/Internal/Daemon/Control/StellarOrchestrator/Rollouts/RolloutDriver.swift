import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Runs one rolling update: it sends a state to the nodes, gets a verdict about it, and stores the next one. The pure functions
/// of ``DesiredApp`` and ``DeployEnding`` compute those states.
struct RolloutDriver {
    private let name: String
    private let command: AppVersion.Write
    private let context: OrchestratorContext
    private let watcher: RolloutWatcher?
    private var sender: RolloutSender
    private var monitor: RolloutMonitor
    private var stages: StageDriver
    private var pauses: RolloutPauses
    /// The node of each replica that failed because the node is broken. The rollout continues without these replicas, which
    /// are updated when their node recovers.
    private var deferred: [ContainerID: String] = [:]
    /// The nodes that have had their chance to get the new images.
    private var supplied: Set<String> = []
    /// Whether this driver has seen the rollout fail.
    private var hasAborted = false

    init(app: String, command: AppVersion.Write, context: OrchestratorContext, watcher: RolloutWatcher?) {
        name = app
        self.command = command
        self.context = context
        self.watcher = watcher
        sender = RolloutSender(context: context, watcher: watcher)
        monitor = RolloutMonitor(context: context) { watcher?.progress($0) }
        stages = StageDriver(context: context)
        pauses = RolloutPauses(app: app, context: context, watcher: watcher)
    }

    private var progress: CommandProgressHandler { sender.progress }
    private var awaited: [RolloutGate.Replica] { sender.updated.filter { deferred[$0.id] != $0.node } }

    /// Drives the rollout until it has succeeded.
    ///
    /// - Throws: ``AppError`` if the rollout is rolled back, stopped or superseded, or if its user need not wait for a node.
    mutating func run() async throws {
        let context = context
        try await context.observingReplicas { try await run(wokenBy: $0) }
        if let problem = monitor.problem { throw problem }
    }

    private mutating func run(wokenBy alarm: Alarm) async throws {
        while let (desired, version) = try await dispatchLatest(alarm) {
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
            pauses.resetBackoff()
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
            try await context.scheduler.supplyImages(of: desired, to: nodes) { progress(.replica($0)) }
        }
        if let problem {
            guard context.cache.current.versions[name] == version else { return false }
            try await waitForLink(because: "its images have not arrived: \(problem)")
        } else {
            supplied.formUnion(nodes.map(\.id))
            restartDeadlines()
            // A replica that lacked its image must be started again before it is judged.
            if watcher == nil, !sender.failures.isEmpty { sender.reset() }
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

    /// Sends the app's latest desired state to the nodes whose replicas it changes.
    ///
    /// - Returns: the state that was sent and its version; nil if the rollout has succeeded.
    private mutating func dispatchLatest(_ alarm: Alarm) async throws -> (DesiredApp, AppVersion)? {
        while true {
            // Exit if the daemon is shutting down. Replicas fail during shutdown, and those failures must not trigger a
            // rollback.
            try Task.checkCancellation()
            let cache = context.cache.current
            guard let version = cache.versions[name] else { throw AppError.notFound(name) }
            guard version.command == command, let desired = cache.apps[name] else {
                throw AppError.superseded(name, by: version.command, in: cache)
            }
            if sender.sent?.version != version {
                let isNewFailure: Bool = sender.sent?.desired.failure != desired.failure
                await send(desired, version, alarm)
                // What follows a failure gets a full `progress_deadline`.
                if isNewFailure {
                    monitor = RolloutMonitor(
                        context: context,
                        shownAsReady: sender.versions.keptOld,
                        progress: progress
                    )
                } else {
                    monitor.progress = progress
                }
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
            if !hasAborted { progress(.replica(SlotProgress(id: failure.replica, state: .failed))) }
            throw await RolloutFailureReport(desired: desired, failure: failure, context: context).error(
                of: watcher?.command
            )
        }
    }

    /// Sends a state to the nodes, and waits until they have applied it.
    private mutating func send(_ desired: DesiredApp, _ version: AppVersion, _ alarm: Alarm) async {
        let updated: [RolloutGate.Replica] = sender.updated
        let onlyRemoves: Bool =
            desired.isUndecided && desired.isLastBatch && desired.untestedReplicas.isEmpty
            && desired.updatedReplicas.map(\.id) == updated.map(\.id)
        guard onlyRemoves, await monitor.readiness(of: monitor.reachable(updated)) == .passed else {
            return await sender.send(desired, version)
        }
        // The new version serves alone while the old replicas drain, which can take many seconds.
        await withTaskGroup(of: Void.self) { group in
            group.addTask { [monitor] in await monitor.reportWatch(of: updated, in: desired, alarm) }
            await sender.send(desired, version)
            group.cancelAll()
        }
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
        let isLast: Bool = desired.isLastBatch
        let untested: Set<ContainerID> = desired.untestedReplicas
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
            try await storeNextBatch(desired, version, replicas, alarm)
        case .absent(let services): try await wait(forNodesOf: services, in: desired, version)
        case .failed(let id, let reason):
            guard await !postpone(id, among: replicas) else { return }
            try await abort(desired, version, monitor.report(failed: id, in: desired, reason))
        }
    }

    /// Stores the batch that follows one that has passed, unless its services must wait for a watch.
    private mutating func storeNextBatch(
        _ desired: DesiredApp,
        _ version: AppVersion,
        _ replicas: [RolloutGate.Replica],
        _ alarm: Alarm
    ) async throws {
        let input: PlacementInput = await context.scheduler.input(for: name)
        let watchEnds: [String: ContinuousClock.Instant] = monitor.firstWatchEnds(of: replicas)
        var evidence: BatchEvidence = await BatchEvidence(about: desired, context)
        evidence.unwatched = Set(watchEnds.keys)
        // A replica may have failed while the nodes were asked. The next pass acts on that.
        let latest: [RolloutGate.Replica] = await monitor.reachable(replicas)
        guard monitor.readiness(of: latest) == .passed else { return }
        do {
            let next: DesiredApp = try desired.nextBatch(input, given: evidence)
            guard next == desired, let end = watchEnds.values.min() else {
                return try await write(next, after: version)
            }
            alarm.set(min(end, context.clock.now + RolloutMonitor.period))
            await alarm.wait()
        } catch let errors as PlacementErrors {
            let service: String = errors.errors.first?.service ?? desired.outdatedReplicas.min()?.service ?? ""
            try await abort(desired, version, service: service, because: input.explain(errors))
        }
    }

    /// Takes the next step of the staged services.
    ///
    /// - Returns: false if the caller should act on `readiness`, the verdict about the updated replicas.
    private mutating func advanceStages(
        _ desired: DesiredApp,
        _ version: AppVersion,
        given readiness: RolloutGate.Verdict,
        _ alarm: Alarm
    ) async throws -> Bool {
        let (updated, progress): ([RolloutGate.Replica], CommandProgressHandler) = (sender.updated, self.progress)
        guard let action = await stages.advance(desired, version, updated: updated, readiness: readiness, progress)
        else {
            return false
        }
        switch action {
        case .store(let next): try await write(next, after: version)
        case .abort(let service, let reason): try await abort(desired, version, service: service, because: reason)
        case .waitForNodes(let services): try await wait(forNodesOf: services, in: desired, version)
        case .waitForNews:
            alarm.set(context.clock.now + RolloutMonitor.period)
            await alarm.wait()
        }
        return true
    }

    // MARK: Waiting

    private mutating func wait(
        forNodesOf services: Set<String>,
        in desired: DesiredApp,
        _ version: AppVersion
    ) async throws {
        if try await pauses.wait(forNodesOf: services, in: desired, version) { restartDeadlines() }
    }

    private mutating func waitForLink(because reason: String) async throws {
        try await pauses.waitForLink(because: reason)
        restartDeadlines()
    }

    /// Keeps the time of a wait from counting against the release.
    private mutating func restartDeadlines() {
        monitor = RolloutMonitor(context: context, progress: progress)
        stages.restartDeadline()
    }

    /// Runs slow work, such as a transfer, for which a newer command must not wait.
    private func unlessReplaced<Value: Sendable>(
        giving substitute: Value,
        _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        try await race(body) { [context, name, command] in
            try await context.observingReplicas { alarm in
                while context.cache.current.versions[name]?.command == command {
                    await alarm.wait()
                    try Task.checkCancellation()
                }
            }
            return substitute
        }
    }

    // MARK: Failures

    /// The first of the sender's failures that counts. The monitor judges a replica that may have exited for lack of a dependency.
    private mutating func startFailure(among replicas: [RolloutGate.Replica]) -> SlotFailure? {
        sender.failures.removeAll { failure in
            failure.hasRun && replicas.first { $0.id == failure.id }?.unprovenDependency(among: replicas) != nil
        }
        return sender.failures.first { failure in replicas.contains { $0.id == failure.id } }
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
        progress(
            .replica(SlotProgress(id: id, node: node, state: .waiting, message: "waiting for \(node): \(problem)"))
        )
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
        try await ending.waitForMigrations(at: version, context, progress)
        try Task.checkCancellation()
        if let services = ending.undecided.nonEmpty {
            return try await wait(forNodesOf: services, in: ending.desired, version)
        }
        sender.failures = []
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

    /// Whether every replica has the new revision, and no service waits in a stage.
    fileprivate var isLastBatch: Bool { outdatedReplicas.isEmpty && rollout?.stages.isEmpty == true }

    fileprivate var placedServices: Set<String> { Set(assignment.entries.map(\.slot.service)) }
}
