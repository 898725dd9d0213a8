import Logging
package import StellarCore
package import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Starts the job runs of this node, and keeps their history. ``JobPlanner`` decides, and a ``RunSupervisor`` carries out each
/// run.
actor JobRunner {
    /// How long a node must have had a job before it starts a scheduled run. The job's previous node may just have started that
    /// run, and its record needs time to arrive.
    private static let handoverDelay = Duration.seconds(5)
    /// The longest pause while this node has a schedule, so that a change of the wall clock is noticed.
    private static let period = Duration.seconds(30)
    /// How often the node of an `@addresses` job looks for changes. This causes no traffic while all addresses are healthy.
    private static let addressPeriod = Duration.seconds(3)

    private nonisolated let controller: Controller
    /// A separate loop, so that slow probes do not delay other jobs.
    private nonisolated let addressController: Controller
    private var addressTriggers: [ContainerID: AddressTrigger] = [:]
    /// Held from choosing a run's number until its record is written.
    private let lock = KeyedLock<String>()
    /// The runs in progress on this node, by container. An alarm wakes the run's supervisor.
    private var supervised: [ContainerID: Alarm] = [:]
    /// The requests that a rollout driver has sent to this node. A request that arrives only by replication is not started,
    /// because it may be from a deploy that ended while this node was unreachable.
    private var dispatched: [String: Set<String>] = [:]
    /// Since when this node has been entitled to each schedule.
    private var ownedSince: [ContainerID: ContinuousClock.Instant] = [:]

    init(clock: HostClock, logger: Logger) {
        controller = Controller(failure: "cannot run jobs", clock: clock, logger: logger)
        addressController = Controller(failure: "cannot run @addresses jobs", clock: clock, logger: logger)
    }

    /// Runs until cancelled.
    nonisolated func run(_ agent: Reconciler) async {
        await agent.receiveRecords(within: agent.recordsWait)
        await withDiscardingTaskGroup { group in
            group.addTask {
                await self.addressController.run(on: [agent.cache.changes()]) { try await self.followAddresses(agent) }
            }
            await controller.run(on: [agent.cache.changes(), agent.store.changes(in: Tables.jobRuns)]) {
                try await self.reconcile(agent)
            }
        }
    }

    /// Lets the runs start that an app's rollout currently asks of this node.
    func dispatch(_ desired: DesiredApp) {
        let requests = (desired.rollout?.stages ?? [:]).values.compactMap(\.run?.id)
        dispatched[desired.app.name] = requests.isEmpty ? nil : Set(requests)
        if !requests.isEmpty { controller.wake() }
    }

    /// Reports the state of an app's jobs on this node to the user of a deploy, unless the rollout driver is doing that.
    func report(_ app: String, _ agent: Reconciler, to progress: ProgressHandler) async {
        guard agent.cache.current.apps[app]?.app.services.contains(where: { $0.job != nil }) == true,
            let planner = await planner(app, agent)
        else { return }
        for job in planner.jobs where planner.desired.rollout?.stages[job.service] == nil {
            let status = planner.status(of: job)
            // The driver has reported a failure of this deploy, and an earlier one is not the deploy's.
            guard status.state != .failed else { continue }
            var event = SlotProgress(
                id: job,
                state: status.state == .running ? .running : .stopped,
                message: status.reason
            )
            event.restingState = status.restingState?.rawValue ?? ""
            progress(event)
        }
    }

    /// Handles the exit of a temporary container.
    func exited(_ container: ContainerID) { supervised[container]?.wake() }

    /// Starts a run of a job on request.
    func start(_ job: ContainerID, _ agent: Reconciler) async throws -> JobRun {
        try await lock.withUncancelledLock(job.app) {
            let name = "\(job.app).\(job.service)"
            guard let planner = await self.planner(job.app, agent), var run = planner.newRun(of: job, .manual) else {
                throw StellarError(.failedPrecondition, "\(name) is stopped, or is not a job")
            }
            if let obstacle = planner.obstacle(to: job) {
                throw StellarError(.failedPrecondition, "cannot start \(name): \(obstacle)")
            }
            if planner.followsAddresses(job) {
                let addresses = await agent.surveyAddresses(for: job).healthy
                guard !addresses.isEmpty else {
                    let advice = "deploy an app with a domain, and check the nodes' PublicAddress settings"
                    throw StellarError(
                        .failedPrecondition,
                        "cannot start \(name): no proxy serves at a public address; \(advice)"
                    )
                }
                run.addresses = addresses
            }
            try await self.begin(run, agent)
            return run
        }
    }

    private func reconcile(_ agent: Reconciler) async throws {
        let cache = agent.cache.current
        let keys = agent.store.keys(in: Tables.jobRuns)
        // Only the apps with runs here or with jobs or steps need any work, which is usually none.
        var names = Set(keys.filter { $0.child == agent.node.id }.compactMap { ContainerID($0.parent)?.app })
        names.formUnion(
            cache.apps.filter { $0.value.app.services.contains { $0.job != nil || !$0.preStart.isEmpty } }.keys
        )
        var statuses: [ContainerID: SlotStatus] = [:]
        var failure: (any Error)?
        for name in names.sorted() {
            do {
                try await lock.withLock(name) { try await self.startRuns(of: name, agent) }
            } catch {
                failure = error
            }
            guard let planner = await planner(name, agent) else { continue }
            for job in planner.jobs { statuses[job] = planner.status(of: job) }
        }
        ownedSince = ownedSince.filter { statuses[$0.key] != nil }
        dispatched = dispatched.filter { cache.apps[$0.key] != nil }
        await agent.setJobStatuses(statuses)
        // A supervisor stops its run if the service has been stopped or deleted.
        for (_, alarm) in supervised.sorted(by: { $0.key < $1.key }) { alarm.wake() }
        try await deleteOrphanedRuns(keys, agent)
        if let failure { throw failure }
    }

    private func planner(_ app: String, _ agent: Reconciler) async -> JobPlanner? {
        let available = await agent.volumes.nodes.nodes().availableIDs
        guard let desired = agent.cache.current.apps[app] else { return nil }
        return JobPlanner(
            node: agent.node.id,
            desired: desired,
            runs: agent.store.jobRuns(of: app),
            available: available,
            now: agent.clock.unixSeconds
        )
    }

    private func startRuns(of app: String, _ agent: Reconciler) async throws {
        // Resume the runs that were in progress when the daemon stopped.
        for run in agent.store.jobRuns(of: app) where run.node == agent.node.id && run.state == .running {
            supervise(run, agent)
        }
        guard let planner = await planner(app, agent) else { return }
        let requested = planner.requestedRuns.filter { dispatched[app]?.contains($0.request ?? "") == true }
        let scheduled = planner.jobs.filter { isDue($0, planner, agent) }.compactMap {
            planner.newRun(of: $0, .schedule)
        }
        for run in requested + scheduled { try await begin(run, agent) }
        let expired = planner.expiredRuns.filter { supervised[$0.container] == nil }
        if !expired.isEmpty {
            try await agent.store.write(expired.map { Tables.jobRuns.delete($0.key) }, durability: .lazy)
        }
    }

    /// Whether a scheduled run should start now. If not, schedules the next check.
    private func isDue(_ job: ContainerID, _ planner: JobPlanner, _ agent: Reconciler) -> Bool {
        guard let next = try? planner.desired.nextRun(of: job.service, runs: planner.runs, now: planner.now) else {
            return false
        }
        let now = agent.clock.now
        let isOwner = planner.owns(job, machines: agent.store.machines)
        ownedSince[job] = isOwner ? ownedSince[job] ?? now : nil
        if let since = ownedSince[job], now - since >= Self.handoverDelay, next <= planner.now,
            planner.obstacle(to: job) == nil
        {
            return true
        }
        let wait = Duration.seconds(next) - .milliseconds(agent.clock.unixMilliseconds)
        controller.wake(after: wait > .zero ? min(wait, Self.period) : .seconds(1))
        return false
    }

    private func followAddresses(_ agent: Reconciler) async throws {
        var jobs: [ContainerID] = []
        for desired in agent.cache.current.apps.values {
            for service in desired.app.services where service.job?.followsAddresses == true {
                let job = ContainerID(app: desired.app.name, service: service.name, replica: 0)
                if desired.assignment[job] == agent.node.id { jobs.append(job) }
            }
        }
        addressTriggers = addressTriggers.filter { jobs.contains($0.key) }
        for job in jobs.sorted() {
            let survey = await agent.surveyAddresses(for: job)
            guard !survey.mayBeCutOff else { continue }
            try await lock.withLock(job.app) { try await self.publish(survey.healthy, with: job, agent) }
        }
        if !jobs.isEmpty { addressController.wake(after: Self.addressPeriod) }
    }

    /// Starts a run of an `@addresses` job if one is due.
    private func publish(_ addresses: [String], with job: ContainerID, _ agent: Reconciler) async throws {
        guard let planner = await planner(job.app, agent), planner.followsAddresses(job),
            planner.owns(job, machines: agent.store.machines), planner.obstacle(to: job) == nil,
            var run = planner.newRun(of: job, .schedule)
        else { return }
        run.addresses = addresses
        let runs = planner.runs.filter { $0.replica == job }
        let trigger = addressTriggers[job] ?? AddressTrigger(known: runs)
        addressTriggers[job] = trigger
        guard trigger.isDue(run, after: runs, scheduledSince: planner.desired.scheduledSince[job.service]) else {
            return
        }
        try await begin(run, agent)
        addressTriggers[job] = AddressTrigger(known: runs)
    }

    private func begin(_ run: JobRun, _ agent: Reconciler) async throws {
        try await agent.store.write([Tables.jobRuns.put(run, at: run.key)])
        agent.events.add(
            .jobStarted,
            of: "\(run.replica.app).\(run.replica.service)",
            "run \(run.number) started (\(run.trigger.rawValue))",
            fields: ["run": "\(run.number)", "trigger": run.trigger.rawValue]
        )
        supervise(run, agent)
    }

    private func supervise(_ run: JobRun, _ agent: Reconciler) {
        guard supervised[run.container] == nil else { return }
        let alarm = Alarm(clock: agent.clock)
        supervised[run.container] = alarm
        agent.queue.submit {
            var supervisor = RunSupervisor(run: run, agent: agent, alarm: alarm)
            await supervisor.supervise()
            await self.finished(run.container)
        }
    }

    private func finished(_ container: ContainerID) { supervised[container] = nil }

    /// Deletes the history of services that no longer exist. Each node deletes its own runs, and those of forgotten nodes.
    private func deleteOrphanedRuns(_ keys: [NestedKey<String>], _ agent: Reconciler) async throws {
        let cache = agent.cache.current
        let orphans = keys.filter { key in
            guard let id = ContainerID(key.parent), key.child == agent.node.id || agent.store.isForgotten(key.child),
                agent.store.hasSynced, cache.undecodable[id.app] == nil
            else { return false }
            // The run of a job that a failed deploy added stays, so that the user can read its log.
            if cache.apps[id.app]?.failure != nil { return false }
            let isRunning = key.child == agent.node.id && agent.store.get(key, from: Tables.jobRuns)?.state == .running
            return !isRunning && cache.apps[id.app]?.specs.contains { $0.service(named: id.service) != nil } != true
        }
        if !orphans.isEmpty { try await agent.store.write(orphans.map(Tables.jobRuns.delete), durability: .lazy) }
    }
}

extension Reconciler {
    /// Starts a run of a job that is placed on this node.
    ///
    /// - Parameter id: the job's replica.
    /// - Throws: FailedPrecondition if the job is stopped, is being deployed, or is already running.
    package nonisolated func startJob(_ id: ContainerID) async throws -> JobRun { try await jobs.start(id, self) }

    /// The containers of this node's runs that are in progress.
    nonisolated var runContainers: [String] {
        store.rows(in: Tables.jobRuns).filter { $0.value.node == node.id && $0.value.state == .running }
            .map(\.value.container.description)
    }

    fileprivate func setJobStatuses(_ statuses: [ContainerID: SlotStatus]) {
        guard statuses != jobStatuses else { return }
        jobStatuses = statuses
        statusSignal.yield()
    }
}
