import Logging
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Runs one rolling update: dispatches a batch, waits until its replicas are ready, and writes the next batch.
struct RolloutDriver {
    /// The user who is waiting for the outcome.
    struct Watcher: Sendable {
        var command: AppCommand
        var progress: ProgressHandler
    }

    /// How often the driver checks for failed nodes and an expired `progress_deadline` while no replica status changes.
    private static let period = Duration.seconds(1)

    private let name: String
    private let command: AppVersion.Write
    private let context: OrchestratorContext
    private let watcher: Watcher?
    private var gate: RolloutGate
    /// The desired state that this driver last sent to the nodes.
    private var dispatched: (desired: DesiredApp, version: AppVersion)?
    /// The replicas that have the new revision in the state last sent to the nodes (``dispatched``).
    private var updated: [RolloutGate.Replica] = []
    /// The replicas that the last dispatch could not start.
    private var failures: [SlotFailure] = []
    /// The last progress message sent for each replica that is not ready, to avoid sending the same message again.
    private var waiting: [ContainerID: String] = [:]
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
        gate = RolloutGate(now: context.clock.now)
        lastStageProgress = context.clock.now
    }

    /// Drives the rollout until it has succeeded.
    ///
    /// - Throws: ``AppError`` if the rollout is rolled back, paused or superseded.
    mutating func run() async throws {
        let context = context
        try await context.observingReplicas { try await run(wokenBy: $0) }
    }

    private mutating func run(wokenBy alarm: Alarm) async throws {
        // After `sctl apps rollout resume`, restart the failed replicas once, because the user may have fixed the cause.
        var retriesFailed = watcher?.command == .rollout(name, .resume)
        while let (desired, version) = try await dispatchLatest() {
            let available = await context.nodes().availableIDs
            var replicas = updated.filter { available.contains($0.node) && deferred[$0.id] != $0.node }
            for (index, replica) in replicas.enumerated() {
                replicas[index].status = context.store.status(of: replica.id, on: replica.node)
            }
            if retriesFailed {
                retriesFailed = false
                let failed = replicas.filter { [.known(.failed), .known(.restarting)].contains($0.status?.state) }
                failures = await context.dispatcher.restart(failed.map(\.id), on: desired.assignment, progress).failures
            } else if let failure = failures.first(where: { failure in replicas.contains { $0.id == failure.id } }),
                desired.app.service(named: failure.id.service)?.update.onFailure != .proceed
            {
                if await !postpone(failure.id, among: replicas) { try await abort(desired, version, failure) }
            } else {
                try await advance(desired, version, replicas, alarm)
            }
        }
    }

    private var progress: ProgressHandler {
        { [watcher] event in watcher?.progress(event) }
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
                failures = await dispatch(desired, version)
                // When a rollback starts, reset the readiness gate, so that the rollback gets a full `progress_deadline`.
                if dispatched?.desired.rollbackReason != desired.rollbackReason {
                    gate = RolloutGate(now: context.clock.now)
                }
                dispatched = (desired, version)
                updated = desired.updatedReplicas
                continue
            }
            if desired.rollout?.state == .running { return (desired, version) }
            // If a user is waiting and another node ended the rollout, record the outcome as reported before returning it.
            // No other rollout status can then override what the user was told.
            if watcher != nil, context.store.records(of: name)?.isReported == false {
                try await context.writer.writeStatus(desired, after: version, isWatched: true)
                continue
            }
            if desired.hasSucceeded { return nil }
            reportFailure(desired.rollout?.reason ?? desired.rollbackReason)
            guard let rollout = desired.rollout else {
                let isReachable = await context.nodes().availableIDs.isSuperset(
                    of: desired.assignment.entries.map(\.node)
                )
                let state =
                    isReachable
                    ? "which is still running"
                    : "but some of its nodes are unreachable and have not received the rollback yet"
                throw AppError(
                    .aborted,
                    "\(desired.rollbackReason). \(name) was rolled back to its previous version, \(state)"
                )
            }
            if rollout.isFirstDeploy, !rollout.reason.isEmpty {
                throw AppError(
                    .aborted,
                    "\(rollout.reason). Fix that and deploy again, or remove the app: sctl rm \(name)"
                )
            }
            throw AppError(
                .aborted,
                "the rollout of \(name) is paused\(rollout.reason.isEmpty ? "" : ": \(rollout.reason)")"
            )
        }
    }

    /// Tells the user about a failure that this driver did not see itself, because another node drove that part of the rollout.
    ///
    /// - Parameter reason: starts with the name of the replica or service, unless a user paused or undid the rollout.
    private func reportFailure(_ reason: String) {
        guard !hasAborted, let failed = Selection(String(reason.prefix { $0 != " " && $0 != ":" })), failed.app == name,
            let service = failed.service
        else { return }
        let id = ContainerID(app: name, service: service, replica: failed.replica ?? 0)
        progress(SlotProgress(id: failed.replica == nil ? id.run(0) : id, state: .failed))
    }

    private func dispatch(_ desired: DesiredApp, _ version: AppVersion) async -> [SlotFailure] {
        guard let records = context.store.records(of: name), records.version == version else { return [] }
        let plan = AppPlan(from: dispatched?.desired, to: desired)
        let nodes = Set(plan.steps.filter { dispatched == nil || $0.action != .keep }.map(\.node))
        let occasion = (dispatched == nil ? watcher?.command.occasion : nil) ?? .noticed
        let new = Set(updated.map(\.id))
        let outcome = await context.dispatcher.apply(records, plan, on: nodes, occasion) { [progress] event in
            var event = event
            if event.state == .deleting, event.message.isEmpty, !new.contains(event.id) {
                event.message = "old version"
            }
            progress(event)
        }
        // A node has a newer command for the app. Fetch that command, so that `dispatchLatest` sees it and ends this
        // rollout.
        if outcome.superseded != nil { await context.dispatcher.catchUp(name) }
        return outcome.failures
    }

    /// Writes the next batch if all updated replicas are ready.
    private mutating func advance(
        _ desired: DesiredApp,
        _ version: AppVersion,
        _ replicas: [RolloutGate.Replica],
        _ alarm: Alarm
    ) async throws {
        let verdict = gate.verdict(replicas, now: context.clock.now)
        if try await advanceStages(desired, version, given: verdict, alarm) { return }
        switch verdict {
        case .wait(let ids):
            for replica in replicas where ids.contains(replica.id) {
                let message = gate.waitMessage(for: replica, now: context.clock.now)
                guard waiting.updateValue(message, forKey: replica.id) != message else { continue }
                progress(SlotProgress(id: replica.id, node: replica.node, state: .starting, message: message))
            }
            let nextCheck = context.clock.now + Self.period
            alarm.set(min(gate.nextReady ?? nextCheck, nextCheck))
            await alarm.wait()
        case .passed:
            let unavailable = await context.nodes().filter { !$0.isAvailable }
            for id in waiting.keys.sorted() {
                let node = desired.assignment[id] ?? ""
                let lost = unavailable.first { $0.id == node }
                progress(
                    SlotProgress(
                        id: id,
                        node: node,
                        state: lost == nil ? .running : .waiting,
                        message: lost?.waitingMessage ?? ""
                    )
                )
            }
            waiting = [:]
            try await write(after: version) { input in
                do { return try desired.nextBatch(input) } catch { return desired.paused(because: "\(error)") }
            }
        case .failed(let id, let reason):
            guard await !postpone(id, among: replicas) else { return }
            let log = watcher == nil ? [] : await context.dispatcher.lastLines(of: id, on: desired.assignment)
            progress(
                SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .failed, message: reason, log: log)
            )
            try await abort(desired, version, SlotFailure(id: id, code: .aborted, reason: reason))
        }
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
            let isRolling = replicas != .passed || rollout.slots.contains { rollout.stages[$0.service] == nil }
            if isRolling || planner.isBusy(desired) { lastStageProgress = now }
            guard !isRolling else { return false }
            if let stuck = desired.blockingStage,
                let limit = desired.app.service(named: stuck)?.update.progressDeadline,
                now - lastStageProgress >= limit
            {
                let outcome = rollout.stages[stuck]?.run == nil ? "" : "; the step may still have run"
                let reason = "gave up after \(GoDuration.format(limit)) of \(messages[stuck] ?? "")\(outcome)"
                report(.failed, of: stuck, in: desired, reason)
                try await abort(desired, version, service: stuck, because: "\(name).\(stuck): \(reason)")
            } else {
                alarm.set(now + Self.period)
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
        waiting[id] = nil
        progress(SlotProgress(id: id, node: node, state: .waiting, message: "waiting for \(node): \(problem)"))
        return true
    }

    private mutating func abort(_ desired: DesiredApp, _ version: AppVersion, _ failure: SlotFailure) async throws {
        let reason = "\(failure.id) failed: \(failure.reason)"
        try await abort(desired, version, service: failure.id.service, broken: [failure.id], because: reason)
    }

    /// Rolls back or pauses the rollout after a replica or a step has failed. A first deploy and a rollback have nothing to go
    /// back to, so they pause.
    private mutating func abort(
        _ desired: DesiredApp,
        _ version: AppVersion,
        service: String,
        broken: Set<ContainerID> = [],
        because reason: String
    ) async throws {
        failures = []
        hasAborted = true
        let pauses =
            desired.app.service(named: service)?.update.onFailure == .pause
            || !desired.rollbackReason.isEmpty || desired.rollout?.isFirstDeploy == true
        context.logger.warning(
            pauses ? "rollout paused" : "rolling back",
            metadata: ["app": "\(name)", "reason": "\(reason)"]
        )
        try await write(after: version) { input in
            guard !pauses else { return desired.paused(because: reason, failed: service) }
            do {
                return try desired.rollback(input, broken: broken, because: reason)
            } catch {
                return desired.paused(because: "\(reason); cannot roll back: \(error)")
            }
        }
    }

    private func write(after version: AppVersion, _ next: (PlacementInput) -> DesiredApp) async throws {
        let desired = next(await context.scheduler.input(for: name))
        try await context.writer.writeStatus(desired, after: version, isWatched: watcher != nil)
    }
}

extension DesiredApp {
    /// The replicas that already have the new revision, in the services that the rollout changes. The rollout waits for
    /// these replicas to become ready.
    fileprivate var updatedReplicas: [RolloutGate.Replica] {
        let (old, pinned) = (rollout?.slots ?? [], pinned)
        let former = (rollout?.former ?? []).map { $0.app.pinned(to: $0.images) }
        let changing = pinned.services.filter { $0.job == nil && rollout?.stages[$0.name] == nil }.filter { service in
            old.contains { $0.service == service.name }
                || former.contains { $0.service(named: service.name) != service }
        }
        let replicas = changing.flatMap { service in
            let specification = SpecificationHash(of: service)
            return assignment.entries.filter { id, _ in
                id.service == service.name && !old.contains(id)
            }
            .map { RolloutGate.Replica(id: $0.slot, node: $0.node, service: service, specification: specification) }
        }
        return replicas.sorted { $0.id < $1.id }
    }
}
