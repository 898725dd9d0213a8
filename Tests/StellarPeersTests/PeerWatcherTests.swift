import NIOCore
import StellarCore
import StellarRPC
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarPeers
@testable import StellarState

/// Tests that a broken connection makes gossip probe a node.
@Suite(.timeLimit(.minutes(10)))
struct PeerWatcherTests {
    private static func members(_ names: [String], own: String, dead: Set<String> = []) throws -> [ClusterMember] {
        try names.map { name in
            try FakeClusterNode.member(
                name,
                api: name == "serf" ? "" : "\(name):9000",
                state: dead.contains(name) ? .dead : .alive,
                isSelf: name == own
            )
        }
    }

    /// Each node is watched by two others; one without an API cannot be.
    @Test func eachNodeHasTwoWatchers() throws {
        let names = ["a", "b", "c", "d", "serf"]
        var watchers: [String: Int] = [:]
        for own in names.dropLast() {
            let next = PeerWatcher.peersToWatch(among: try Self.members(names, own: own))
            #expect(next.count == 2 && next[own] == nil && next["serf"] == nil)
            for name in next.keys { watchers[name, default: 0] += 1 }
        }
        #expect(watchers == ["a": 2, "b": 2, "c": 2, "d": 2])
        try expectEqual(
            PeerWatcher.peersToWatch(among: Self.members(names, own: "d", dead: ["a"])).keys.sorted(),
            ["b", "c"]
        )
        try expectEmpty(PeerWatcher.peersToWatch(among: Self.members(["a"], own: "a")))
    }

    @Test(arguments: [("a", []), ("b", ["c", "d"])] as [(String, [String])])
    func meteredLinksAreNotWatched(metered: String, watched: [String]) throws {
        var members = try Self.members(["a", "b", "c", "d"], own: "a")
        for index in members.indices { members[index].isMetered = members[index].name == metered }
        #expect(PeerWatcher.peersToWatch(among: members).keys.sorted() == watched)
    }

    @Test func aMeteredNodeSearchesOnlyIfNoOtherNodeCan() throws {
        var members = try Self.members(["a", "b", "c"], own: "a", dead: ["c"])
        #expect(members.searchesForMissingNodes)
        members[0].isMetered = true
        #expect(!members.searchesForMissingNodes)
        members[1].isMetered = true
        #expect(members.searchesForMissingNodes)
    }

    @Test func meteredNodesAreChosenLast() throws {
        var nodes = NodeView.all(try Self.members(["a", "b", "c"], own: "a"), own: Node(id: "a", address: "a:9000"))
        nodes[1].labels = Labels(["stellar.metered": "true"])
        for key in 0..<20 { #expect(nodes.ranked(for: "\(key)").last?.id == "b") }
    }

    /// Otherwise gossip would spend all of its probes on that node.
    @Test func unreachableAPIDoesNotTriggerProbe() async throws {
        let gossip = FakeGossip([
            try FakeClusterNode.member("a", api: "127.0.0.1:1", isSelf: true),
            try FakeClusterNode.member("b", api: "127.0.0.1:\(LoopbackPort.free())"),
        ])
        let clients = NodeClients(tls: nil, isRemoved: { _ in false }, logger: FakeClusterNode.silent)
        let run = Task { await PeerWatcher(gossip: gossip, clients: clients).run(logger: FakeClusterNode.silent) }
        try await Task.sleep(for: .milliseconds(2500))
        #expect(gossip.done.isEmpty)
        run.cancel()
        await run.value
        await clients.close()
    }

    /// A killed daemon breaks the connection. One that shuts down cleanly ends the call.
    @Test(arguments: [true, false])
    func onlyBrokenConnectionTriggersProbe(isKilled: Bool) async throws {
        let port = Int(try LoopbackPort.free())
        let gossip = FakeGossip([
            try FakeClusterNode.member("a", api: "127.0.0.1:1", isSelf: true),
            try FakeClusterNode.member("b", api: "127.0.0.1:\(port)"),
        ])
        // A health service that shows whether it is watched.
        let state = Mutex((isWatched: false, isOver: false))
        let watch = RPCMethodHandler.serverStreaming(bytes: "Watch") { _, call in
            try await call.send(ByteBuffer())
            state.withLock { $0.isWatched = true }
            while !state.withLock({ $0.isOver }) { try await Task.sleep(for: .milliseconds(10)) }
        }
        let server = RPCServer(services: [RPCService(name: "grpc.health.v1.Health", methods: [watch])])
        _ = try await server.bind(.tcp(host: "127.0.0.1", port: port))
        let clients = NodeClients(tls: nil, isRemoved: { _ in false }, logger: FakeClusterNode.silent)
        let run = Task { await PeerWatcher(gossip: gossip, clients: clients).run(logger: FakeClusterNode.silent) }
        try await eventually("it is watched") { state.withLock { $0.isWatched } }
        // The response is on its way.
        try await Task.sleep(for: .seconds(1))
        if isKilled {
            await server.shutdown(grace: .zero)
            try await eventually("gossip looks at it") { gossip.done.contains("doubt b") }
        } else {
            state.withLock { $0.isOver = true }
            try await Task.sleep(for: .seconds(2))
            #expect(gossip.done.isEmpty)
        }
        run.cancel()
        await run.value
        await clients.close()
        await server.shutdown(grace: .zero)
    }
}
