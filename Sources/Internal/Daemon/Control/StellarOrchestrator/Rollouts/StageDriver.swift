import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Starts, finishes or fails the steps of a rollout's staged services, as ``StagePlanner`` decides.
struct StageDriver {
    /// What the ``RolloutDriver`` must do next.
    enum Action {
        case store(DesiredApp)
        case abort(service: String, reason: String)
        case waitForNodes(services: Set<String>)
        /// Waits for a run or a replica to change.
        case waitForNews
    }

    private let context: OrchestratorContext
    /// The last progress message of each staged service that is waiting.
    private var messages: [String: String] = [:]
    /// When a stage last advanced or had a reason to wait that has its own time limit.
    private var lastProgress: ContinuousClock.Instant

    init(context: OrchestratorContext) {
        self.context = context
        lastProgress = context.clock.now
    }

    mutating func restartDeadline() { lastProgress = context.clock.now }

    /// - Parameters:
    ///   - updated: the replicas that have the new revision.
    ///   - readiness: the verdict about those replicas.
    /// - Returns: nil if the driver should act on `readiness`.
    mutating func advance(
        _ desired: DesiredApp,
        _ version: AppVersion,
        updated: [RolloutGate.Replica],
        readiness: RolloutGate.Verdict,
        _ progress: CommandProgressHandler
    ) async -> Action? {
        guard let stages = desired.rollout?.stages, !stages.isEmpty else { return nil }
        if case .failed = readiness { return nil }
        let now: ContinuousClock.Instant = context.clock.now
        let available: Set<String> = await context.nodes().availableIDs
        let planner: StagePlanner = stagePlanner(for: desired, version, available: available)
        switch planner.verdict(desired) {
        case .advance(let next, let finished):
            await finish(finished, from: desired, to: next, progress)
            lastProgress = now
            return .store(next)
        case .failed(let service, let reason, let output):
            progress(event(.failed, of: service, in: desired, reason, log: output))
            return .abort(service: service, reason: "\(desired.name).\(service): \(reason)")
        case .wait(let reasons):
            for (service, reason) in reasons.sorted(by: { $0.key < $1.key }) where messages[service] != reason {
                progress(event(stages[service]?.run == nil ? .waiting : .running, of: service, in: desired, reason))
            }
            await repeatRequests(of: desired, version, started: planner.runs, available: available)
            let isRolling: Bool =
                readiness != .passed || desired.outdatedReplicas.contains { stages[$0.service] == nil }
            if isRolling || planner.isBusy(desired) { lastProgress = now }
            guard !isRolling else { return nil }
            let needed: Set<String> = Set(updated.map(\.id.service)).filter(desired.changesContainers).union(
                stages.keys
            )
            let absent: Set<String> = needed.filter { desired.isAbsent($0, available: available) }
            if desired.canRollBack, !absent.isEmpty, stages.values.allSatisfy({ $0.run == nil }) {
                return .waitForNodes(services: absent)
            }
            guard let (stuck, limit) = desired.stageDeadline(available: available), now - lastProgress >= limit else {
                return .waitForNews
            }
            let outcome: String = stages[stuck]?.run == nil ? "" : "; the step may still have run"
            let reason: String = "gave up after \(GoDuration.format(limit)) of \(reasons[stuck] ?? "")\(outcome)"
            progress(event(.failed, of: stuck, in: desired, reason))
            return .abort(service: stuck, reason: "\(desired.name).\(stuck): \(reason)")
        }
    }

    private func stagePlanner(for desired: DesiredApp, _ version: AppVersion, available: Set<String>) -> StagePlanner {
        let store: any StoreBackend = context.store
        return StagePlanner(
            runs: store.jobRuns(of: desired.name),
            available: available,
            status: { id in
                desired.assignment[id].flatMap { available.contains($0) ? store.status(of: id, on: $0) : nil }
            },
            nonce: "\(version.command.origin) \(version.command.stamp.rawValue)"
        )
    }

    /// Reports the stages that end and the runs that have succeeded, and records the services whose last step that was.
    private mutating func finish(
        _ runs: [JobRun],
        from desired: DesiredApp,
        to next: DesiredApp,
        _ progress: CommandProgressHandler
    ) async {
        for service in desired.rollout?.stages.keys.sorted() ?? [] where next.rollout?.stages[service] == nil {
            if messages[service] != nil { progress(event(.starting, of: service, in: desired, "")) }
        }
        for run in runs {
            let service: String = run.replica.service
            let message: String = "\(desired.describeStep(of: service)) succeeded"
            progress(event(.stopped, of: service, in: desired, message, log: run.output))
            // This comes before the driver's write, so that a driver that takes over repeats it.
            if next.rollout?.stages[service]?.steps.isEmpty != false {
                await context.recordStep(of: service, in: desired)
            }
        }
    }

    /// A node starts a run only when a driver asks it directly, so ask again until the run has started.
    private func repeatRequests(
        of desired: DesiredApp,
        _ version: AppVersion,
        started runs: [JobRun],
        available: Set<String>
    ) async {
        let requests: [Rollout.Run] = desired.rollout?.stages.values.compactMap(\.run) ?? []
        let unanswered: [Rollout.Run] = requests.filter { request in !runs.contains { $0.request == request.id } }
        guard !unanswered.isEmpty, let records = context.store.records(of: desired.name), records.version == version
        else { return }
        let nodes: Set<String> = available.intersection(unanswered.map(\.node))
        let plan: AppPlan = AppPlan(from: nil, to: nil)
        _ = await context.dispatcher.apply(records, plan, on: nodes, .noticed, by: .daemon) { _ in }
    }

    /// The progress of a stage, which is remembered as reported. It concerns the whole service, so it has the id of a run and
    /// not of a replica, which may be serving meanwhile. A job has no such replica.
    private mutating func event(
        _ state: SlotState,
        of service: String,
        in desired: DesiredApp,
        _ message: String,
        log: [String] = []
    ) -> CommandProgress {
        let first: ContainerID = ContainerID(app: desired.name, service: service, replica: 0)
        let id: ContainerID = desired.app.service(named: service)?.job == nil ? first.run(0) : first
        let node: String = desired.rollout?.stages[service]?.run?.node ?? ""
        messages[service] = state == .stopped ? nil : message
        return .replica(SlotProgress(id: id, node: node, state: state, message: message, log: log))
    }
}
