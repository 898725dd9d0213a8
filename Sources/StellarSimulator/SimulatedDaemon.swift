import Logging
import StellarAgent
import StellarCore
import StellarDaemon
import StellarOrchestrator
import StellarState
import StellarStorage
import StellarStore
import StellarSystem

/// One run of a daemon: the real store and control plane, on a simulated host, disk and clock.
final class SimulatedDaemon: @unchecked Sendable {  // why: one thread runs a simulation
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
    private let gossip: SimulatedStoreGossip
    private let peers: SimulatedStoreTransport

    static let largeMachine = NodeCapacity(platform: "linux/amd64", cpuMillis: 64_000, memory: 256 << 30)
    static let silent = Logger(label: "simulation", factory: { _ in SwiftLogNoOpLogHandler() })

    init(_ life: SimulatedLife, in cluster: ClusterSimulation) async throws {
        let (own, host, clock) = (cluster.node(life.index), cluster.hosts[life.index], cluster.clock(of: life))
        database = try await Database.open(path: cluster.diskPath(life.index), executor: life.disk)
        life.database = database
        store = try await ReplicatedStore.open(
            database,
            node: own.id,
            configuration: ClusterSimulation.storeConfiguration,
            clock: clock,
            random: RandomSource { cluster.draw() },
            logger: Self.silent
        )
        addresses = IPAllocator(store: store, database: database)
        try await addresses.load()
        try await addresses.use(cluster.subnet(life.index))
        directory = ServiceDirectory(store: store)
        directory.load()
        (gossip, peers) = (
            SimulatedStoreGossip(life: life, cluster: cluster), SimulatedStoreTransport(life: life, cluster: cluster)
        )
        store.connect(peers)
        let leases = cluster.leaseTable(life.index, clock)
        let store = store
        controlPlane = ControlPlane(
            node: own,
            database: database,
            cache: LiveAppCache(store: store, clock: clock, logger: Self.silent),
            addresses: addresses,
            directory: directory,
            runner: SlotRunner(
                runtime: host,
                network: host,
                files: host,
                processes: host,
                probes: host,
                puller: ImagePuller(runtime: host),
                sandbox: host,
                clock: clock
            ),
            leases: Leases(
                own: own.id,
                table: leases,
                others: SimulatedLeases(life: life, cluster: cluster),
                nodes: { Set(store.machines) },
                clock: clock,
                logger: Self.silent
            ),
            cluster: SimulatedClusterPort(life: life, cluster: cluster, store: store),
            environment: SimulatedEnvironment(life: life, cluster: cluster),
            events: EventLog { cluster.onEvent(life.index, $0) },
            clock: clock,
            logger: { _ in Self.silent }
        )
        try await controlPlane.agent.load()
        (events, signals) = AsyncStream.makeStream(of: RuntimeSignal.self)
        signals.yield(.resynchronize)
    }

    func run() async {
        let capacity = reconciler.node.capacity ?? Self.largeMachine
        await withDiscardingTaskGroup { group in
            group.addTask { await self.store.run() }
            group.addTask { await self.store.synchronize(gossip: self.gossip, peers: self.peers) }
            group.addTask { await self.directory.run() }
            group.addTask { await self.controlPlane.run(events: self.events) }
            group.addTask { await self.reconciler.reportStatus() }
            group.addTask { await self.reconciler.keepReporting(capacity) }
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
    var report: (@Sendable (StoreGossipNews) -> Void)?
    /// Tells the orchestrator that gossip's member list has changed.
    let nodeChanges = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    private(set) var disk: DiskExecutor

    init(_ index: Int, _ executor: LifeExecutor, _ disk: DiskExecutor) {
        (self.index, self.executor, self.disk) = (index, executor, disk)
    }

    var isAlive: Bool { executor.isAlive }
}
