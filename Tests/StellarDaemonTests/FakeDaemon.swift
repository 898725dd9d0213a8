import Logging
import StellarCore
import StellarStorage
import StellarStore
import StellarSystem
import StellarTestKit

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarState

/// The daemon's handling of apps, on a fake host and a real database, without API and gossip.
struct FakeDaemon: Sendable {
    var store: ReplicatedStore
    var controlPlane: ControlPlane
    var reconciler: Reconciler { controlPlane.agent }
    var apps: Orchestrator { controlPlane.orchestrator }
    var view: AppsView { controlPlane.view }
    var addresses: IPAllocator
    var directory: ServiceDirectory
    /// The events of containerd.
    var signals: AsyncStream<RuntimeSignal>.Continuation
    private var events: AsyncStream<RuntimeSignal>
    /// Tells the orchestrator that the list of nodes has changed.
    let nodeChanges = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

    private struct Environment: OrchestratorEnvironment {
        var remote: @Sendable (NodeView) -> any AppNode
        var members: @Sendable () async -> [NodeView]
        var changes: AsyncStream<Void>
        let proxyPorts: [UInt16] = []

        func nodes() async -> [NodeView] { await members() }
        func nodeChanges() -> any AsyncSequence & Sendable { changes }
        func agent(of node: NodeView) -> any AppNode { remote(node) }
        func isCutOff() -> Bool { false }
        func checkProxySettings(of app: App) {}
        func firstConflict(with ports: [PublishedPort], on nodes: Set<String>?) -> PortConflict? { nil }
    }

    /// Makes a daemon, which does nothing by itself before ``run()``.
    ///
    /// - Parameters:
    ///   - remote: makes the calls to another node.
    ///   - nodes: all nodes, as this node sees them.
    init(
        _ node: Node,
        on host: FakeHost,
        _ database: Database,
        remote: @escaping @Sendable (NodeView) -> any AppNode,
        nodes: @escaping @Sendable () async -> [NodeView],
        awaitsOthers: @escaping @Sendable () async -> Bool = { false },
        recordsWait: Duration = Reconciler.recordsLimit
    ) async throws {
        let logger = FakeClusterNode.silent
        store = try await ReplicatedStore.alone(database, node: node.id)
        addresses = IPAllocator(store: store, database: database)
        try await addresses.load()
        try await addresses.use(try IPv4Subnet.parse("172.16.0.0/22"))
        directory = ServiceDirectory(store: store)
        controlPlane = ControlPlane(
            node: node,
            database: database,
            cache: LiveAppCache(store: store, logger: logger),
            addresses: addresses,
            directory: directory,
            runner: SlotRunner(
                runtime: host,
                network: host,
                files: host,
                processes: host,
                probes: host,
                puller: ImagePuller(runtime: host),
                sandbox: host
            ),
            leases: Leases(
                own: node.id,
                table: LeaseTable { _ in },
                others: NoOtherNodes(),
                nodes: { [] },
                logger: logger
            ),
            cluster: FakeClusterPort(isWaiting: awaitsOthers),
            environment: Environment(remote: remote, members: nodes, changes: nodeChanges.stream),
            events: EventLog { _ in },
            recordsWait: recordsWait,
            clock: .system,
            logger: { _ in logger }
        )
        try await controlPlane.agent.load()
        (events, signals) = AsyncStream.makeStream(of: RuntimeSignal.self)
    }

    func run() async {
        async let reported: Void = reconciler.reportStatus()
        await controlPlane.run(events: events)
        await reported
    }
}

private struct FakeClusterPort: ClusterPort {
    var isWaiting: @Sendable () async -> Bool

    func awaitsOthers() async -> Bool { await isWaiting() }
    func drain(_ id: ContainerID, replica: Replica) {}
    func announce(isUnfit: Bool) {}
}

private struct NoOtherNodes: LeasePort {
    func claim(_ claims: [LeaseClaim], sent: MonotonicTime) -> [String: [ContainerID: String]] { [:] }
}

extension FakeHost: SandboxPort {
    func prepareSandbox(for slot: Slot) {}
}
