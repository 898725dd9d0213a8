import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Decides whether a change works. Every command that starts replicas goes through these steps:
///
///     ready ─▶ answers ─▶ routed ─▶ (next batch …) ─▶ watched ─▶ confirmed by the nodes ─▶ URLs work
///
/// A step passes only on evidence, has a deadline, and keeps checking the steps before it. ``RolloutDriver`` turns the verdicts
/// into batches and rollbacks. A change with nothing to roll back to, such as a new app, only waits for the last verdict.
struct RolloutMonitor {
    /// The step that must pass.
    enum Goal {
        /// The replicas are ready.
        case ready
        /// The replicas answer on their URLs and ports, and may get visitors.
        case tested
        /// Old replicas may stop.
        case nextBatch
        /// The replicas have been watched, and the reachable nodes route to them.
        case routed
        /// The app's URLs work too.
        case serving
    }

    enum Verdict {
        /// Ask again with the latest state. The monitor has already waited.
        case pending
        case passed
        /// The id is that of a run if the failure concerns the whole service.
        case failed(ContainerID, String)
        /// These changed services have no replica on a reachable node, and could still be rolled back.
        case absent(Set<String>)
    }

    /// How often to check for failed nodes and deadlines while no replica status changes.
    static let period = Duration.seconds(1)
    /// The pauses before a request to a replica or a node is repeated. Nothing announces that it would now succeed.
    private static let retryDelays: Backoff = Backoff(from: .milliseconds(25), to: .milliseconds(250))

    /// A problem that a rollback would not fix. The change stays, but its command must fail.
    private(set) var problem: AppError?

    private let context: OrchestratorContext
    var progress: CommandProgressHandler
    private var gate: RolloutGate
    private var endpoints: EndpointCheck
    private let live: LiveCheck
    /// The last of the ``retryDelays`` since a replica became ready.
    private var retryDelay: Duration?
    private var routeWait = NodeWait()
    private var statusWait = NodeWait()
    /// The placement of the replicas whose statuses were fetched from their nodes after the watch period.
    private var refreshed: [ContainerID: String] = [:]
    private var firstURLRequest: ContinuousClock.Instant?
    /// The last progress message of each replica that is not ready.
    private var waiting: [ContainerID: String] = [:]
    private var shownAsReady: Set<ContainerID>

    init(context: OrchestratorContext, shownAsReady: Set<ContainerID> = [], progress: @escaping CommandProgressHandler)
    {
        self.shownAsReady = shownAsReady
        self.context = context
        self.progress = progress
        gate = RolloutGate(now: context.clock.now)
        endpoints = EndpointCheck(context: context)
        live = LiveCheck(context: context)
    }

    /// The replicas that are on reachable nodes, with their latest statuses.
    func reachable(_ replicas: [RolloutGate.Replica]) async -> [RolloutGate.Replica] {
        let available = await context.nodes().availableIDs
        return replicas.filter { available.contains($0.node) }.map { replica in
            var replica = replica
            replica.status = context.store.status(of: replica.id, on: replica.node)
            return replica
        }
    }

    /// Checks the first step without waiting.
    mutating func readiness(of reachable: [RolloutGate.Replica]) -> RolloutGate.Verdict {
        gate.verdict(reachable, now: context.clock.now)
    }

    /// See ``RolloutGate/firstWatchEnds(of:now:)``.
    func firstWatchEnds(of reachable: [RolloutGate.Replica]) -> [String: ContinuousClock.Instant] {
        gate.firstWatchEnds(of: reachable, now: context.clock.now)
    }

    /// Reports that the release is live, or that a replica has failed, until the watch ends or the task is cancelled.
    ///
    /// It decides nothing, so it works on a copy of the monitor. The copies share one ``LiveCheck``.
    ///
    /// - Parameter changed: all replicas that the change starts.
    func reportWatch(of changed: [RolloutGate.Replica], in desired: DesiredApp, _ alarm: Alarm) async {
        var copy: RolloutMonitor = self
        while !Task.isCancelled {
            let replicas: [RolloutGate.Replica] = await reachable(changed)
            let readiness: RolloutGate.Verdict = copy.readiness(of: replicas)
            if case .failed(let id, let reason) = readiness {
                return show(SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .failed, message: reason))
            }
            guard let end = copy.liveWatchEnd(of: replicas, among: changed) else { return }
            live.advance(replicas, given: readiness, of: desired, until: end, alarm, progress)
            _ = await wait(for: alarm, until: end)
        }
    }

    /// The end of the watch, if the release may be called live before it.
    private func liveWatchEnd(
        of reachable: [RolloutGate.Replica],
        among changed: [RolloutGate.Replica]
    ) -> ContinuousClock.Instant? {
        guard reachable.count == changed.count, gate.ignoredFailure == nil else { return nil }
        return gate.watchEnd(of: reachable, now: context.clock.now)
    }

    /// Checks the steps up to `goal`.
    ///
    /// - Parameters:
    ///   - changed: the replicas that the change has started so far.
    ///   - alarm: wakes when a status or the app changes.
    mutating func check(
        _ changed: [RolloutGate.Replica],
        of desired: DesiredApp,
        until goal: Goal,
        _ alarm: Alarm
    ) async throws -> Verdict {
        let replicas = await reachable(changed)
        let now = context.clock.now
        let readiness = gate.verdict(replicas, now: now)
        let watchEnd = gate.watchEnd(of: replicas, now: now)
        if case .failed(let id, let reason) = readiness { return .failed(id, reason) }
        if goal == .serving, let end = liveWatchEnd(of: replicas, among: changed) {
            live.advance(replicas, given: readiness, of: desired, until: end, alarm, progress)
        }
        if case .wait(let ids) = readiness {
            reportEarly(replicas, given: readiness)
            for replica in replicas where ids.contains(replica.id) {
                if await endpoints.contradictsNewCheck(of: replica) {
                    return .failed(
                        replica.id,
                        "it answers on its URL, but its new health check fails: \(replica.status?.healthReason ?? "")"
                    )
                }
                if !replica.isWorking { shownAsReady.remove(replica.id) }
                report(waiting: replica.id, in: desired, gate.waitMessage(for: replica, now: now))
            }
            return await wait(for: alarm, until: gate.nextReady)
        }

        let watched = Set(replicas.filter { gate.watchEnd(of: [$0], now: now) != nil }.map(\.id))
        let responses =
            desired.rollout?.isFirstStart == false && goal != .ready
            ? await endpoints.verdict(replicas, watched: watched, of: desired) : .passed
        try Task.checkCancellation()
        if case .failed(let id, let reason) = responses { return .failed(id, reason) }
        if case .wait(let ids) = responses {
            for id in ids {
                report(waiting: id, in: desired, "waiting for it to answer on its URLs and published ports")
            }
            return try await retry()
        }
        for replica in replicas { report(ready: replica) }
        await reportUnreachable(changed)

        if goal == .ready || goal == .tested { return .passed }
        if goal != .nextBatch, let watchEnd { return await wait(for: alarm, until: watchEnd) }
        if !changed.isEmpty, await isRoutingToOldReplicas(of: desired) { return try await retry() }
        if goal == .nextBatch { return .passed }

        // The lack of bad news is no evidence: the node may have failed a moment ago.
        let stale = replicas.filter { $0.isWatched && refreshed[$0.id] != $0.node }
        guard stale.isEmpty else { return await refresh(stale, of: desired) ? .pending : try await retry() }
        return try await conclude(desired, changed: changed, ready: replicas, checksURLs: goal == .serving)
    }

    /// Shows a failed replica with its last log lines.
    func report(failed id: ContainerID, in desired: DesiredApp, _ reason: String) async -> SlotFailure {
        let log = await context.dispatcher.lastLines(of: id, on: desired.assignment)
        show(SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .failed, message: reason, log: log))
        return SlotFailure(id: id, code: .aborted, reason: reason, log: log, hasRun: true)
    }

    // MARK: Evidence from the nodes

    /// Whether old replicas must keep running, because a node does not route to the new ones yet.
    private mutating func isRoutingToOldReplicas(of desired: DesiredApp) async -> Bool {
        // A replica that is replaced in place keeps its address.
        let old: [DesiredReplica] = desired.replicas.filter { $0.standing == .outdated && $0.declared.canOverlap }
        guard let first = old.first?.id, desired.canRollBack || old.contains(where: \.declared.isExposed),
            desired.rollout?.isFirstStart == false
        else { return false }
        let clients = desired.assignment.entries.filter { entry in
            old.contains { $0.id.service != entry.slot.service }
        }
        let stale = await confirmRoutes(of: desired, includingStoppedDaemons: true).filter { node, _ in
            old.contains(where: \.declared.isExposed) || clients.contains { $0.node == node }
        }
        for node in stale.filter(\.value.isOutage).keys.sorted() where routeWait.starts[node] == nil {
            let message =
                "kept for up to \(GoDuration.format(NodeWait.silenceTimeout)), because \(node) still routes to it"
            show(SlotProgress(id: first, node: desired.assignment[first] ?? "", state: .running, message: message))
        }
        if routeWait.continues(for: stale, now: context.clock.now) { return true }
        for node in routeWait.starts.keys.sorted() {
            let warning =
                "\(node) missed this deploy; requests to \(first.app) through that node may fail until it recovers"
            progress(.warning(warning))
        }
        return false
    }

    /// Fetches the statuses of replicas from their nodes. Returns false if that must be repeated.
    private mutating func refresh(_ replicas: [RolloutGate.Replica], of desired: DesiredApp) async -> Bool {
        guard let records = context.store.records(of: desired.app.name) else { return false }
        let plan = AppPlan(from: desired, to: desired)
        let outcome = await context.dispatcher.apply(
            records,
            plan,
            on: Set(replicas.map(\.node)),
            .noticed,
            by: .daemon
        ) { _ in }
        let silent = replicas.filter { outcome.unreachable.contains($0.id) }.map {
            ($0.node, StellarError(.unavailable, "no response"))
        }
        if statusWait.continues(for: Dictionary(silent) { first, _ in first }, now: context.clock.now) { return false }
        for replica in replicas { refreshed[replica.id] = replica.node }
        return true
    }

    /// Has the nodes that route to the app update their firewalls and proxies. Returns the error of each that did not.
    mutating func confirmRoutes(
        of desired: DesiredApp,
        includingStoppedDaemons: Bool
    ) async -> [String: StellarError] {
        let nodes = context.cache.current.nodesRouting(to: desired, among: await context.nodes()).filter {
            $0.isAvailable || includingStoppedDaemons && $0.lastSeen < NodeView.leaveGrace
        }
        let errors = await context.environment.confirmRoutes(of: desired, on: nodes)
        for node in await context.nodes().availableIDs where errors[node] == nil { routeWait.starts[node] = nil }
        return errors
    }

    /// The last steps, for replicas that are ready and have been watched.
    private mutating func conclude(
        _ desired: DesiredApp,
        changed: [RolloutGate.Replica],
        ready: [RolloutGate.Replica],
        checksURLs: Bool
    ) async throws -> Verdict {
        // `apps create` and `scale` skip this for an app without URLs or published ports. A connection from another
        // container waits until the service address has a replica.
        let asksNodes =
            desired.rollout != nil || changed.contains(where: \.isWatched)
            || desired.services.contains(where: \.isExposed)
        let unconfirmed = asksNodes ? await confirmRoutes(of: desired, includingStoppedDaemons: false) : [:]
        var evidence = RolloutEvidence(
            desired: desired,
            changed: Set(changed.map(\.id.service)).filter(desired.changesContainers),
            nodes: await context.nodes().withoutSites(otherThan: desired.app.site?.name),
            unconfirmed: unconfirmed
        )
        // A node may have left or returned during the requests.
        guard await reachable(changed).map(\.id) == ready.map(\.id),
            !routeWait.continues(for: evidence.unrouted, now: context.clock.now)
        else {
            return try await retry()
        }
        if desired.expectsReturn(of: evidence.untested, among: evidence.nodes) {
            return await wait(for: Alarm(clock: context.clock), until: nil)
        }
        if desired.canRollBack, !evidence.untested.isEmpty { return .absent(evidence.untested) }

        let start = firstURLRequest ?? context.clock.now
        firstURLRequest = start
        // The requests go through this node's proxy.
        if checksURLs, unconfirmed[context.node.id] == nil, !evidence.isAllAbsent {
            evidence.add(await context.environment.checkURLs(of: desired))
        }
        try Task.checkCancellation()
        guard await readiness(of: reachable(changed)) == .passed else { return .pending }
        let failure = evidence.urlFailure
        if let failure {
            guard context.clock.now - start >= failure.grace else {
                return await wait(for: Alarm(clock: context.clock), until: nil)
            }
            if failure.rollsBack { return .failed(failure.id, failure.reason) }
            show(SlotProgress(id: failure.id, state: .failed, message: failure.reason))
        }
        problem = failure.map { AppError(.aborted, $0.reason) } ?? evidence.nodeProblem
        if let (id, reason) = gate.ignoredFailure {
            _ = await report(failed: id, in: desired, reason)
            problem = AppError(
                .aborted,
                "\(id) failed: \(reason). The deploy went on, because its failure action is continue"
            )
        }
        firstURLRequest = nil
        let waived = Set(ready.filter { $0.status?.isCheckWaived == true }.map(\.id.service)).sorted().map { service in
            let name = "\(desired.name).\(service)"
            return CommandProgress.warning(
                "\(name) has never passed its health check, so the check was not waited for. See: \(Remedy("why", name))"
            )
        }
        for finding in evidence.findings + waived { progress(finding) }
        return .passed
    }

    // MARK: Waiting and progress

    private func show(_ event: SlotProgress) { progress(.replica(event)) }

    private mutating func retry() async throws -> Verdict {
        let delay: Duration = Self.retryDelays.delay(after: retryDelay)
        retryDelay = delay
        try await context.clock.sleep(for: delay)
        return .pending
    }

    private func wait(for alarm: Alarm, until time: ContinuousClock.Instant?) async -> Verdict {
        let nextCheck = context.clock.now + Self.period
        alarm.set(min(time ?? nextCheck, nextCheck))
        await alarm.wait()
        return .pending
    }

    private mutating func report(waiting id: ContainerID, in desired: DesiredApp, _ message: String) {
        guard !shownAsReady.contains(id), waiting.updateValue(message, forKey: id) != message else { return }
        show(SlotProgress(id: id, node: desired.assignment[id] ?? "", state: .starting, message: message))
    }

    /// Drops the nodes' reports that these replicas are running. A monitor reports that once they are ready.
    static func deferringReadiness(
        of ids: Set<ContainerID>,
        _ progress: @escaping CommandProgressHandler
    ) -> ProgressHandler {
        { event in if event.state != .running || !ids.contains(event.id) { progress(.replica(event)) } }
    }

    /// Shows the replicas that are ready while others are not, unless their URLs and ports have yet to be tried.
    mutating func reportEarly(_ replicas: [RolloutGate.Replica], given verdict: RolloutGate.Verdict) {
        if case .failed = verdict { return }
        for replica in replicas {
            if case .wait(let pending) = verdict, pending.contains(replica.id) { continue }
            if !replica.service.isExposed { report(ready: replica) }
        }
    }

    private mutating func report(ready replica: RolloutGate.Replica) {
        guard replica.isWorking, shownAsReady.insert(replica.id).inserted else { return }
        waiting[replica.id] = nil
        retryDelay = nil
        let state: SlotState = replica.status?.hasCompleted == true ? .stopped : .running
        show(SlotProgress(id: replica.id, node: replica.node, state: state))
    }

    private mutating func reportUnreachable(_ replicas: [RolloutGate.Replica]) async {
        for node in await context.nodes() where !node.isAvailable {
            for replica in replicas where replica.node == node.id && waiting.removeValue(forKey: replica.id) != nil {
                show(SlotProgress(id: replica.id, node: node.id, state: .waiting, message: node.waitingMessage))
            }
        }
    }
}

/// Limits the time that each node gets to recover from errors.
private struct NodeWait {
    /// For a node that does not respond. A daemon restarts well within this time.
    static let silenceTimeout = NodeView.leaveGrace
    /// For a node that responds with an error.
    private static let errorTimeout = Duration.seconds(5)

    var starts: [String: ContinuousClock.Instant] = [:]

    /// Whether any of the nodes with these errors has time left.
    mutating func continues(for errors: [String: StellarError], now: ContinuousClock.Instant) -> Bool {
        starts.merge(errors.mapValues { _ in now }) { first, _ in first }
        return errors.contains { now - (starts[$0] ?? now) < ($1.isOutage ? Self.silenceTimeout : Self.errorTimeout) }
    }
}

extension RolloutMonitor {
    /// Waits for a change that has nothing to roll back to. A replica that fails stays in place.
    ///
    /// - Parameters:
    ///   - ids: the replicas that their nodes were just asked to run.
    ///   - areWatched: whether new replicas must keep working for a while. Otherwise one without a check is ready once it runs.
    ///   - command: the wait ends if this is no longer the app's latest command; nil waits regardless.
    /// - Returns: the first replica that fails.
    /// - Throws: ``AppError`` if there is a ``problem``, the app is deleted or the command is superseded.
    mutating func wait(
        for ids: [ContainerID],
        areWatched: Bool = false,
        of app: String,
        until goal: Goal,
        after command: AppVersion.Write?
    ) async throws -> SlotFailure? {
        let context = context
        let all = context.cache.current.apps[app]?.replicas(among: ids, areWatched: areWatched) ?? []
        let unproven = all.filter {
            !$0.isProven(by: context.store.status(of: $0.id, on: $0.node), now: context.clock.unixSeconds)
        }.map(\.id)
        for replica in await reachable(all) where !unproven.contains(replica.id) { report(ready: replica) }
        guard !unproven.isEmpty || goal != .ready else { return nil }
        return try await context.observingReplicas { alarm in
            while true {
                try Task.checkCancellation()
                let cache = context.cache.current
                if let command, let latest = cache.versions[app]?.command, latest != command {
                    throw AppError.superseded(app, by: latest, in: cache)
                }
                let desired = try cache.desired(app)
                let replicas = desired.replicas(among: unproven, areWatched: areWatched)
                switch try await check(replicas, of: desired, until: goal, alarm) {
                case .pending: continue
                case .failed(let id, let reason): return await report(failed: id, in: desired, reason)
                case .absent:
                    throw AppError(outcome: .waitingForNode, "\(app) is waiting for a node; see: \(Remedy("why", app))")
                case .passed:
                    if let problem { throw problem }
                    return nil
                }
            }
        }
    }
}
