import Glibc
import SeededRandom
import SimulatedGossip
import StellarAgent
import StellarCore
import StellarDaemon
import StellarGossip
import StellarState
import StellarStore
import StellarSystem

/// A cluster of real daemons that runs on one thread, with simulated networks, disks, clocks and hosts.
///
/// The seed fully determines a run. The gossip state machines run in `GossipSimulation`. The store, agent and
/// orchestrator run as tasks on a ``JobScheduler`` and only ever wait for simulated time.
///
/// This file has the operations that a scenario can perform. The event loop is in `ClusterSimulation+Running.swift`.
final class ClusterSimulation: @unchecked Sendable {  // why: one thread runs a simulation
    var gossip: GossipSimulation
    let scheduler: JobScheduler
    var timers = EventHeap<() -> Void>()
    private var nodes: [Node] = []
    var hosts: [SimulatedHost] = []
    /// Each node's daemon process, or nil if it is down.
    var lives: [SimulatedLife?] = []
    /// Each node's most recent daemon. It is kept after a crash so that checks can read its in-memory state.
    var lastDaemons: [SimulatedDaemon?] = []
    var sleepers: [Int: CheckedContinuation<Void, any Error>] = [:]
    var nextSleeper = 0
    var calls = SimulatedCalls()
    /// Scheduled crashes. Each node crashes when the scheduler's job count reaches `count`.
    var crashes: [(count: Int, node: Int)] = []
    var ledger = CommandLedger()
    var volumeLedger = VolumeLedger()
    /// The backup location; nil unless backups are simulated. With one, containers write only when the scenario says so.
    var storage: SimulatedStorage?
    /// Called just after a container's process has started on the node with the given index.
    var onStart: ((ContainerID, Service, Int) -> Void)?
    /// The leases that each node has granted, keyed by node index.
    var grants: [Int: LeaseGrants] = [:]
    /// When each node's daemon last started or resumes from a pause, keyed by node index.
    var outages: [Int: Int64] = [:]
    /// Seconds added to every node's clocks on top of simulated time, so that months can pass without being simulated.
    private(set) var passed: Int64 = 0
    /// Whether the network was partitioned during a call to ``passMonths()``.
    private(set) var wasSplitForMonths = false
    /// The offset of each node's wall clock in seconds, keyed by node index.
    var clockErrors: [Int: Int64] = [:]
    private let directory: String

    /// The number of /22 node subnets that fit in 172.16.0.0/16.
    static let maximumNodes = 64
    /// The wall-clock time at which a simulation starts, in seconds since 1970 (February 2026).
    static let beginning: Int64 = 1_770_000_000
    /// An arbitrary origin for all nodes' continuous clocks. Only offsets from it matter.
    private static let zero = ContinuousClock.now
    /// The maximum random delay of a database transaction, in nanoseconds.
    private static let diskDelay: Int64 = 4_000_000

    init(seed: UInt64, directory: String) {
        var random = SplitMix64(seed: seed)
        var codec = PacketCodec()
        codec.compresses = false
        gossip = GossipSimulation(seed: random.next(), codec: codec)
        gossip.keepsObservations = false
        gossip.keepsReports = true
        scheduler = JobScheduler(seed: random.next())
        self.directory = directory
    }

    /// The simulated time, in nanoseconds since the start.
    var time: Int64 { gossip.time }
    /// When to next check the app caches against their stores. `cacheDifferences` holds the last check's mismatches.
    var nextComparison: Int64 = 0
    var cacheDifferences: Set<String> = []

    func draw() -> UInt64 { gossip.draw() }

    // MARK: Nodes

    var count: Int { hosts.count }

    /// The indices of the nodes whose daemon is running.
    var up: [Int] { lives.indices.filter { lives[$0] != nil } }

    func index(of name: String) -> Int { gossip.names.firstIndex(of: name) ?? 0 }

    func node(_ index: Int) -> Node { nodes[index] }

    func subnet(_ index: Int) -> IPv4Subnet {
        guard let subnet = try? IPv4Subnet.parse("172.16.\(index * 4).0/22") else {
            preconditionFailure("too many nodes")  // why: callers never exceed maximumNodes
        }
        return subnet
    }

    /// Returns the cluster's membership as seen by the node at `index`.
    func views(of index: Int) -> [NodeView] {
        let machine = gossip.nodes[index].machine
        let now = GossipTime(nanoseconds: gossip.localTime(index))
        let members = machine.members.map { member in
            var view = ClusterMember(
                name: member.name,
                address: "\(member.endpoint)",
                metadata: member.metadata,
                state: ClusterMember.State(member.state),
                lastSeen: member.isPresent ? .zero : now - member.lastSeen,
                isSelf: member.name == machine.own.name
            )
            view.stateAge = now - member.since
            return view
        }
        return NodeView.all(members, own: node(index))
    }

    // MARK: Daemon lifecycle

    /// Adds a node and starts its daemon.
    ///
    /// `rate` is the speed of the node's clocks relative to simulated time; 1 means no drift.
    func add(_ described: Node? = nil, rate: Double = 1) {
        let index = count
        var node = described ?? Node(id: "n\(index)")
        node.address = "10.0.0.\(index):9000"
        nodes.append(node)
        gossip.names.append(node.id)
        hosts.append(SimulatedHost(seed: draw()))
        lives.append(nil)
        lastDaemons.append(nil)
        gossip.start(joining: index == 0 ? nil : 0, rate: rate)
        begin(index)
    }

    /// Starts the daemon of a node that is down.
    func restart(_ index: Int) {
        guard lives[index] == nil else { return }
        gossip.restart(index, joining: up.first ?? (index + 1) % count)
        begin(index)
    }

    private func begin(_ index: Int) {
        let executor = LifeExecutor(scheduler)
        var last: Int64 = 0
        let disk = DiskExecutor(executor) { [unowned self] body in
            let delay = Int64(gossip.draw() % UInt64(Self.diskDelay)) + 50_000
            last = max(last, time + delay)
            timers.insert(body, at: last)
        }
        let life = SimulatedLife(index, executor, disk)
        lives[index] = life
        outages[index] = time
        hosts[index].simulation = (self, life)
        let metadata =
            (try? NodeAnnouncement(address: node(index).address, labels: node(index).labels).metadata().bytes) ?? []
        gossip.update(index, metadata: metadata)
        Task(executorPreference: executor) {
            do {
                let daemon = try await SimulatedDaemon(life, in: self)
                life.daemon = daemon
                self.startBackups(of: daemon, as: life)
                self.lastDaemons[index] = daemon
                await daemon.run(as: life, in: self)
            } catch {
                self.ledger.add(.start, at: self.time, "node \(index): \(error)")
            }
        }
    }

    /// Kills a node's daemon. Its in-memory state is lost, but its containers keep running.
    func crash(_ index: Int) {
        guard let life = lives[index] else { return }
        life.executor.end()
        lives[index] = nil
        life.disk.close()
        gossip.crash(index)
        endCalls(of: life)
        ledger.crashed(index)
        // Close the database, or hundreds of crashed daemons would keep their files open.
        if let database = life.database { Task(executorPreference: LifeExecutor(scheduler)) { await database.close() } }
    }

    /// Suspends a node's daemon for the given time, as if by SIGSTOP.
    func pause(_ index: Int, for duration: Duration) {
        guard let life = lives[index] else { return }
        gossip.pause(index, for: duration)
        life.executor.pause()
        outages[index] = time + duration.inNanoseconds
        after(duration.inNanoseconds) { life.executor.resume() }
    }

    /// Kills a node's daemon and container processes and clears its network namespaces. Does not restart the daemon.
    func reboot(_ index: Int) {
        crash(index)
        hosts[index].reboot()
        grants[index] = nil
    }

    /// Like ``reboot(_:)``, but the host also stays unreachable until its entry in `gossip.network.groups` is removed.
    func powerOff(_ index: Int) {
        reboot(index)
        gossip.network.groups[index] = -1 - index
    }

    /// Stops all daemons and closes their files.
    func end() {
        for index in lives.indices { crash(index) }
        run(for: .seconds(1))
    }

    /// Erases the disks of a cluster that has ended. Returns one without nodes that begins later, with the same backup location.
    func successor() -> ClusterSimulation {
        for index in hosts.indices { replaceDisk(index, withCopy: false) }
        let next: ClusterSimulation = ClusterSimulation(seed: draw(), directory: directory)
        next.gossip.network = gossip.network
        next.gossip.network.groups = [:]
        next.storage = storage
        next.passed = passed + time / 1_000_000_000
        next.pass(hours: 1)
        return next
    }

    /// Runs `body` on a dedicated thread, so that only the simulation's scheduler runs the daemons' jobs. `body`
    /// receives a temporary in-memory directory.
    static func inOwnThread<R: Sendable>(_ body: @escaping @Sendable (_ directory: String) -> R) async throws -> R {
        let directory = "/dev/shm/stellar-simulation-\(UInt64.random(in: 0 ... .max))"
        try Disk.makeDirectory(directory, mode: 0o700)
        defer { try? Disk.removeDirectory(directory) }
        return await OwnThread.run { body(directory) }
    }

    // MARK: Disks

    func diskPath(_ index: Int) -> String { "\(directory)/n\(index).db" }

    /// Saves a copy of a node's database for ``replaceDisk(_:withCopy:)``.
    func copyDisk(_ index: Int) {
        for part in ["", "-wal"] { copy(diskPath(index) + part, to: diskPath(index) + ".old" + part) }
    }

    /// Replaces a stopped node's database with the saved copy, or with an empty one.
    func replaceDisk(_ index: Int, withCopy isCopy: Bool) {
        for part in ["", "-wal", "-shm"] { unlink(diskPath(index) + part) }
        guard isCopy else { return }
        for part in ["", "-wal"] { copy(diskPath(index) + ".old" + part, to: diskPath(index) + part) }
    }

    private func copy(_ source: String, to target: String) {
        unlink(target)
        guard let input = fopen(source, "r") else { return }
        defer { fclose(input) }
        guard let output = fopen(target, "w") else { return }
        defer { fclose(output) }
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        while true {
            let count = fread(&buffer, 1, buffer.count, input)
            guard count > 0 else { return }
            fwrite(buffer, 1, count, output)
        }
    }

    // MARK: Clocks

    /// The default store configuration, but with more frequent tombstone purges.
    static var storeConfiguration: StoreConfiguration {
        var configuration = StoreConfiguration()
        configuration.purgeInterval = .seconds(20)
        return configuration
    }

    /// Moves all clocks forward, without firing any timers.
    func pass(days: Int64 = 0, hours: Int64 = 0) { passed += (days * 24 + hours) * 3600 }

    /// Moves all clocks forward by 80 days, so that running nodes purge old tombstones and forget failed nodes.
    func passMonths() {
        if !gossip.network.groups.isEmpty { wasSplitForMonths = true }
        for _ in 0..<2 {
            pass(days: 40)
            run(for: Self.storeConfiguration.purgeInterval + .seconds(10))
        }
    }

    /// Returns the simulated clock for a daemon process, including its node's drift and wall-clock offset.
    func clock(of life: SimulatedLife) -> HostClock {
        let index = life.index
        return HostClock(
            continuous: { Self.zero + .nanoseconds(self.gossip.localTime(index)) },
            monotonic: {
                MonotonicTime(nanoseconds: self.gossip.localTime(index) + self.passed * 1_000_000_000)
            },
            unixMilliseconds: {
                (Self.beginning + self.passed + (self.clockErrors[index] ?? 0)) * 1000 + self.time / 1_000_000
            },
            sleep: { moment in
                let local = (moment - Self.zero).inNanoseconds
                try await self.sleep(until: max(self.gossip.realTime(index, local: local), self.time))
            }
        )
    }

    private func sleep(until moment: Int64) async throws {
        let id = nextSleeper
        nextSleeper += 1
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
                guard !Task.isCancelled else { return continuation.resume(throwing: CancellationError()) }
                sleepers[id] = continuation
                timers.insert({ self.sleepers.removeValue(forKey: id)?.resume() }, at: moment)
            }
        } onCancel: {
            sleepers.removeValue(forKey: id)?.resume(throwing: CancellationError())
        }
    }
}
