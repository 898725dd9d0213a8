import StellarCore
import StellarPlanning
import StellarStore
import StellarSystem
import StellarTestKit
import StoreFakes

@testable import StellarAgent
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// The other nodes, as a daemon in a unit test sees them. There are no proxies, port conflicts or lease requests.
struct FakePeers: OrchestratorEnvironment, ClusterBackend, LeaseBackend {
    var remote: @Sendable (NodeView) -> any AppNode
    var members: @Sendable () async -> [NodeView]
    var isWaiting: @Sendable () async -> Bool
    let proxyPorts: [UInt16] = []
    /// Tells the orchestrator that the list of nodes has changed.
    let changes = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    /// Gets `routes` for each route confirmation. A test can add its own steps, to check their order.
    let steps = AsyncStream<String>.makeStream()

    func nodes() async -> [NodeView] { await members() }
    func nodeChanges() -> any AsyncSequence & Sendable { changes.stream }
    func agent(of node: NodeView) -> any AppNode { remote(node) }
    func awaitsOthers() async -> Bool { await isWaiting() }
    func isCutOff() -> Bool { false }
    func checkProxySettings(of app: App) {}
    func conflicts(with ports: [PublishedPort], on nodes: Set<String>) -> [PortConflict] { [] }
    func firewalled(_ ports: [PublishedPort], on nodes: Set<String>) -> [String: Set<String>] { [:] }
    func findHostPaths(_ paths: [String]) -> [String: HostPathContents] { [:] }
    func memory(of replicas: [ContainerID], on nodes: [NodeView]) -> [String: NodeMemory] { [:] }
    func httpStatus(of endpoint: Endpoint, at address: IPv4Address, within timeout: Duration) -> Int? { 200 }
    func confirmRoutes(of desired: DesiredApp, on nodes: [NodeView]) -> [String: StellarError] {
        steps.continuation.yield("routes")
        return [:]
    }
    func canConnect(to port: UInt16, at address: IPv4Address, within timeout: Duration) -> Bool { true }
    func checkURLs(of desired: DesiredApp) -> [URLReport] { [] }
    func drain(_ id: ContainerID, replica: Replica) {}
    func announce(isUnfit: Bool) {}
    func announce(statusFault: StatusFault?) {}
    func livePeers() -> [String] { [] }
    func claim(_ claims: [LeaseClaim], sent: MonotonicTime) -> [String: [ContainerID: String]] { [:] }
}

extension SimulatedDaemon {
    /// Creates a daemon for a unit test. It runs in real time, and its store does not replicate by itself.
    init(
        _ node: Node,
        on host: SimulatedHost,
        database: Database,
        peers: FakePeers,
        recordsWait: Duration = Reconciler.recordsLimit
    ) async throws {
        try await self.init(
            node: node,
            host: host,
            database: database,
            store: try await ReplicatedStore.alone(database, node: node.id),
            subnet: try IPv4Subnet.parse("172.16.0.0/22"),
            leases: Leases(own: node.id, table: LeaseTable { _ in }, others: peers, nodes: { [] }, logger: Self.silent),
            cluster: peers,
            environment: peers,
            eventLog: EventLog { _ in },
            recordsWait: recordsWait,
            clock: .system
        )
    }
}

extension SimulatedHost {
    /// A host that already has the image of ``Service/sample(_:image:replicas:restart:)``.
    static func sample(pullGate: AsyncStream<Void>? = nil) -> SimulatedHost {
        SimulatedHost(images: ["docker.io/library/img:latest"], pullGate: pullGate)
    }
}
