import Glibc
import NIOCore
import NIOPosix
import StellarTestKit
import Testing

@testable import StellarNet

struct ClientLimitTests {
    private var planner = ClientLimitPlanner(exempt: ["192.0.2.0/24"])

    private var now = ContinuousClock.now

    private func connections(
        _ count: Int,
        from address: String,
        unanswered: Int = 0,
        silence: Duration = .zero
    ) -> [HostConnections.Connection] {
        guard let peer = ProxyClient(address) else { return [] }
        return Array(
            repeating: .init(
                family: AF_INET6,
                id: [],
                localPort: 443,
                peer: peer,
                silence: silence,
                unansweredBytes: unanswered
            ),
            count: count
        )
    }

    private func load(megabytes: Int, available: Int = 500) -> ProxyLoad {
        ProxyLoad(
            totalMemory: 1 << 30,
            availableMemory: available << 20,
            proxyMemory: megabytes << 20,
            trackedConnections: 8192,
            sockets: 9000
        )
    }

    /// Checks a 1 GB server a second later, and returns how many connections each limited client has kept.
    private mutating func check(
        _ list: [HostConnections.Connection],
        megabytes: Int = 50,
        available: Int = 500
    ) -> [String: Int] {
        now += .seconds(1)
        let load = load(megabytes: megabytes, available: available)
        if planner.mayBeOverloaded(at: load, now: now) { _ = planner.shed(list, at: load, now: now) }
        return Dictionary(uniqueKeysWithValues: planner.limit.clients.map { ("\($0.key)", $0.value.kept) })
    }

    @Test mutating func officeIsNotLimitedBelowCapacity() {
        let office = connections(2500, from: "10.0.0.1")
        let limits = [check(office, megabytes: 300), check(office, available: 10)]
        #expect(limits == [[:], [:]] && planner.limit.quicClosedUntil == nil)
    }

    @Test mutating func onlyTheLargestClientIsLimited() {
        let limits = check(connections(400, from: "10.0.0.1") + connections(5000, from: "10.0.0.2"))
        #expect(limits == ["10.0.0.2": 823] && planner.limit.quicClosedUntil == nil)
    }

    @Test mutating func ipv6ClientsAreCountedByPrefix() {
        let spread = (1...3000).flatMap { connections(1, from: "2001:db8:1:\($0)::1") }
        let limits = check(spread + connections(300, from: "2001:db8:2::1"))
        #expect(Array(limits.keys) == ["2001:db8:1::"])
    }

    @Test mutating func overloadFromTrustedProxiesLimitsNobody() {
        let limits = check(connections(9000, from: "192.0.2.9") + connections(400, from: "10.0.0.1"))
        #expect(limits.isEmpty)
    }

    @Test mutating func fewCostlyConnectionsAreClosedInsteadOfAnOffice() {
        let others = connections(200, from: "10.0.0.1") + connections(500, from: "192.0.2.9")
        _ = check(others + connections(4, from: "10.0.0.2", unanswered: 215_000), megabytes: 400)
        for _ in 1...5 {
            let limits = check(others, megabytes: 430)
            #expect(limits == ["10.0.0.2": 0])
        }
    }

    @Test mutating func quicIsClosedBeforeActiveClientsAreLimited() {
        let list = connections(300, from: "10.0.0.1", silence: .seconds(9)) + connections(40, from: "10.0.0.2")
        let limits = [400, 400, 450].map { check(list, megabytes: $0) }
        #expect(limits == [[:], [:], ["10.0.0.2": 10]] && planner.limit.quicClosedUntil != nil)
    }

    @Test mutating func silentConnectionsCountWithHTTP1() {
        var full = load(megabytes: 400)
        full.isHTTP1Only = true
        let list = connections(1200, from: "10.0.0.2", silence: .seconds(60)) + connections(200, from: "10.0.0.1")
        let closed = planner.shed(list, at: full, now: now) ?? []
        #expect(Set(closed.map(\.peer.description)) == ["10.0.0.2"])
    }

    @Test mutating func proxyIsRestartedOnlyIfItStaysTooLarge() {
        let restarts = [600, 600, 400, 600, 600, 600].enumerated().map {
            planner.needsRestart(at: load(megabytes: $1), now: now + .seconds(5 * $0))
        }
        #expect(restarts == [false, false, false, false, false, true])
    }

    @Test func halfClosedConnectionIsListedWithItsUnansweredBytes() async throws {
        let group = MultiThreadedEventLoopGroup.singleton
        let server = try await ServerBootstrap(group: group).childChannelOption(.allowRemoteHalfClosure, value: true)
            .bind(host: "127.0.0.1", port: 0).get()
        defer { server.close(promise: nil) }
        let port = try #require(server.localAddress?.port)
        let client = try await ClientBootstrap(group: group).connect(host: "127.0.0.1", port: port).get()
        defer { client.close(promise: nil) }
        try await client.writeAndFlush(ByteBuffer(repeating: 0, count: 5000)).get()
        try await client.close(mode: .output).get()
        // The FIN counts as one byte.
        try await eventually("the connection is listed") {
            try HostConnections.list(families: [AF_INET]).contains {
                $0.localPort == port && $0.unansweredBytes == 5001
            }
        }
    }

    @Test(.requires(.root, .netns)) func kernelRefusesLimitedClientsUntilTheLimitEnds() async throws {
        var limit = ClientLimit(quicClosedUntil: now + .seconds(600))
        for (address, kept, seconds) in [
            ("10.0.0.1", 3, 600), ("10.0.0.3", 0, 600), ("10.0.0.4", 0, 1), ("2001:db8:1::", 3, 600),
        ] {
            limit.clients[try #require(ProxyClient(address))] = .init(kept: kept, end: now + .seconds(seconds))
        }
        let rules = limit.commands(httpPort: 80, httpsPort: 443, exempt: ["2001:db8:1:9::/64"], now: now).joined(
            separator: "\n"
        )
        let script = """
            import socket, subprocess, sys, time
            setup = 'ip link set lo up; sysctl -qw net.ipv6.ip_nonlocal_bind=1; nft -f -;'
            routes = 'ip route add local 10.0.0.0/8 dev lo; ip route add local 2001:db8::/32 dev lo'
            subprocess.run(['sh', '-ec', setup + routes], input=sys.argv[1], text=True, check=True)
            held = [socket.create_server(('::', 80), family=socket.AF_INET6, dualstack_ipv6=True)]
            time.sleep(1.5)
            quic = socket.socket(type=socket.SOCK_DGRAM)
            quic.bind(('10.0.0.2', 443))
            quic.connect(('10.0.0.2', 443))
            quic.settimeout(30)
            try: quic.recv(quic.send(b'x'))
            except ConnectionRefusedError: print('no UDP ', end='')
            for host in '10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4', '2001:db8:1:1::1', '2001:db8:1:2::1', '2001:db8:1:9::1':
                before = len(held)
                try:
                    for _ in range(5): held.append(socket.create_connection((host, 80), 5, (host, 0)))
                except OSError: pass
                print(len(held) - before, end='')
            """
        let output = try await ChildProcess.check("unshare", ["--net", "/usr/bin/python3", "-c", script, rules])
        #expect(output == "no UDP 3505305")
    }
}
