import Logging
import NIOCore
import NIOPosix
import StellarCore
import StellarTestKit
import Synchronization
import Testing

@testable import StellarNet

private let truth: [UInt8] = [192, 0, 2, 1]
private let lie: [UInt8] = [192, 0, 2, 66]

/// The responses of a nameserver that gets all queries in one iteration of its loop: nothing here depends on a clock.
private func responses(
    _ queries: [[UInt8]],
    upstreams: [DNSUpstream],
    records: [Record] = [],
    maximumWaiting: Int = NameserverDriver.maximumWaiting
) async throws -> [DNSMessage] {
    let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
    let replies = Mutex<[[UInt8]]>([])
    // All queries are in before the loop polls a socket again.
    try await eventLoop.submit {
        let driver = NameserverDriver(
            configuration: NameserverConfiguration(address: IPv4Address(127, 0, 0, 1)),
            sources: NameserverSources(records, upstreams: upstreams),
            eventLoop: eventLoop,
            maximumWaiting: maximumWaiting
        )
        for bytes in queries {
            driver.resolve(bytes, from: nil, overStream: false) { response in replies.withLock { $0.append(response) } }
        }
    }.get()
    let all = try await eventually("a response for each", within: .seconds(60)) {
        let replies = replies.withLock { $0 }
        return replies.count == queries.count ? replies : nil
    }
    return try all.map { try DNSMessage($0) }
}

private func addresses(_ message: DNSMessage) -> [[UInt8]] {
    message.answers.map { Array(message.bytes[$0.data]) }
}

/// Upstream servers that do not respond, are slow or lie, over real sockets.
@Suite(.requires(.dig), .timeLimit(.minutes(10))) struct UpstreamTests {
    /// Forged responses arrive before the right one; only the right one counts.
    @Test func forgedResponsesAreIgnored() async throws {
        let upstream = try await ScriptedUpstream { query in
            let bytes = query.bytes
            return [
                (addressResponse(bytes, lie) { $0[0] ^= 0x01 }, false),  // another id
                (addressResponse(bytes, lie) { $0[13] ^= 0x01 }, false),  // another name
                (addressResponse(bytes, lie) { $0[2] &= 0x7f }, false),  // a query
                (Array(addressResponse(bytes, lie).prefix(17)), false),
                ([], false),
                (addressResponse(bytes, lie), true),  // from another port
                (addressResponse(bytes, truth), false),
            ]
        }
        let messages = try await responses([try queryBytes("www.example.org")], upstreams: [upstream.upstream])
        #expect(messages.map(addresses) == [[truth]])
        await upstream.stop()
    }

    /// A response from another port than the query went to does not count; the next server gets the query.
    @Test func responsesFromAnotherPortAreIgnored() async throws {
        let liar = try await ScriptedUpstream { [(addressResponse($0.bytes, lie), true)] }
        let honest = try await ScriptedUpstream { [(addressResponse($0.bytes, truth), false)] }
        let upstreams = [liar.upstream, honest.upstream]
        let messages = try await responses([try queryBytes("www.example.org")], upstreams: upstreams)
        #expect(messages.map(addresses) == [[truth]])
        #expect(liar.queries.count > 1, "the query was sent again, as if there had been no response")
        await liar.stop()
        await honest.stop()
    }

    /// The id and the port of the next query cannot be guessed from those before.
    @Test func eachQueryHasARandomIDAndPort() async throws {
        let upstream = try await ScriptedUpstream { [(addressResponse($0.bytes, truth), false)] }
        let queries = try (0..<64).map { try queryBytes("n\($0).example.org", id: 7) }
        _ = try await responses(queries, upstreams: [upstream.upstream])
        let seen = upstream.queries
        #expect(seen.count == 64)
        // 64 of 65536 ids, and of some 28000 ports: many equal ones are improbable.
        #expect(Set(seen.map(\.id)).count > 48)
        #expect(Set(seen.map(\.port)).count > 48)
        let steps = zip(seen, seen.dropFirst()).map { $1.port - $0.port }
        #expect(Set(steps).count > 16)
        await upstream.stop()
    }

    @Test func aClientWithItsOwnServersSharesNoResponses() async throws {
        let host = try await ScriptedUpstream { [(addressResponse($0.bytes, truth), false)] }
        let own = try await ScriptedUpstream { [(addressResponse($0.bytes, lie), false)] }
        let sources = NameserverSources(upstreams: [host.upstream])
        let settings = ClientResolution(servers: [own.upstream.description], domains: [])
        sources.zone.apply(.resolvers([IPv4Address(127, 0, 0, 2): settings]))
        let query = try queryBytes("www.example.org")
        let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
        let replies = Mutex<[String: [UInt8]]>([:])
        try await eventLoop.submit {
            let configuration = NameserverConfiguration(address: IPv4Address(127, 0, 0, 1))
            let driver = NameserverDriver(configuration: configuration, sources: sources, eventLoop: eventLoop)
            for client in ["127.0.0.2", "127.0.0.3"] {
                driver.resolve(query, from: try SocketAddress(ipAddress: client, port: 1), overStream: false) { bytes in
                    replies.withLock { $0[client] = bytes }
                }
            }
        }.get()
        let all = try await eventually("both responses", within: .seconds(60)) {
            replies.withLock { $0.count == 2 ? $0 : nil }
        }
        try expectEqual(all.mapValues { addresses(try DNSMessage($0)) }, ["127.0.0.2": [lie], "127.0.0.3": [truth]])
        await host.stop()
        await own.stop()
    }

    @Test func equalQueriesShareOneExchange() async throws {
        let upstream = try await ScriptedUpstream { [(addressResponse($0.bytes, truth), false)] }
        let queries = try (UInt16(0)..<40).map {
            try queryBytes($0 % 2 == 0 ? "www.Example.org" : "WWW.example.org", id: $0)
        }
        let messages = try await responses(queries, upstreams: [upstream.upstream])
        #expect(upstream.queries.count == 1)
        #expect(Set(messages.map { $0.header.id }) == Set(0..<40))
        #expect(messages.allSatisfy { addresses($0) == [truth] })
        // Each in its own upper and lower case.
        let names = Set(messages.map { $0.questions[0].name })
        #expect(names == [DNSName("www.Example.org"), DNSName("WWW.example.org")])
        await upstream.stop()
    }

    @Test func queriesBeyondTheLimitsFailAtOnce() async throws {
        let upstream = try await ScriptedUpstream { [(addressResponse($0.bytes, truth), false)] }
        func codes(_ names: [String]) async throws -> [UInt16: Int] {
            let queries = try names.map { try queryBytes($0) }
            let messages = try await responses(queries, upstreams: [upstream.upstream], maximumWaiting: 8)
            return Dictionary(grouping: messages, by: \.header.code.rawValue).mapValues(\.count)
        }
        try await expectEqual(codes((0..<9).map { "n\($0).example.org" }), [0: 4, 2: 5])
        try await expectEqual(codes([String](repeating: "n.example.org", count: 9)), [0: 4, 2: 5])
        await upstream.stop()
    }

    /// The first server knows names that the second does not, as on a company's network.
    @Test func aDeadNameChangesNothingForOtherNames() async throws {
        let first = try await ScriptedUpstream { query in
            query.bytes.firstRange(of: Array("dead".utf8)) == nil ? [(addressResponse(query.bytes, truth), false)] : []
        }
        let second = try await ScriptedUpstream { [(addressResponse($0.bytes, lie), false)] }
        for upstreams in [[first.upstream], [first.upstream, second.upstream]] {
            let server = Nameserver(
                NameserverConfiguration(address: IPv4Address(127, 0, 0, 1), port: 0),
                NameserverSources(upstreams: upstreams),
                logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
            )
            let options = ["@127.0.0.1", "-p", "\(try await server.start())", "+tries=1", "+time=60", "+short"]
            _ = try await ChildProcess.check("dig", options + ["dead.example.org"])
            let found = try await ChildProcess.check("dig", options + (0..<10).map { "n\($0).example.org" })
            #expect(found == String(repeating: "192.0.2.1\n", count: 10))
            await server.stop()
        }
        await first.stop()
        await second.stop()
    }

    /// The server answers the first datagram only when the second arrives, so it is both slow and lossy.
    @Test func aLateResponseCounts() async throws {
        let earlier = Mutex<[UInt8]?>(nil)
        let upstream = try await ScriptedUpstream { query in
            earlier.withLock { exchange(&$0, with: query.bytes) }.map { [(addressResponse($0, truth), false)] } ?? []
        }
        let messages = try await responses([try queryBytes("www.example.org")], upstreams: [upstream.upstream])
        #expect(messages.map(addresses) == [[truth]])
        await upstream.stop()
    }

    /// Names below `.stellar` never leave the node, whether they exist or not.
    @Test func ourNamesAreNeverForwarded() async throws {
        let upstream = try await ScriptedUpstream { [(addressResponse($0.bytes, lie), false)] }
        let records = [
            Record(type: .a, name: "demo.web.0.stellar", value: "172.16.0.2"),
            Record(type: .cname, name: "dangling.stellar", value: "nobody.stellar"),
        ]
        let names: [(String, DNSType)] = [
            ("demo.web.0.stellar", .aaaa), ("DEMO.web.0.STELLAR", .mx), ("nobody.stellar", .a),
            ("nobody.STELLAR", .any),
            ("x.demo.web.0.stellar", .srv), ("stellar", .a), ("dangling.stellar", .a),
        ]
        let queries = try names.map { try queryBytes($0.0, $0.1) }
        let messages = try await responses(queries, upstreams: [upstream.upstream], records: records)
        #expect(messages.map(\.header.code.rawValue) == [0, 0, 3, 3, 3, 0, 3])
        #expect(upstream.queries.isEmpty)
        await upstream.stop()
    }

    /// Truncated by datagram, and no server on TCP: the client gets an empty truncated response.
    @Test func truncatedWithoutTCPStaysTruncated() async throws {
        let upstream = try await ScriptedUpstream { [(addressResponse($0.bytes, lie) { $0[2] |= 0x02 }, false)] }
        let messages = try await responses([try queryBytes("www.example.org")], upstreams: [upstream.upstream])
        #expect(messages.map(\.header.isTruncated) == [true])
        #expect(messages.map(addresses) == [[]])
        await upstream.stop()
    }

    /// The upstream server forwards back to this nameserver, as a host resolver configured with its address would. The
    /// query joins its own pending exchange instead of looping forever.
    @Test func forwardingLoopTerminates() async throws {
        let back = Mutex<(any Channel, SocketAddress)?>(nil)
        let relay = try await ScriptedUpstream { query in
            back.withLock { back in
                guard let (channel, server) = back else { return }
                // Under another id and from another socket, as a forwarder does.
                var bytes = query.bytes
                bytes[0] ^= 0xff
                channel.writeAndFlush(
                    AddressedEnvelope(remoteAddress: server, data: ByteBuffer(bytes: bytes)),
                    promise: nil
                )
            }
            return []
        }
        let server = Nameserver(
            NameserverConfiguration(address: IPv4Address(127, 0, 0, 1), port: 0),
            NameserverSources(upstreams: [relay.upstream]),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        )
        let port = try await server.start()
        let channel = try await DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .bind(host: "127.0.0.1", port: 0).get()
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: port)
        back.withLock { $0 = (channel, address) }
        let text = try await ChildProcess.check(
            "dig",
            ["@127.0.0.1", "-p", "\(port)", "+tries=1", "+time=60", "www.example.org"]
        )
        #expect(text.contains("status: SERVFAIL"))
        // Expect three attempts, or a few more on a busy host. An endless loop would cause thousands.
        #expect(relay.queries.count < 50)
        try await channel.close()
        await server.stop()
        await relay.stop()
    }
}
