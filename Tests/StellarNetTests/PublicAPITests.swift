import Logging
import ServiceLifecycle
import StellarCore
import StellarNet
import StellarTestKit
import Testing

@Suite(.requires(.dig), .timeLimit(.minutes(10))) struct NetPublicAPITests {
    private func code(of body: () async throws -> Void) async -> StellarError.Code? {
        await #expect(throws: StellarError.self) { try await body() }?.code
    }

    private func dig(_ port: Int, _ arguments: String...) async throws -> String {
        try await ChildProcess.check("dig", ["@127.0.0.1", "-p", "\(port)", "+time=60"] + arguments)
    }

    @Test func recordsChangeWhileServing() async throws {
        let zone = LiveZone()
        let server = Nameserver(.init(port: 0, domain: "lab.test"), zone: zone)
        let port = try await server.start()
        for (name, value) in [("Web.lab.test.", "10.0.0.1"), ("web.lab.test", "10.0.0.2")] {
            try zone.set([Record(type: .a, name: name, value: value)])
            try await expectEqual(dig(port, "+short", "web.lab.test"), "\(value)\n")
        }
        let upstream = try #require(DNSUpstream("127.0.0.1:\(port)"))
        let forwarder = Nameserver(.init(port: 0, upstreams: .servers([upstream])), zone: LiveZone())
        try await expectEqual(dig(forwarder.start(), "+short", "web.lab.test"), "10.0.0.2\n")
        await forwarder.stop()

        zone.remove("WEB.lab.test")
        try await expectValue(dig(port, "web.lab.test")) { $0.contains("NXDOMAIN") }
        try await expectValue(dig(port, "other.test")) { $0.contains("REFUSED") }
        let alias = Record(type: .cname, name: "out.lab.test", value: "other.test")
        try zone.set([alias])
        try await expectEqual(dig(port, "+short", alias.name), "other.test.\n")
        for invalid in [Record(type: .a, name: "a", value: "b"), Record(type: .txt, name: alias.name, value: "b")] {
            await expectEqual(code { try zone.set([alias, invalid]) }, .invalidArgument)
        }
        #expect(zone.records == [alias])
        // NXDOMAIN would tell a resolver that no name below this one exists either (RFC 8020).
        try zone.set([Record(type: .a, name: "*.apps.lab.test", value: "10.0.0.3")])
        try await expectValue(dig(port, "apps.lab.test")) { $0.contains("NOERROR") }
        await server.stop()
    }

    @Test func secondRunFailsAndCancellationStopsTheFirst() async throws {
        let server = Nameserver(.init(port: 0), zone: LiveZone())
        try await expectEqual(server.start(), server.start())
        await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 1...2 { group.addTask { try await server.run() } }
            let second = await group.nextResult()
            await expectEqual(code { try second?.get() }, .failedPrecondition)
            group.cancelAll()
            let first = await group.nextResult()
            #expect(throws: CancellationError.self) { try first?.get() }
        }
        await expectEqual(code { try await server.start() }, .failedPrecondition)
    }

    @Test func gracefulShutdownStopsTheNameserver() async throws {
        let server = Nameserver(.init(port: 0), zone: LiveZone())
        let services: [ServiceGroupConfiguration.ServiceConfiguration] = [
            .init(service: server),
            .init(
                service: ClosureService { try await server.start() },
                successTerminationBehavior: .gracefullyShutdownGroup
            ),
        ]
        try await ServiceGroup(configuration: .init(services: services, logger: Logger(label: "test"))).run()
        await expectEqual(code { try await server.start() }, .failedPrecondition)
    }

    @Test(arguments: [
        NameserverConfiguration(port: -1), .init(port: .max), .init(domain: "a..b"), .init(upstreams: .servers([])),
    ])
    func invalidNameserverIsRefused(configuration: NameserverConfiguration) async {
        await expectEqual(code { try await Nameserver(configuration, zone: LiveZone()).run() }, .invalidArgument)
    }

    @Test func invalidNetworkIsRefused() async throws {
        let valid = ContainerNetworkConfiguration(bridge: "stltest9", subnet: try .parse("10.213.19.0/24"))
        var invalid = [valid, valid, valid]
        invalid[0].pluginTimeout = .zero
        invalid[1].pluginTimeout = .seconds(Int64.max)
        invalid[2].stateDirectory = "relative"
        for name in ["", "a b", "../a", "sixteen-letters0"] {
            invalid.append(.init(bridge: name, subnet: try .parse("10.213.19.0/24")))
        }
        for subnet in ["0.0.0.0/0", "10.0.0.0/31", "127.0.0.0/24"] {
            invalid.append(.init(bridge: valid.bridge, subnet: try .parse(subnet)))
        }
        for network in invalid.map({ ContainerNetwork($0) }) {
            await expectEqual(code { _ = try await network.attach("web") }, .invalidArgument)
            await expectEqual(code { try await network.teardown() }, .invalidArgument)
        }
    }
}
