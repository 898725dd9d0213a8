import StellarCore
import StellarTestKit
import Testing

/// Nodes behind NAT, peers whose DNS names change, and container access to the daemon's ports.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ClusterNetworkTests {
    @Test func nodeBehindNATIsReachableAtAdvertisedAddress() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, inner) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            // The hub becomes its router: 192.168.7.1 inside, 10.77.0.200 outside.
            try await inner.move(to: "192.168.7.2")
            try await ChildProcess.check(
                "ip",
                ["-n", inner.namespace, "route", "add", "default", "via", "192.168.7.1", "onlink", "dev", "eth0"]
            )
            func forward(_ protocol: String, _ outside: String, _ inside: String) -> [String] {
                ["-A", "PREROUTING", "-d", "10.77.0.200", "-p", `protocol`, "--dport", outside]
                    + ["-j", "DNAT", "--to-destination", "\(inner.address):\(inside)"]
            }
            let rules = [
                forward("udp", "17946", "7946"), forward("tcp", "17946", "7946"), forward("tcp", "9000", "9000"),
                ["-A", "POSTROUTING", "-o", "bridge", "-s", "192.168.7.0/24", "-j", "MASQUERADE"],
            ]
            let router = ["nsenter", "--net=/run/netns/\(cluster.hub)"]
            for command in [
                ["ip", "link", "set", inner.port, "nomaster"],
                ["ip", "address", "add", "192.168.7.1/24", "dev", inner.port],
                ["ip", "address", "add", "10.77.0.200/24", "dev", "bridge"],
                ["sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"],
            ] + rules.map({ ["iptables", "-t", "nat"] + $0 }) {
                try await ChildProcess.check(router[0], [router[1]] + command)
            }
            second.flags = ["--peer", first.address]
            inner.flags = [
                "--advertise-addr", "10.77.0.200", "--advertise-port", "17946", "--peer", first.address,
            ]
            for node in [first, second] { try await node.start() }
            // No node is directly connected to the inner network, so joining needs a token.
            let token = try await first.sctl("cluster", "token")
            inner.flags += ["--join", String(token.dropLast())]
            try await inner.start()
            try await cluster.seeEachOther()
            let seen = try await second.listed().first { $0.node.name == inner.name }
            #expect(seen?.node.gossip_address == "10.77.0.200:17946" && seen?.node.address == "10.77.0.200:9000")
            inner.kill()
            try await second.sees([(inner, "dead")])
        }
    }

    @Test func peerNameIsResolvedOnEveryAttempt() async throws {
        try await StellarCluster.with(2) { cluster in
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await first.start()
            // A node does not gossip before it is admitted.
            try await second.enroll(at: first)
            try second.useOwnHosts("127.0.0.1 localhost\n10.77.0.99 seed.test\n")
            second.flags = ["--peer", "seed.test"]
            try await second.start()
            try await eventually("the wrong address was tried") {
                try await second.run("cluster", "health", "--verbose").output.contains("10.77.0.99:7946")
            }
            try second.setHosts("127.0.0.1 localhost\n\(first.address) seed.test\n")
            try await cluster.seeEachOther()
            let peers = try await second.run("cluster", "health", "--verbose", "--output", "json").output
            #expect(peers.contains("\"seed.test:7946\"") && peers.contains("\"node\": \"\(first.name)\""), "\(peers)")
        }
    }

    private func refusesOverlayPort(on node: StellarCluster.Node, image: String) async throws {
        let thief = shellApp("thief", image, "sleep 600", #", "ports": ["7947:7947/udp"]"#)
        let refused = try await node.run("apps", "create", "-f", node.file("thief.json", thief))
        #expect(refused.errors.contains("is in use by Stellar's WireGuard tunnel;"), "\(refused)")
    }

    /// A container that could reach the API or the gossip port could run anything on any node.
    @Test(arguments: [[], ["--overlay", "wireguard"]])
    func containersCannotReachTheDaemons(flags: [String]) async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            // Listen on all addresses, including the gateway's.
            try await cluster.form(flags + ["--agent-addr", "0.0.0.0"])
            try await cluster.haveRoutes()
            try await cluster.nodes[0].create("probe", image, replicas: 1)
            let own = try await cluster.runs("probe", 1)[0].node
            let other = try #require(cluster.nodes.first { $0 !== own })
            let gateway = try #require(try await other.gateway()).prefix { $0 != "/" }
            let isTunneled = flags.contains("wireguard")
            // With WireGuard, gossip listens only inside the tunnels.
            let numbers = [9000, 9001] + (isTunneled ? [] : [7946])
            let ports = [own, other].flatMap { node in numbers.map { "\(node.address) \($0)" } } + ["\(gateway) 9000"]
            /// The ports that the container can connect to.
            func reached() async throws -> [String] {
                // busybox nc exits with 1 if the connection is refused.
                let ask = "timeout 2 nc $port < /dev/null > /dev/null 2>&1; [ $? = 1 ] || echo $port"
                let script = "for port in \"$@\"; do \(ask); done; echo end"
                let result = try await own.exec(
                    "probe.main.0",
                    ["sh", "-c", script, "-"] + ports + ["10.77.0.254 5000"]
                )
                #expect(result.output.hasSuffix("end\n"), "\(result)")
                return result.output.split(separator: "\n").dropLast().map(String.init)
            }
            // The container can still reach other servers, such as the registry.
            try await eventually("the daemons are out of reach") {
                try await reached() == ["10.77.0.254 5000"]
            }
            if isTunneled { try await refusesOverlayPort(on: own, image: image) }
            // The container has no access to the host's Unix sockets: the daemon's, Caddy's or containerd's.
            let find =
                "find / -path /proc -prune -o -path /sys -prune -o -type s -print; tail -n +2 /proc/net/unix; echo end"
            try await expectEqual(own.exec("probe.main.0", "sh", "-c", find).output, "end\n")
            /// Whether the node logs an invalid gossip packet after the container sends it a datagram.
            func getsDatagram(_ node: StellarCluster.Node) async throws -> Bool {
                let address = isTunneled ? "\(IPv4Address.tunnel(of: node.name))" : node.address
                _ = try await own.exec("probe.main.0", "timeout", "1", "tftp", "-g", "-r", "x", address, "7946")
                return node.logs("dropped")
            }
            for node in cluster.nodes { #expect(try await !getsDatagram(node)) }
            try await cluster.seeEachOther()

            for node in cluster.nodes {
                await node.stop()
                node.flags += ["--container-access"]
                try await node.start()
            }
            try await eventually("all ports are open") {
                try await reached() == ports + ["10.77.0.254 5000"]
            }
            try await eventually("a datagram arrives, except at a tunnel address") {
                try await getsDatagram(own) != isTunneled
            }
            // The gateway's address is in the containers' subnet, and any user of the host can call from there.
            let call = "exec 3< $0; exec setpriv --reuid=65534 /proc/self/fd/3 --addr \(gateway):9000 cluster nodes"
            let user = try await other.inside("sh", "-c", call, BuiltProduct.path("sctl"))
            #expect(user.errors.contains("not logged in to this cluster"), "\(user)")
        }
    }
}
