package import Logging
package import StellarCore
package import StellarState
import StellarStore
package import StellarSystem

/// Makes this node run what it should, and nothing else of ours.
///
/// What should run is in ``LiveAppCache``, wherever the record came from. What runs is what containerd and the kernel say.
/// Each slot has a ``SlotMachine``, which gets both, decides, and keeps at most one step of a slot under way; the
/// reconciler interprets the machines' effects. A new record, an exit, a crash of the daemon and a reboot all take the same
/// path. What is begun is in the journal first, so that the next start finishes or undoes it.
package actor Reconciler {
    /// How often to look whether everything runs, beside containerd's events (the period of the original).
    package static let period = Duration.seconds(15)
    /// How long after a start this node waits for the other nodes' records before it removes what belongs to no app: gossip
    /// finds a live node within a second or two, and the store then has all it has. Nothing else waits for it.
    package static let recordsLimit = Duration.seconds(10)

    /// The same for commands: a person waits. Without them a command could bring back what was deleted while this node was down.
    static let commandLimit = Duration.seconds(3)

    /// How many lines of its output a node reports of a process that ended.
    private static let shownLines = 3

    package nonisolated let node: Node
    package nonisolated let runner: SlotRunner
    package nonisolated let book: LiveAppCache
    let slotJournal: SlotJournal
    package nonisolated let addresses: IPAllocator
    package nonisolated let directory: ServiceDirectory
    nonisolated let cluster: any ClusterPort
    let recordsWait: Duration
    package nonisolated let clock: HostClock
    package nonisolated let start: ContinuousClock.Instant
    package nonisolated let logger: Logger
    package nonisolated let queue = JobQueue()
    let recoveryTurn = KeyedLock<Int>()
    let watchers = SlotWatchers()
    /// Of the slots that may run on one node at most.
    package nonisolated let leases: Leases
    package nonisolated let events: EventLog
    /// The pulls of slots, which end where their image is no longer wanted.
    package nonisolated let pulls = CancellableTasks<ContainerID>()
    /// Signals that a status has changed.
    nonisolated let statusNews: AsyncStream<Void>
    let statusSignal: AsyncStream<Void>.Continuation

    /// Every slot that is this node's, or of which something may be left here.
    package var machines: [ContainerID: SlotMachine] = [:]
    var plannedChecks: [ContinuousClock.Instant: [PlannedCheck]] = [:]
    private var generation = 0
    /// The record of each app that the machines know.
    package var applied: [String: AppVersion] = [:]
    /// Apps whose newest record is still to be brought about here.
    package var pending: Set<String> = []
    /// How many commands about each app run here; they bring about its records, and report on it.
    package var commands: [String: Int] = [:]
    var isRecovered = false
    /// Why the last pass failed, in words.
    package private(set) var problem: String?
    /// How many passes in a row found that this node cannot run containers.
    var passesInTrouble = 0

    package init(
        node: Node,
        runner: SlotRunner,
        book: LiveAppCache,
        journal: SlotJournal,
        addresses: IPAllocator,
        directory: ServiceDirectory,
        cluster: any ClusterPort,
        recordsWait: Duration = Reconciler.recordsLimit,
        leases: Leases,
        events: EventLog,
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.node = node
        self.book = book
        slotJournal = journal
        self.addresses = addresses
        self.directory = directory
        self.cluster = cluster
        self.recordsWait = recordsWait
        self.events = events
        self.leases = leases
        self.clock = clock
        self.runner = runner
        start = clock.now
        self.logger = logger
        (statusNews, statusSignal) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    package nonisolated var store: any StorePort { book.store }
    package nonisolated func awaitsOthers() async -> Bool { await cluster.awaitsOthers() }
    package nonisolated var now: SlotTime { SlotTime(clock) }

    /// Reads the desired state and the journal. Nothing of the host is touched.
    package func load() async throws {
        book.load()
        journaled(try await slotJournal.load())
        for name in book.current.versions.keys.sorted() { apply(name) }
        pending = []
    }

    /// Makes the machine of a slot, where there is none.
    func ensureMachine(_ id: ContainerID) {
        guard machines[id] == nil else { return }
        generation += 1
        machines[id] = SlotMachine(id: id, generation: generation)
    }

    /// The slots this node should run.
    package var slots: [Slot] { machines.values.compactMap(\.desired?.slot) }

    /// What people see of the slots that are an app's, or were until just now.
    package var statuses: [ContainerID: SlotStatus] { machines.filter(\.value.isShown).mapValues(\.status) }

    /// The replicas that get no requests, with the reason.
    package var unhealthy: [String] {
        machines.values.filter { $0.status.health == .unhealthy }.sorted { $0.id < $1.id }.map { machine in
            let reason = machine.status.healthReason
            return "\(machine.id) is unhealthy\(reason.isEmpty ? "" : ": \(reason)")"
        }
    }

    /// Works until cancelled: jobs, the events of containerd, and a pass every ``period``.
    package func run(events: some AsyncSequence<RuntimeSignal, Never> & Sendable) async {
        let (queue, book, changes, clock) = (queue, book, book.changes(), clock)
        let resync = Controller(
            failure: "cannot check the containers",
            interval: Self.period,
            clock: clock,
            logger: logger
        )
        await withDiscardingTaskGroup { group in
            group.addTask { await queue.run() }
            group.addTask { [weak self] in
                for await names in changes { await self?.bookChanged(names) }
            }
            group.addTask { await book.run() }
            group.addTask { [leases] in await leases.run { [weak self] in await self?.leaseLost($0) } }
            group.addTask { [weak self] in
                for await event in events { await self?.handle(event) }
            }
            group.addTask { [weak self] in
                await resync.run(waitsFirst: true) { [weak self] in await self?.pass() }
            }
        }
    }

    private func handle(_ event: RuntimeSignal) async {
        switch event {
        case .exited(let id, let status):
            guard let id = ContainerID(id), machines[id]?.desired != nil else { return }
            var ending = ending(status, id)
            let start = (machines[id]?.status.startedAt ?? 0) * 1000
            ending.output = await runner.files.lastLines(id, count: Self.shownLines, since: start)
            send(id) { $0.exited(ending) }
        case .resynchronize:
            await pass()
        }
    }

    private func pass() async {
        // The other nodes drop what a node reported while it was away for months.
        statusSignal.yield()
        await runner.files.removeOldLogs()
        do {
            if isRecovered { reconcile(try await runner.runtime.containers()) } else { try await recover() }
            problem = await runner.files.shortage()
        } catch {
            // A daemon that stops reports no problem.
            guard !Task.isCancelled else { return }
            problem = "cannot list the containers: \(Cause(of: error).message)"
            logger.warning("cannot list the containers", metadata: ["error": "\(Cause(of: error).message)"])
        }
        await reportTrouble()
    }

    /// Compares observed and desired state, and reconciles the slots that differ.
    package func reconcile(_ observed: [ObservedContainer]) {
        let containers = Dictionary(observed.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        for id in machines.keys.sorted() where machines[id]?.waitsForOthers == 0 {
            let container = containers[id.description]
            let hasStopped = container?.task?.isAlive != true && machines[id]?.needsEnding == true
            let ended = hasStopped ? container?.task.map { ending($0.exitStatus, id) } : nil
            let report = hasStopped ? store.report(of: id, on: node.id) : nil
            let past = report.map { SlotPast($0.fact, at: $0.time, container?.task) }
            send(id) { $0.passed(container, ended, past: past, now: now) }
        }
    }
}

/// What containerd reports while the daemon runs.
package enum RuntimeSignal: Sendable, Hashable {
    case exited(id: String, status: UInt32)
    /// Events may have been missed: look at everything.
    case resynchronize
}
