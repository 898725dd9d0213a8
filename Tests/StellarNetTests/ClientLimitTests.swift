import StellarTestKit
import Testing

@testable import StellarNet

struct ClientLimitTests {
    private var planner = ClientLimitPlanner(exempt: ["192.0.2.0/24"])

    /// Checks a 1 GB server that has these numbers of connections from these addresses.
    private mutating func limit(_ counts: [String: Int], megabytes: Int = 50, available: Int = 500) -> ClientLimit? {
        let peers = counts.flatMap { repeatElement(ProxyClient($0.key), count: $0.value) }.compactMap { $0 }
        let load = ProxyLoad(
            totalMemory: 1 << 30,
            availableMemory: available << 20,
            proxyMemory: megabytes << 20,
            trackedConnections: 8192,
            sockets: peers.count * 2
        )
        return planner.mayBeOverloaded(at: load) ? planner.limit(at: load, peers: peers) : nil
    }

    @Test mutating func officeIsNotLimitedBelowCapacity() {
        let limits = [limit(["10.0.0.1": 2500], megabytes: 300), limit(["10.0.0.1": 500], available: 10)]
        #expect(limits == [nil, nil])
    }

    @Test mutating func onlyTheLargestClientIsLimited() {
        let limit = limit(["10.0.0.1": 400, "10.0.0.2": 5000, "10.0.0.3": 1])
        #expect(limit?.clients.map(\.description) == ["10.0.0.2"])
        #expect(limit?.kept == 823 && limit?.closesQUIC == false)
    }

    @Test mutating func ipv6ClientsAreCountedByPrefix() {
        var counts = ["2001:db8:2::1": 300]
        for network in 1...3000 { counts["2001:db8:1:\(network)::1"] = 1 }
        let limit = limit(counts)
        #expect(limit?.clients.map(\.description) == ["2001:db8:1::"])
    }

    @Test mutating func overloadFromTrustedProxiesLimitsNobody() {
        let limit = limit(["192.0.2.9": 9000, "10.0.0.1": 400])
        #expect(limit == nil)
    }

    @Test mutating func fewConnectionsAreLimitedWhileMemoryGrows() {
        let limits = [400, 400, 450, 100, 400].map { limit(["10.0.0.1": 40, "10.0.0.2": 6], megabytes: $0) }
        #expect(limits.map { $0?.clients.count } == [1, nil, 1, nil, 1])
        #expect(limits[0]?.closesQUIC == true)
    }

    @Test(.requires(.root, .netns)) func kernelRefusesOnlyLimitedClients() async throws {
        let limit = ClientLimit(
            clients: ["10.0.0.1", "2001:db8:1::"].compactMap { ProxyClient($0) },
            kept: 3,
            closesQUIC: true
        )
        let rules = limit.commands(httpPort: 80, httpsPort: 443, exempt: ["2001:db8:1:9::/64"]).joined(separator: "\n")
        let script = """
            import socket, subprocess, sys
            setup = 'ip link set lo up; sysctl -qw net.ipv6.ip_nonlocal_bind=1; nft -f -;'
            routes = 'ip route add local 10.0.0.0/8 dev lo; ip route add local 2001:db8::/32 dev lo'
            subprocess.run(['sh', '-ec', setup + routes], input=sys.argv[1], text=True, check=True)
            held = [socket.create_server(('::', 80), family=socket.AF_INET6, dualstack_ipv6=True)]
            for host in '10.0.0.1', '10.0.0.2', '2001:db8:1:1::1', '2001:db8:1:2::1', '2001:db8:1:9::1':
                before = len(held)
                try:
                    for _ in range(5): held.append(socket.create_connection((host, 80), 5, (host, 0)))
                except OSError: pass
                print(len(held) - before, end='')
            """
        let output = try await ChildProcess.check("unshare", ["--net", "/usr/bin/python3", "-c", script, rules])
        #expect(output == "35305")
    }
}
