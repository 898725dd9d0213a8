import Logging
import StellarAgent
import StellarBackup
import StellarCore
import StellarDaemon
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// One run of a daemon: the real control plane and store on a ``SimulatedHost``, without the API.
///
/// The simulator connects it to simulated peers and clocks. Unit tests connect it to their own.
struct SimulatedDaemon: Sendable {
    let database: Database
    let store: ReplicatedStore
    let addresses: IPAllocator
    let directory: ServiceDirectory
    let controlPlane: ControlPlane
    var reconciler: Reconciler { controlPlane.agent }
    var apps: Orchestrator { controlPlane.orchestrator }
    var view: AppsView { controlPlane.view }
    var node: LocalNode { LocalNode(reconciler: reconciler) }
    /// Injects containerd events into the agent.
    let signals: AsyncStream<RuntimeSignal>.Continuation
    private let events: AsyncStream<RuntimeSignal>

    static let largeMachine = NodeCapacity(platform: "linux/amd64", cpuMillis: 64_000, memory: 256 << 30)
    static let silent = Logger(label: "simulation", factory: { _ in SwiftLogNoOpLogHandler() })

    /// Creates a daemon and loads its state. It does nothing by itself until it runs.
    init(
        node: Node,
        host: SimulatedHost,
        database: Database,
        store: ReplicatedStore,
        subnet: IPv4Subnet,
        leases: Leases,
        cluster: any ClusterBackend,
        environment: any OrchestratorEnvironment,
        eventLog: EventLog,
        recordsWait: Duration = Reconciler.recordsLimit,
        random: RandomSource = .system,
        clock: HostClock
    ) async throws {
        // A daemon thaws the containers that its predecessor left frozen.
        host.frozen = []
        self.database = database
        self.store = store
        addresses = IPAllocator(store: store, database: database)
        try await addresses.load()
        try await addresses.use(subnet)
        directory = ServiceDirectory(store: store)
        directory.load()
        controlPlane = ControlPlane(
            node: node,
            database: database,
            cache: LiveAppCache(store: store, clock: clock, logger: Self.silent),
            addresses: addresses,
            directory: directory,
            runner: host.runner(clock: clock),
            leases: leases,
            volumes: SimulatedVolumes(host: host),
            policy: PrivilegePolicy(),
            cluster: cluster,
            environment: environment,
            events: eventLog,
            recordsWait: recordsWait,
            random: random,
            clock: clock,
            logger: { _ in Self.silent }
        )
        try await controlPlane.agent.load()
        (events, signals) = AsyncStream.makeStream(of: RuntimeSignal.self)
    }

    /// Runs the agent and the orchestrator until cancelled.
    func runControlPlane() async {
        async let reported: Void = reconciler.reportStatus()
        await controlPlane.run(events: events)
        await reported
    }
}

extension SimulatedDaemon {
    /// Creates the daemon of a node in a simulation, from that node's disk.
    init(_ life: SimulatedLife, in cluster: ClusterSimulation) async throws {
        let own = cluster.node(life.index)
        let clock = cluster.clock(of: life)
        let database = try await Database.open(path: cluster.diskPath(life.index), executor: life.disk)
        life.database = database
        let store = try await ReplicatedStore.open(
            database,
            node: own.id,
            configuration: ClusterSimulation.storeConfiguration,
            clock: clock,
            random: RandomSource { cluster.draw() },
            logger: Self.silent
        )
        store.connect(SimulatedStoreTransport(life: life, cluster: cluster))
        let environment = SimulatedEnvironment(life: life, cluster: cluster)
        try await self.init(
            node: own,
            host: cluster.hosts[life.index],
            database: database,
            store: store,
            subnet: cluster.subnet(life.index),
            leases: Leases(
                own: own.id,
                table: cluster.leaseTable(life.index, clock),
                others: SimulatedLeases(life: life, cluster: cluster),
                nodes: { Set(store.machines) },
                clock: clock,
                logger: Self.silent
            ),
            cluster: SimulatedClusterBackend(environment: environment, store: store),
            environment: environment,
            eventLog: EventLog { _ in },
            random: RandomSource { cluster.draw() },
            clock: clock
        )
        signals.yield(.resynchronize)
    }

    /// Runs the control plane, and replicates the store over the simulated network.
    func run(as life: SimulatedLife, in cluster: ClusterSimulation) async {
        let capacity = reconciler.node.capacity ?? Self.largeMachine
        let gossip = SimulatedStoreGossip(life: life, cluster: cluster)
        let peers = SimulatedStoreTransport(life: life, cluster: cluster)
        await withDiscardingTaskGroup { group in
            group.addTask { await store.run() }
            group.addTask { await store.synchronize(gossip: gossip, peers: peers) }
            group.addTask { await directory.run() }
            group.addTask { await runControlPlane() }
            group.addTask { await reconciler.keepReporting(capacity) }
        }
    }
}

/// One simulated daemon process, from its start until it crashes. A restart creates a new instance.
final class SimulatedLife: @unchecked Sendable {  // why: one thread runs a simulation
    let index: Int
    let executor: LifeExecutor
    /// The daemon, or nil until it has loaded its state from disk.
    var daemon: SimulatedDaemon?
    var database: Database?
    var backups: BackupCoordinator?
    var report: (@Sendable (StoreGossipEvent) -> Void)?
    /// Tells the orchestrator that gossip's member list has changed.
    let nodeChanges = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    private(set) var disk: DiskExecutor

    init(_ index: Int, _ executor: LifeExecutor, _ disk: DiskExecutor) {
        (self.index, self.executor, self.disk) = (index, executor, disk)
    }

    var isAlive: Bool { executor.isAlive }
}
