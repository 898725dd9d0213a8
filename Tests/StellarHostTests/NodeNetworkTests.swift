import Logging
import StellarAPI
import StellarCore
import StellarNet
import StellarPlanning
import StellarRPC
import StellarStore
import StellarTestKit
import StoreFakes
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarHost
@testable import StellarState

/// Tests subnet claims and routes with real stores and a manual clock. The repair period is a day, so every reconcile
/// is triggered by a change.
@Suite(.timeLimit(.minutes(10)))
struct NodeNetworkTests {
    private static let first = IPv4Subnet(containing: IPv4Address(172, 16, 0, 0), prefixLength: 22)
    private static let second = IPv4Subnet(containing: IPv4Address(172, 16, 4, 0), prefixLength: 22)

    /// Nodes a and b, which see each other alive. The test makes a ``NodeNetwork`` of b.
    private struct Pair {
        var network: FakeStoreNetwork
        var a: ReplicatedStore
        var b: ReplicatedStore
        var directory: String
        let host = FakeSubnetHost()
        let clock = ManualClock()
        let moves = Counter()

        func node(
            address: IPv4Address? = IPv4Address(10, 0, 0, 2),
            hasPeers: Bool = false,
            move: (@Sendable () async throws -> Void)? = nil
        ) async throws -> NodeNetwork {
            let addresses = IPAllocator(store: b, database: b.database)
            try await addresses.load()
            let members = ["a", "b"].map { name in
                ClusterMember(
                    name: name,
                    address: "\(name):7946",
                    metadata: (try? NodeAnnouncement(address: "\(name):9000").metadata().bytes) ?? [],
                    isSelf: name == "b"
                )
            }
            let (clock, moves) = (clock, moves)
            let node = NodeNetwork(
                NodeNetwork.Settings(
                    node: "b",
                    network: try #require(IPv4Subnet("172.16.0.0/12")),
                    address: address,
                    overlay: .routes,
                    guarded: GuardedHost(address: IPv4Address(10, 0, 0, 2), apiPort: 9000, gossipPort: 7946),
                    hasPeers: hasPeers,
                    repairPeriod: .seconds(86_400)
                ),
                store: b,
                database: b.database,
                gossip: FakeGossip(members),
                host: host,
                addresses: addresses,
                files: HostFiles(dataDirectory: directory),
                now: { clock.now },
                logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })
            )
            await node.onSubnetChange(move ?? { moves.add() })
            return node
        }

        /// Receives a claim that another node wrote long ago.
        func receiveClaim(_ subnet: IPv4Subnet?, of node: String) async throws {
            let key = Tables.subnets.storeKey(node)
            let value = Array(try #require(subnet).description.utf8)
            try await b.take([StoreEntry(key, value, stamp: StoreStamp(rawValue: 1), origin: node)])
        }
    }

    private func with(_ body: (Pair) async throws -> Void) async throws {
        try await TemporaryDirectory.with { directory in
            try await FakeStoreNetwork.with(["a", "b"]) { network, stores in
                let pair = Pair(
                    network: network,
                    a: try #require(stores["a"]),
                    b: try #require(stores["b"]),
                    directory: directory
                )
                try await eventually("both have met") { network.exchanges > 0 && pair.b.hasSynced }
                try await body(pair)
            }
        }
    }

    private func running(_ node: NodeNetwork, _ body: () async throws -> Void) async throws {
        try await node.load()
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await node.run() }
            defer { group.cancelAll() }
            try await body()
        }
    }

    private func expect(_ node: NodeNetwork, _ standing: SubnetClaims.Standing) async throws {
        try await eventually("\(standing)") { await node.claims.standing == standing }
    }

    private func holdsTheFirstSubnet(_ pair: Pair, _ node: NodeNetwork) async throws {
        let first = try #require(Self.first)
        try await expect(node, .confirming(first))
        #expect(pair.host.used == [])
        pair.clock.advance(by: SubnetClaims.objectionTime)
        try await expect(node, .held(first))
        try await eventually("the host uses it") { pair.host.used == [first] }
    }

    @Test func aLostLinkOrAddressIsAProblemOfThisNode() async throws {
        try await with { pair in
            let node = try await pair.node()
            try await running(node) {
                try await holdsTheFirstSubnet(pair, node)
                try await eventually("nothing is wrong") { await node.problems().isEmpty }
                pair.host.set(HostLink(name: "eth0", mtu: 1500, isConnected: false))
                await expectValue(node.problems()) { $0.contains { $0.contains("eth0") } }
                pair.host.set(nil)
                await expectValue(node.problems()) { $0.contains { $0.contains("10.0.0.2") } }
            }
        }
    }

    /// Gossip knows the other nodes before the store has received their claims.
    @Test func aJoiningNodeClaimsNothingBeforeItHasTheOtherClaims() async throws {
        try await with { pair in
            try await TemporaryDirectory.with { directory in
                let database = try await Database.open(path: "\(directory)/b.db")
                var joining = pair
                joining.b = try await ReplicatedStore.alone(database, node: "b")
                let node = try await joining.node(hasPeers: true)
                try await node.load()
                await expectEqual(node.claims.standing, .unclaimed)
                #expect(joining.b.ownStamp == .zero)
                await database.close()
            }
        }
    }

    /// The second claim is confirmed like the first, without a wait for the repair period.
    @Test func aNodeThatYieldsItsSubnetConfirmsAnother() async throws {
        try await with { pair in
            let node = try await pair.node()
            try await running(node) {
                try await holdsTheFirstSubnet(pair, node)
                let (first, second) = (try #require(Self.first), try #require(Self.second))
                try await pair.receiveClaim(first, of: "a")
                try await expect(node, .confirming(second))
                // No container starts until then, and none has moved.
                let waiting = await node.overview().waiting
                #expect(waiting.contains("\(second)") && waiting.contains("node b"), "\(waiting)")
                #expect(pair.host.used == [first] && pair.moves.count == 0)
                pair.clock.advance(by: SubnetClaims.objectionTime)
                try await expect(node, .held(second))
                try await eventually("its containers move") { pair.moves.count == 1 }
                #expect(pair.host.used == [first, second] && pair.host.names == second)
            }
        }
    }

    /// Docker's bridge overlaps the cluster network, so containers in that range would be unreachable.
    @Test func nodeAvoidsNetworksUsedByItsHost() async throws {
        try await with { pair in
            let (first, second) = (try #require(Self.first), try #require(Self.second))
            pair.host.set(foreign: [ForeignNetwork(subnet: first, link: "docker0")])
            let node = try await pair.node()
            try await running(node) {
                try await expect(node, .confirming(second))
                await expectEqual(node.overview().foreign, ["\(first) (docker0)"])
                pair.clock.advance(by: SubnetClaims.objectionTime)
                try await expect(node, .held(second))
                await expectEmpty(node.problems())
                // An overlap that appears later is a problem, because containers already have those addresses.
                pair.host.set(foreign: [ForeignNetwork(subnet: second, link: "docker1")])
                try await eventually("it is a problem") {
                    try await node.evaluateClaim()
                    return await node.problems().contains { $0.contains("docker1") }
                }
            }
        }
    }

    @Test func containersInheritSmallLinkMTUAndReachOtherNodes() async throws {
        try await with { pair in
            pair.host.set(HostLink(name: "eth0", mtu: 1400, isConnected: true))
            let node = try await pair.node()
            try await running(node) {
                try await holdsTheFirstSubnet(pair, node)
                try await eventually("the link counts") { pair.host.mtu == 1400 }
                pair.host.set(HostLink(name: "eth0", mtu: 9000, isConnected: true))
                try await eventually("Ethernet's counts") {
                    try await node.applyRoutes()
                    return pair.host.mtu == nil
                }
                let second = try #require(Self.second)
                try await pair.receiveClaim(second, of: "a")
                let status = NetworkStatus(address: IPv4Address(10, 0, 0, 1), mode: .routes)
                let key = Tables.nodeNetwork.storeKey("a")
                try await pair.b.take([StoreEntry(key, status.encoded, stamp: StoreStamp(rawValue: 2), origin: "a")])
                try await eventually("it is reached without masquerade") {
                    pair.host.reachable == [second]
                }
            }
        }
    }

    @Test func callersWaitUntilTheSubnetIsConfirmed() async throws {
        try await with { pair in
            let node = try await pair.node()
            try await running(node) {
                let first = try #require(Self.first)
                try await expect(node, .confirming(first))
                try await withThrowingTaskGroup(of: IPv4Subnet.self) { group in
                    for _ in 0..<3 { group.addTask { try await node.confirmedSubnet() } }
                    try await eventually("all wait") { await node.waiters.count == 3 }
                    pair.clock.advance(by: SubnetClaims.objectionTime)
                    for try await subnet in group { #expect(subnet == first) }
                }
                await expectEmpty(node.waiters)
            }
        }
    }

    @Test func aCancelledCallerStopsWaiting() async throws {
        try await with { pair in
            let node = try await pair.node()
            try await running(node) {
                try await expect(node, .confirming(try #require(Self.first)))
                await withTaskGroup(of: Void.self) { group in
                    group.addTask {
                        await #expect(throws: CancellationError.self) { try await node.confirmedSubnet() }
                    }
                    _ = try? await eventually("it waits") { await node.waiters.count == 1 }
                    group.cancelAll()
                }
                await expectEmpty(node.waiters)
            }
        }
    }

    @Test func overlayMismatchIsReported() {
        let address = IPv4Address(10, 0, 0, 2)
        let own = NetworkStatus(address: address, mode: .wireguard(port: 51820), mtu: 1500)
        let alike = NetworkStatus(address: IPv4Address(10, 0, 0, 3), mode: .wireguard(port: 51820), mtu: 9000)
        #expect(own.mismatch(with: alike, of: "a") == nil)
        let problem = own.mismatch(with: NetworkStatus(address: address, mode: .routes), of: "a")
        #expect(problem?.hasPrefix("node a uses routes, this node uses wireguard") == true)
    }

    /// Nodes acknowledge writes by datagrams, which may be lost.
    @Test func aNodeThatDoesNotAcknowledgeTheClaimIsCalled() async throws {
        try await with { pair in
            pair.network.deafen("b")
            let node = try await pair.node()
            try await running(node) { try await holdsTheFirstSubnet(pair, node) }
        }
    }

    /// The daemon may die after the host changed and before the containers moved.
    @Test func containersMoveAfterTheSubnetChangesEvenIfTheDaemonDiesInBetween() async throws {
        try await with { pair in
            let dying = try await pair.node { throw RPCError(.unavailable, "the daemon is killed") }
            let (first, second) = (try #require(Self.first), try #require(Self.second))
            try await running(dying) {
                try await holdsTheFirstSubnet(pair, dying)
                try await pair.receiveClaim(first, of: "a")
                try await expect(dying, .confirming(second))
                pair.clock.advance(by: SubnetClaims.objectionTime)
                try await eventually("the host uses the other subnet") {
                    pair.host.used == [first, second]
                }
            }
            try await pair.node().load()
            #expect(pair.moves.count == 1)
            // They move once.
            try await pair.node().load()
            #expect(pair.moves.count == 1)
        }
    }

    @Test func routesFollowTheStatusOfOtherNodesAndEndWhenTheyAreForgotten() async throws {
        try await with { pair in
            let node = try await pair.node()
            func routes() -> [String] {
                pair.host.plan?.routes.map { "\($0.destination) via \($0.gateway)" } ?? ["none"]
            }
            try await running(node) {
                try await holdsTheFirstSubnet(pair, node)
                try await eventually("there are none") { routes() == [] }
                let claim = StoreChange(Tables.subnets.storeKey("a"), Array("172.16.8.0/22".utf8))
                for address in [IPv4Address(10, 0, 0, 1), IPv4Address(10, 0, 0, 9)] {
                    let status = NetworkStatus(address: address, mode: .routes, mtu: 1400).encoded
                    try await pair.a.write([claim, StoreChange(Tables.nodeNetwork.storeKey("a"), status)])
                    try await eventually("\(address)") { routes() == ["172.16.8.0/22 via \(address)"] }
                }
                // Each node reports its link's MTU.
                #expect(pair.host.plan?.routes.map(\.mtu) == [1400])
                let reported = NetworkStatus(address: IPv4Address(10, 0, 0, 2), mode: .routes, mtu: 1500)
                try await eventually("this node reports its own") { pair.a.network(of: "b") == reported }
                await expectEqual(node.problems(), [])
                // Node a is forgotten.
                try await pair.a.write([StoreChange(Tables.subnets.storeKey("a"), nil)])
                try await eventually("withdrawn") { routes() == [] }
            }
        }
    }

    /// Without an address there are no routes, and gossip does not know node c.
    @Test func guardRulesApplyBeforeSubnetAndRoutes() async throws {
        try await with { pair in
            let node = try await pair.node(address: nil)
            try await node.load()
            #expect(pair.host.guards.own != nil && pair.host.used.isEmpty)
            try await running(node) {
                try await holdsTheFirstSubnet(pair, node)
                let claim = StoreChange(Tables.subnets.storeKey("c"), Array("172.16.4.0/22".utf8))
                let status = NetworkStatus(address: IPv4Address(10, 0, 0, 3), mode: .routes)
                try await pair.a.write([claim, StoreChange(Tables.nodeNetwork.storeKey("c"), status.encoded)])
                try await eventually("c counts") {
                    pair.host.guards.others.first?.address == status.address
                }
                #expect(pair.host.guards.otherSubnets == [Self.second] && pair.host.plan == nil)
                #expect(pair.host.reachable == [Self.second])
                let reported = NodeAddresses(local: ["172.16.4.9"], public: ["203.0.113.3"], apiPort: 9000)
                try await pair.a.update("c", in: Tables.nodeAddresses, to: reported)
                try await eventually("c's public address is guarded") {
                    pair.host.guards.others.last?.address == IPv4Address(203, 0, 113, 3)
                }
                #expect(pair.host.guards.others.count == 2)
            }
        }
    }

    /// Containers have IPv4 addresses, so the routes to them lead to IPv4 addresses of hosts.
    @Test func missingIPv4AddressIsAProblemIfNodeHasPeers() async throws {
        try await with { pair in
            let node = try await pair.node(address: nil)
            try await running(node) {
                try await holdsTheFirstSubnet(pair, node)
                await expectEqual(node.problems(), [])
                try await pair.receiveClaim(Self.second, of: "a")
                try await eventually("the problem names the setting") {
                    await node.problems().contains { $0.contains("--advertise-addr") }
                }
            }
        }
    }
}

/// A host that records the calls.
private final class FakeSubnetHost: SubnetBackend {
    private struct State {
        var used: [IPv4Subnet] = []
        var names: IPv4Subnet?
        var plan: OverlayPlan?
        var link: HostLink? = HostLink(name: "eth0", mtu: 1500, isConnected: true)
        var foreign: [ForeignNetwork] = []
        var reachable: [IPv4Subnet] = []
        var guards = NodeGuards()
        var mtu: UInt32?
    }

    private let state = Mutex(State())

    /// The subnets that were configured, in order.
    var used: [IPv4Subnet] { state.withLock { $0.used } }
    /// The subnet whose gateway serves names.
    var names: IPv4Subnet? { state.withLock { $0.names } }
    var plan: OverlayPlan? { state.withLock { $0.plan } }

    var problem: String? { nil }

    func use(_ subnet: IPv4Subnet) async throws {
        state.withLock { if $0.used.last != subnet { $0.used.append(subnet) } }
    }

    func repair() async throws {}

    func link(at address: IPv4Address) async throws -> HostLink? { state.withLock { $0.link } }

    func set(_ link: HostLink?) { state.withLock { $0.link = link } }

    func overlayLosses() -> AsyncStream<Void> { AsyncStream { $0.finish() } }

    func apply(_ plan: OverlayPlan) async throws -> Overlay.Outcome {
        state.withLock { $0.plan = plan }
        return Overlay.Outcome()
    }

    func setMTU(_ mtu: UInt32?, isRenewed: Bool) async throws { state.withLock { $0.mtu = mtu } }

    func foreignNetworks() async throws -> [ForeignNetwork] { state.withLock { $0.foreign } }

    func set(foreign: [ForeignNetwork]) { state.withLock { $0.foreign = foreign } }

    func setRules(reachable: [IPv4Subnet], guards: NodeGuards) async throws {
        state.withLock { ($0.reachable, $0.guards) = (reachable, guards) }
    }

    /// The containers' MTU.
    var mtu: UInt32? { state.withLock { $0.mtu } }
    var guards: NodeGuards { state.withLock { $0.guards } }
    /// The subnets that containers reach without masquerading.
    var reachable: [IPv4Subnet] { state.withLock { $0.reachable } }

    func serveNames(on subnet: IPv4Subnet) async { state.withLock { $0.names = subnet } }

    func run() async {}
}

private final class ManualClock: Sendable {
    private let time = Mutex(Duration.zero)

    var now: Duration { time.withLock { $0 } }

    func advance(by step: Duration) { time.withLock { $0 += step } }
}

private final class Counter: Sendable {
    private let value = Mutex(0)

    var count: Int { value.withLock { $0 } }

    func add() { value.withLock { $0 += 1 } }
}
