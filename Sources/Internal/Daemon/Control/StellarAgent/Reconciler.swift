package import Logging
package import StellarCore
package import StellarPlanning
package import StellarState
import StellarStore
package import StellarSystem

/// The node agent: keeps this node's containers in line with the desired state.
///
/// The desired state comes from the app cache, and the observed state from containerd and the kernel. Each replica on
/// this node (a "slot") has a ``SlotMachine`` that compares the two and decides on the next step, which the reconciler
/// executes. Deploys, exits, daemon crashes and reboots all take this path. Operations are journaled before they begin,
/// so the next daemon can finish or undo them.
package actor Reconciler {
    /// The interval between resyncs. A resync compares all containers with the desired state, in case an event was missed.
    package static let period = Duration.seconds(15)
    /// The longest time between two listings of the containers. A listing wakes every shim, so resyncs skip it while /proc
    /// shows that nothing has changed. This limit catches the rest, such as a reused process ID.
    private static let listingPeriod = Duration.seconds(300)
    /// How long to wait after startup for the other nodes' records before removing containers of unknown apps. Syncing
    /// normally takes a second or two.
    package static let recordsLimit = Duration.seconds(10)

    /// How long after daemon startup a command waits for the first sync with other nodes. Without that sync, the command could
    /// bring back an app that was deleted while this node was down. The limit is short because a user is waiting.
    static let commandLimit = Duration.seconds(3)

    /// The number of output lines to report for a process that has exited.
    private static let shownLines = 3

    package nonisolated let node: Node
    package nonisolated let runner: SlotRunner
    package nonisolated let cache: LiveAppCache
    let slotJournal: SlotJournal
    package nonisolated let addresses: IPAllocator
    package nonisolated let directory: ServiceDirectory
    nonisolated let cluster: any ClusterBackend
    let recordsWait: Duration
    package nonisolated let clock: HostClock
    package nonisolated let start: ContinuousClock.Instant
    package nonisolated let logger: Logger
    package nonisolated let queue = JobQueue()
    let recoveryLock = AsyncLock()
    /// Held while statuses are written, so that an older status cannot overtake a newer one.
    let statusLock: AsyncLock = AsyncLock()
    let watchers = SlotWatchers()
    /// The leases of replicas with `"availability": "once"`.
    package nonisolated let leases: Leases
    package nonisolated let volumes: VolumeKeeper
    nonisolated let jobs: JobRunner
    package nonisolated let events: EventLog
    /// Image pulls in progress. A pull is cancelled if its replica no longer needs the image.
    package nonisolated let pulls = CancellableTasks<ContainerID>()
    /// Yields when a replica's status has changed.
    nonisolated let statusChangeFeed: AsyncStream<Void>
    let statusSignal: AsyncStream<Void>.Continuation

    /// The state machines of all replicas that are assigned to this node or still need cleaning up.
    package var machines: [ContainerID: SlotMachine] = [:]
    /// The status of each job on this node. A job's replica has no container, and so no state machine.
    var jobStatuses: [ContainerID: SlotStatus] = [:]
    var plannedChecks: [ContinuousClock.Instant: [PlannedCheck]] = [:]
    /// The alarms of the tasks in ``waitForSlotChange(until:)``.
    var slotAlarms: [Alarm] = []
    private var generation = 0
    /// The version of each app that was last applied to the state machines.
    package var applied: [String: AppVersion] = [:]
    /// The spec of each app that has replicas here, as it was last applied.
    var appliedSpecs: [String: App] = [:]
    var lingering: [ContainerID: LingeringReplica] = [:]
    /// The spec of each container here that `stop` keeps. Once it has stopped, it has no state machine.
    var stopped: [ContainerID: SpecificationHash] = [:]
    /// Held while a container starts, or has a task only so that its files can be copied.
    let starts: KeyedLock<ContainerID> = KeyedLock()
    /// Apps whose latest version still has to be reconciled on this node.
    package var pending: Set<String> = []
    /// The number of user commands in progress for each app. Background reconciliation skips these apps, because each command
    /// reconciles its app and reports the result to the user.
    package var commands: [String: Int] = [:]
    var isRecovered = false
    var isShuttingDown = false
    /// Why the last resync found this node unable to run containers (a containerd error or a full disk); nil if it found no
    /// problem.
    package private(set) var problem: String?
    /// The number of consecutive resyncs that found this node unable to run containers.
    var failedResyncs = 0
    /// False from a failed resync until the next listing. Exits go unnoticed meanwhile.
    private(set) var canListContainers = true {
        didSet { if canListContainers != oldValue { statusSignal.yield() } }
    }
    /// The error of each replica whose last start found a host path missing.
    var hostPathErrors: [ContainerID: String] = [:]
    /// The last listing of the containers, by id; nil if the next resync must list them again.
    private var listing: (containers: [String: ObservedContainer], time: ContinuousClock.Instant)?

    package init(
        node: Node,
        runner: SlotRunner,
        cache: LiveAppCache,
        journal: SlotJournal,
        addresses: IPAllocator,
        directory: ServiceDirectory,
        cluster: any ClusterBackend,
        recordsWait: Duration = Reconciler.recordsLimit,
        leases: Leases,
        volumes: VolumeKeeper,
        events: EventLog,
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.node = node
        self.cache = cache
        slotJournal = journal
        self.addresses = addresses
        self.directory = directory
        self.cluster = cluster
        self.recordsWait = recordsWait
        self.events = events
        self.leases = leases
        self.volumes = volumes
        jobs = JobRunner(clock: clock, logger: logger)
        self.clock = clock
        self.runner = runner
        start = clock.now
        self.logger = logger
        (statusChangeFeed, statusSignal) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    package nonisolated var store: any StoreBackend { cache.store }
    package nonisolated func awaitsOthers() async -> Bool { await cluster.awaitsOthers() }
    package nonisolated var now: SlotTime { SlotTime(clock) }

    /// Loads the desired state and the journal, without changing the host.
    package func load() async throws {
        cache.load()
        journaled(try await slotJournal.load())
        for name in cache.current.versions.keys.sorted() { apply(name) }
        pending = []
    }

    /// Creates a slot's state machine if it does not exist yet.
    func ensureMachine(_ id: ContainerID) {
        guard machines[id] == nil else { return }
        generation += 1
        machines[id] = SlotMachine(id: id, generation: generation)
    }

    /// The slots this node should run.
    package var slots: [Slot] { machines.values.compactMap(\.desired?.slot) }

    /// The status of each replica that users should see, including those being removed.
    package var statuses: [ContainerID: SlotStatus] {
        machines.filter(\.value.isShown).mapValues(\.status).merging(jobStatuses) { replica, _ in replica }
    }

    /// One line for each unhealthy replica, with the reason.
    package var unhealthy: [String] {
        machines.values.filter { $0.status.health == .unhealthy }.sorted { $0.id < $1.id }.map { machine in
            let reason = machine.status.healthReason
            return "\(machine.id) is unhealthy\(reason.isEmpty ? "" : ": \(reason)")"
        }
    }

    /// Runs queued jobs, handles containerd events and resyncs every ``period``, until cancelled.
    package func run(events: some AsyncSequence<RuntimeSignal, Never> & Sendable) async {
        let (queue, cache, changes, clock) = (queue, cache, cache.changes(), clock)
        let resyncTimer = Controller(
            failure: "cannot check the containers",
            interval: Self.period,
            clock: clock,
            logger: logger
        )
        await withDiscardingTaskGroup { group in
            group.addTask { await queue.run() }
            group.addTask { [weak self] in
                for await names in changes { await self?.cacheChanged(names) }
            }
            group.addTask { await cache.run() }
            group.addTask { await self.jobs.run(self) }
            group.addTask { [volumes] in
                await volumes.run { [weak self] in
                    try await self?.stopUsers(of: $0, because: "its volumes are no longer the primary")
                }
            }
            group.addTask { [leases] in await leases.run { [weak self] in await self?.leaseLost($0) } }
            group.addTask { [weak self] in
                for await event in events { await self?.handle(event) }
            }
            group.addTask { [weak self] in
                await resyncTimer.run(waitsFirst: true) { [weak self] in await self?.resync() }
            }
        }
    }

    private func handle(_ event: RuntimeSignal) async {
        switch event {
        case .exited(let id, let status):
            guard let id = ContainerID(id) else { return }
            if id.isTemporary { await jobs.exited(id) }
            guard machines[id]?.desired != nil else { return }
            var ending = ending(status, id)
            ending.output = await runner.files.lastLines(id, count: Self.shownLines, since: clock.unixMilliseconds)
            send(id) { $0.exited(ending) }
        case .resynchronize:
            listing = nil
            await resync()
        }
    }

    /// Whether all replicas match the last listing, and their processes are still alive.
    var isListingCurrent: Bool {
        guard let listing, problem == nil, clock.now - listing.time < Self.listingPeriod else { return false }
        return machines.allSatisfy { id, machine in
            guard let container = listing.containers[id.description], machine.isSettled(with: container) else {
                return false
            }
            return machine.isAtRest || container.task.map { runner.processes.isAlive($0.pid) } == true
        }
    }

    private func resync() async {
        // Trigger a status write, which restores any replica statuses missing from the store. Other nodes delete the records of
        // a node that has been offline for months.
        statusSignal.yield()
        await runner.files.removeOldLogs()
        do {
            if !isRecovered {
                try await recover()
            } else if isListingCurrent {
                try await runner.runtime.checkConnection()
            } else {
                reconcile(try await runner.runtime.containers())
            }
            problem = await [runner.files.shortage(), leases.problem()].compactMap(\.self).first
        } catch {
            // If the task was cancelled, the error comes from daemon shutdown. Do not report it as a problem with this node.
            guard !Task.isCancelled else { return }
            canListContainers = false
            listing = nil
            problem = "cannot list the containers: \(StellarError(of: error).message)"
            logger.warning("cannot list the containers", metadata: ["error": "\(StellarError(of: error).message)"])
        }
        await reportTrouble()
    }

    /// Makes this node eligible again if its reported problem is gone, without waiting for the next resync.
    func withdrawSolvedTrouble() async {
        guard store.trouble(of: node.id) != nil else { return }
        let remaining = await [runner.files.shortage(), leases.problem()].compactMap(\.self)
        guard remaining.isEmpty, (try? await runner.runtime.containers()) != nil else { return }
        problem = nil
        await reportTrouble()
    }

    /// Compares observed and desired state, and reconciles the slots that differ.
    package func reconcile(_ observed: [ObservedContainer]) {
        let containers = Dictionary(observed.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        listing = (containers, clock.now)
        canListContainers = true
        for id in machines.keys.sorted() {
            let container = containers[id.description]
            let hasStopped = container?.task?.isAlive != true && machines[id]?.needsExitStatus == true
            let ended = hasStopped ? container?.task.map { ending($0.exitStatus, id) } : nil
            let report = hasStopped ? store.report(of: id, on: node.id) : nil
            let past = report.map { PreviousSlotStatus($0.status, at: $0.time, container?.task) }
            send(id) { $0.passed(container, ended, past: past, now: now) }
        }
    }
}

/// An event from containerd.
package enum RuntimeSignal: Sendable, Hashable {
    case exited(id: String, status: UInt32)
    /// Events may have been missed, so all containers must be inspected again.
    case resynchronize
}
