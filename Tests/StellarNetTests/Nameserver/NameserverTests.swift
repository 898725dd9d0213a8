import Logging
import NIOCore
import NIOPosix
import SeededRandom
import StellarCore
import StellarTestKit
import Synchronization
import Testing

@testable import StellarNet

private let loopback = IPv4Address(127, 0, 0, 1)

private func server(
    _ records: [Record],
    upstreams: [DNSUpstream] = [],
    clients: [IPv4Subnet] = []
) async throws -> (server: Nameserver, port: Int) {
    let server = Nameserver(
        NameserverConfiguration(address: loopback, port: 0, clients: clients),
        NameserverSources(records, upstreams: upstreams),
        logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    )
    return (server, try await server.start())
}

/// One exchange by datagram or stream, through the code that queries upstream servers.
private func exchange(
    _ bytes: [UInt8],
    port: Int,
    over transport: Forwarding.Transport = .datagram
) async throws -> [UInt8] {
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let answer = Mutex<[UInt8]>([])
    try await loop.flatSubmit {
        UpstreamExchange.run(bytes, to: DNSUpstream(host: "127.0.0.1", port: port), over: transport, on: loop) {
            reply in
            answer.withLock { $0 = reply }
            return true
        }
    }.get()
    return answer.withLock { $0 }
}

private func dig(_ port: Int, _ arguments: String...) async throws -> String {
    try await ChildProcess.check("dig", ["@127.0.0.1", "-p", "\(port)", "+tries=3", "+time=20"] + arguments)
}

/// The real server on loopback, queried by our own code and by `dig`.
@Suite(.requires(.dig), .timeLimit(.minutes(10))) struct NameserverTests {
    private let records = [
        Record(type: .a, name: "demo.web.0.stellar", value: "172.16.0.2"),
        Record(type: .txt, name: "big.stellar", value: String(repeating: "t", count: 4000)),
    ]

    @Test func digGetsOurRecords() async throws {
        let (server, port) = try await server(records)
        try await expectEqual(dig(port, "+short", "DEMO.web.0.stellar"), "172.16.0.2\n")
        try await expectEqual(dig(port, "+tcp", "+short", "demo.web.0.stellar"), "172.16.0.2\n")
        try await expectValue(dig(port, "nobody.stellar")) { $0.contains("status: NXDOMAIN") }
        let empty = try await dig(port, "AAAA", "demo.web.0.stellar")
        #expect(empty.contains("status: NOERROR") && empty.contains("ANSWER: 0"))
        // Truncated by datagram, so dig retries over TCP.
        let big = try await dig(port, "+short", "TXT", "big.stellar")
        #expect(big.filter { $0 == "t" }.count == 4000)
        try await expectValue(dig(port, "+dnssec", "demo.web.0.stellar")) {
            $0.contains("EDNS: version: 0, flags: do; udp: 1232")
        }
        await server.stop()
    }

    @Test func otherNamesAreForwarded() async throws {
        let (upstream, upstreamPort) = try await server([
            Record(type: .a, name: "www.example.org", value: "192.0.2.7"),
            Record(type: .txt, name: "big.example.org", value: String(repeating: "u", count: 4000)),
        ])
        // No server listens on the first: its refusal or silence must not matter.
        let (dead, deadPort) = try await server([])
        await dead.stop()
        let (server, port) = try await server(
            [Record(type: .cname, name: "out.stellar", value: "www.example.org")],
            upstreams: [
                DNSUpstream(host: "127.0.0.1", port: deadPort), DNSUpstream(host: "127.0.0.1", port: upstreamPort),
            ]
        )
        try await expectEqual(dig(port, "+short", "www.example.org"), "192.0.2.7\n")
        try await expectEqual(dig(port, "+short", "out.stellar"), "www.example.org.\n192.0.2.7\n")
        // Truncated upstream: fetched over TCP, and given whole over TCP.
        try await expectEqual(dig(port, "+short", "TXT", "big.example.org").filter { $0 == "u" }.count, 4000)
        await upstream.stop()
        await server.stop()
    }

    @Test func unresponsiveUpstreamsReturnServerFailure() async throws {
        // A socket that is bound and never read.
        let silent = try await DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .bind(host: "127.0.0.1", port: 0).get()
        let silentPort = try #require(silent.localAddress?.port)
        let (server, port) = try await server([], upstreams: [DNSUpstream(host: "127.0.0.1", port: silentPort)])
        try await expectValue(dig(port, "example.org")) { $0.contains("status: SERVFAIL") }
        try await silent.close()
        await server.stop()
    }

    /// An identical query must not get a cached response if it comes from another client or the zone has changed.
    @Test func repeatedQueryBypassesCacheIfRequired() async throws {
        let sources = NameserverSources([Record(type: .a, name: "shop.redis.stellar", value: "172.16.0.9")])
        let configuration = NameserverConfiguration(address: loopback, port: 0)
        let server = Nameserver(configuration, sources, logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        let port = try await server.start()
        for _ in 1...2 {
            // The app of the container that asks.
            try await expectEqual(dig(port, "+nocookie", "+short", "-b", "127.0.0.1", "redis"), "172.16.0.9\n")
            try await expectEmpty(dig(port, "+nocookie", "+short", "-b", "127.0.0.2", "redis"))
        }
        for number in 1...3 {
            let record = Record(type: .a, name: "new.stellar", value: "172.16.0.\(number)")
            sources.zone.apply(.records([record], of: .name("new.stellar")))
            for _ in 1...2 {
                try await expectEqual(dig(port, "+nocookie", "+short", "new.stellar"), "172.16.0.\(number)\n")
            }
        }
        await server.stop()
    }

    @Test func survivesMalformedDatagrams() async throws {
        let (server, port) = try await server(records)
        let channel = try await DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(host: "127.0.0.1", port: port).get()
        var generator = SplitMix64(seed: 9)
        for _ in 0..<500 {
            let count = Int.random(in: 0..<1400, using: &generator)
            let bytes = (0..<count).map { _ in UInt8.random(in: 0...255, using: &generator) }
            let envelope = AddressedEnvelope(
                remoteAddress: try SocketAddress(ipAddress: "127.0.0.1", port: port),
                data: ByteBuffer(bytes: bytes)
            )
            try await channel.writeAndFlush(envelope)
        }
        try await channel.close()
        let answer = try await exchange(try queryBytes("demo.web.0.stellar"), port: port)
        try expectEqual(DNSMessage(answer).answers.count, 1)
        await server.stop()
    }

    @Test func startReportsPortConflict() async throws {
        let port = Int(try LoopbackPort.free())
        let configuration = NameserverConfiguration(address: loopback, port: port)
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let first = Nameserver(configuration, NameserverSources(), logger: logger)
        let second = Nameserver(configuration, NameserverSources(), logger: logger)
        try await expectEqual(first.start(), port)
        let error = await #expect(throws: StellarError.self) { try await second.start() }
        #expect(error?.code == .unavailable)
        #expect(error?.message.contains("127.0.0.1:\(port)/udp is in use") == true)
        #expect(error?.message.contains("ss -lnpu") == true)
        await first.stop()
        // The port is free again, and the failed server left no socket bound.
        // Retried, as a child process of another test may hold the socket for a moment.
        let bound = try await eventually("the port is free", within: .seconds(60)) { try await second.start() }
        #expect(bound == port)
        await second.stop()
    }

    /// As in the daemon: it reports a taken port, and retries until it serves.
    @Test func retriesBindUntilPortIsFree() async throws {
        let (holder, port) = try await server([])
        let waits = Nameserver(
            NameserverConfiguration(address: loopback, port: port),
            NameserverSources(records),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        )
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await waits.runRetrying() }
            try await eventually("it has the reason", within: .seconds(60)) {
                waits.problem?.contains("127.0.0.1:\(port)/udp is in use") == true
            }
            await holder.stop()
            try await eventually("it serves", within: .seconds(60)) {
                try await dig(port, "+short", "demo.web.0.stellar") == "172.16.0.2\n"
            }
            #expect(waits.problem == nil)
            await waits.stop()
            try await group.waitForAll()
        }
    }

    /// Clients outside of the served networks get neither our names nor others.
    @Test func clientsOutsideTheServedNetworksAreRefused() async throws {
        let (upstream, upstreamPort) = try await server([Record(type: .a, name: "www.example.org", value: "192.0.2.7")])
        let upstreams = [DNSUpstream(host: "127.0.0.1", port: upstreamPort)]
        let elsewhere = try #require(IPv4Subnet("10.11.12.0/24"))
        let (closed, closedPort) = try await server(records, upstreams: upstreams, clients: [elsewhere])
        for name in ["demo.web.0.stellar", "nobody.stellar", "www.example.org"] {
            for transport in ["+notcp", "+tcp"] {
                try await expectValue(dig(closedPort, transport, name)) { $0.contains("status: REFUSED") }
            }
        }
        await closed.stop()
        let clients = NameserverConfiguration.clients(of: elsewhere)
        let (open, openPort) = try await server(records, upstreams: upstreams, clients: clients)
        try await expectEqual(dig(openPort, "+short", "demo.web.0.stellar"), "172.16.0.2\n")
        try await expectEqual(dig(openPort, "+short", "www.example.org"), "192.0.2.7\n")
        await open.stop()
        await upstream.stop()
    }

    @Test func survivesMalformedTCPStreams() async throws {
        let (server, port) = try await server(records)
        var generator = SplitMix64(seed: 10)
        for _ in 0..<50 {
            let count = Int.random(in: 0..<200, using: &generator)
            var bytes = (0..<count).map { _ in UInt8.random(in: 0...255, using: &generator) }
            // Empty messages, and length prefixes without a message.
            bytes = [0, 0, 0, 0] + bytes + [0xff, 0xff, 1]
            let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .connect(host: "127.0.0.1", port: port).get()
            // The server may have closed it already.
            try? await channel.writeAndFlush(ByteBuffer(bytes: bytes))
            try? await channel.close()
        }
        try await expectEqual(dig(port, "+tcp", "+short", "demo.web.0.stellar"), "172.16.0.2\n")
        await server.stop()
    }

    /// One client fills its connection quota with incomplete queries, and another never reads its responses.
    @Test func slowAndLargeStreamsDoNotBlockOtherClients() async throws {
        let (server, port) = try await server(records)
        func connect(from host: String, _ bytes: ByteBuffer, reads: Bool = true) async throws -> any Channel {
            let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .channelOption(.autoRead, value: reads).bind(to: SocketAddress(ipAddress: host, port: 0))
                .connect(host: "127.0.0.1", port: port).get()
            channel.writeAndFlush(bytes, promise: nil)
            return channel
        }
        let largest = ByteBuffer(bytes: [0xff, 0xff] + [UInt8](repeating: 0xc0, count: 65_535))
        var slow: [any Channel] = []
        for _ in 0..<StreamClientHandler.maximumConnections {
            slow.append(try await connect(from: "127.0.0.2", ByteBuffer(bytes: largest.readableBytesView.dropLast())))
        }
        try await eventually("the client has its share") {
            slow.count(where: \.isActive) <= StreamClientHandler.maximumConnections / 2
        }
        let whole = try await connect(from: "127.0.0.3", largest)
        for transport in ["+tcp", "+notcp"] {
            try await expectEqual(dig(port, transport, "+short", "demo.web.0.stellar"), "172.16.0.2\n")
        }
        // Each query is for 4 KB. The queries would keep the connection for ever, and its responses in memory.
        let query = StreamFraming.framed(try queryBytes("big.stellar", .txt))
        let deaf = try await connect(from: "127.0.0.4", query, reads: false)
        try await eventually("the client that takes no response is cut off") {
            for _ in 0..<100 { deaf.write(query, promise: nil) }
            return (try? await deaf.writeAndFlush(query)) == nil
        }
        try await eventually("the slow ones are closed") { (slow + [whole]).contains(where: \.isActive) ? nil : true }
        await server.stop()
    }

    @Test func streamsCarryManyQueries() async throws {
        let (server, port) = try await server(records)
        for _ in 0..<3 {
            let answer = try await exchange(try queryBytes("demo.web.0.stellar"), port: port, over: .stream)
            try expectEqual(DNSMessage(answer).answers.count, 1)
        }
        let text = try await dig(port, "+tcp", "+keepopen", "+short", "demo.web.0.stellar", "demo.web.0.stellar")
        #expect(text == "172.16.0.2\n172.16.0.2\n")
        await server.stop()
    }

    @Test func namesAreFoundAmongTenThousand() async throws {
        let many = (0..<10_000).map { Record(type: .a, name: "n\($0).internal", value: "10.0.\($0 / 256).\($0 % 256)") }
        let (server, port) = try await server(many)
        for number in stride(from: 0, to: many.count, by: 99) {
            let response = try await exchange(queryBytes(many[number].name, .a), port: port)
            #expect(response.suffix(4) == [10, 0, UInt8(number / 256), UInt8(number % 256)])
        }
        await server.stop()
    }
}
