import Logging
import StellarCore
import StellarState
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

    init(app: String, command: AppVersion.Write, context: OrchestratorContext, watcher: Watcher?) {
        name = app
        self.command = command
        self.context = context
        self.watcher = watcher
        gate = RolloutGate(now: context.clock.now)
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
                failures = await context.dispatcher.restart(failed.map(\.id), on: desired.assignment, progress)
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
            guard let rollout = desired.rollout else {
                throw AppError(.aborted, "\(desired.rollbackReason); \(name) was rolled back")
            }
            throw AppError(
                .aborted,
                "the rollout of \(name) is paused\(rollout.reason.isEmpty ? "" : ": \(rollout.reason)")"
            )
        }
    }

    private func dispatch(_ desired: DesiredApp, _ version: AppVersion) async -> [SlotFailure] {
        guard let records = context.store.records(of: name), records.version == version else { return [] }
        let plan = AppPlan(from: dispatched?.desired, to: desired)
        let nodes = Set(plan.steps.filter { dispatched == nil || $0.action != .keep }.map(\.node))
        let occasion = (dispatched == nil ? watcher?.command.occasion : nil) ?? .noticed
        let new = Set(updated.map(\.id))
        let outcome = await context.dispatcher.apply(records, plan, on: nodes, occasion) { [progress] event in
            var event = event
            if event.state == .deleting, event.message.isEmpty, !new.contains(event.id) { event.message = "old" }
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
        switch gate.verdict(replicas, now: context.clock.now) {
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
                        message: lost?.whatWaits ?? ""
                    )
                )
            }
            waiting = [:]
            try await write(after: version) { input in
                do { return try desired.nextBatch(input) } catch { return desired.paused(because: "\(error)") }
            }
        case .failed(let id, let reason):
            guard await !postpone(id, among: replicas) else { return }
            let log = replicas.first { $0.id == id }?.status?.output ?? []
            progress(
                SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .failed, message: reason, log: log)
            )
            try await abort(desired, version, SlotFailure(id: id, code: .aborted, reason: reason))
        }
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
        progress(SlotProgress(id: id, node: node, state: .waiting, message: "it waits for \(node): \(problem)"))
        return true
    }

    /// Rolls back or pauses the rollout after a replica has failed. A failure during a rollback always pauses, for the user
    /// to decide.
    private mutating func abort(_ desired: DesiredApp, _ version: AppVersion, _ failure: SlotFailure) async throws {
        failures = []
        let reason = "\(failure.id) does not work: \(failure.reason)"
        let pauses =
            desired.app.service(named: failure.id.service)?.update.onFailure == .pause
            || !desired.rollbackReason.isEmpty
        context.logger.warning(
            pauses ? "rollout paused" : "rolling back",
            metadata: ["app": "\(name)", "reason": "\(reason)"]
        )
        try await write(after: version) { input in
            guard !pauses else { return desired.paused(because: reason) }
            do {
                return try desired.rollback(input, broken: [failure.id], because: reason)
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
        let changing = pinned.services.filter { service in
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
