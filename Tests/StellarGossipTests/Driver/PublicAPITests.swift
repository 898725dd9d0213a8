import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle
import StellarCore
import StellarGossip
import StellarTestKit
import Testing

/// The lifecycle of a node, and misuse of its public API.
struct PublicAPITests {
    private func makeNode(_ change: (inout GossipNodeConfiguration) -> Void = { _ in }) throws -> GossipNode {
        var configuration = NodeBench.configuration("node")
        change(&configuration)
        return try GossipNode(configuration, logger: CapturedLog().logger)
    }

    private func code(_ body: () async throws -> Void) async -> StellarError.Code? {
        await #expect(throws: StellarError.self) { try await body() }?.code
    }

    private func expectNotRunning(_ node: GossipNode) async {
        await expectEqual(code { try await node.join("127.0.0.1:1") }, .failedPrecondition)
        await expectEqual(code { try await node.send([1], to: "node") }, .failedPrecondition)
        await expectEqual(code { try await node.broadcast([1], about: "") }, .failedPrecondition)
        await expectEqual(code { try await node.updateMetadata([1]) }, .failedPrecondition)
    }

    @Test(arguments: [true, false])
    func callsInWrongOrderFail(leaves: Bool) async throws {
        let node = try makeNode()
        await expectNotRunning(node)
        #expect(await !node.leave(within: .seconds(Int64.min)))
        let running = Task { try await node.run() }
        async let first = node.start()
        let second = try await node.start()
        try await expectEqual(first, second)
        if leaves {
            #expect(await node.leave(within: .seconds(Int64.max)))
            await expectNotRunning(node)
        }
        running.cancel()
        try await running.value
        await expectNotRunning(node)
        await expectEqual(code { try await node.run() }, .failedPrecondition)
        await expectEqual(code { try await node.start() }, .failedPrecondition)
        for await _ in node.events() { Issue.record("an event after the node stopped") }
    }

    @Test(arguments: [Int.min, 0, Int.max])
    func invalidTimingIsRejected(value: Int) async {
        for path in [
            \GossipTiming.probeInterval, \.probeTimeout, \.gossipInterval, \.pushPullInterval, \.streamTimeout,
        ] {
            await expectEqual(
                code { _ = try makeNode { $0.timing[keyPath: path] = .seconds(value) } },
                .invalidArgument
            )
        }
        for path in [\GossipTiming.suspicionMultiplier, \.retransmitMultiplier] {
            await expectEqual(code { _ = try makeNode { $0.timing[keyPath: path] = value } }, .invalidArgument)
        }
    }

    @Test func gracefulShutdownLeavesCluster() async throws {
        try await NodeBench.with(NodeBench.configuration("a")) { a, endpoint in
            let node = try makeNode { $0.peers = ["\(endpoint)"] }
            let group = ServiceGroup(services: [node], logger: CapturedLog().logger)
            async let running: Void = group.run()
            for member in [a, node] { try await NodeBench.sees(member, ["a", "node"]) }
            await group.triggerGracefulShutdown()
            try await running
            try await eventually("the node left") { await NodeBench.state("node", on: a) == .left }
        }
    }

    @Test func joinCanBeCancelled() async throws {
        let silent = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .serverChannelOption(.autoRead, value: false).bind(host: "127.0.0.1", port: 0).get()
        defer { silent.close(promise: nil) }
        let port = try #require(silent.localAddress?.port)
        let node = try makeNode { $0.timing.streamTimeout = .seconds(3600) }
        try await node.start()
        let joining = Task { try await node.join("127.0.0.1:\(port)") }
        joining.cancel()
        await #expect(throws: CancellationError.self) { try await joining.value }
    }

    @Test func discardedNodeReleasesItsPort() async throws {
        let endpoint = GossipEndpoint.loopback(port: try LoopbackPort.free())
        try await makeNode { $0.bind = endpoint }.start()
        try await eventually("the port is free") { try await makeNode { $0.bind = endpoint }.start() }
    }

    @Test(.timeLimit(.minutes(5)), arguments: [0, 16 << 20])
    func repetitiveMessageArrives(size: Int) async throws {
        var configuration = NodeBench.configuration("node")
        configuration.keyring = Keyring(.random())
        configuration.timing.streamTimeout = .seconds(600)
        try await NodeBench.with(configuration) { node, _ in
            var messages = node.messages().makeAsyncIterator()
            try await node.send([UInt8](repeating: 0, count: size), to: "node", reliably: true)
            let count: Int? = if case .element(let bytes) = await messages.next() { bytes.count } else { nil }
            #expect(count == size)
        }
    }

    @Test func documentedMessageSizeFits() async throws {
        let node = try makeNode {
            $0.keyring = Keyring(.random())
            $0.label = "x"
        }
        try await node.start()
        let message = [UInt8](repeating: 1, count: 1349)
        try await node.broadcast(message, about: "")
        try await node.send(message, to: "node")
    }
}
