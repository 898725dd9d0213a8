import FoundationEssentials
import StellarAPI
import StellarCore
import StellarTestKit
import Testing

/// Tests node subnets and cross-node container routes with real daemons and containers.
@Suite(.tags(.full, .soak), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(60)))
struct OverlayFaultTests {
    /// In both modes, traffic to other containers keeps the container's source address, and external traffic uses the
    /// host's.
    @Test(arguments: ["routes", "wireguard"])
    func containersReachEachOtherAcrossNodes(_ overlay: String) async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form(["--overlay", overlay])
            for node in cluster.nodes { try await node.holdsASubnet() }
            for node in cluster.nodes { try await node.runs(image) }
            for from in cluster.nodes {
                for to in cluster.nodes where from !== to {
                    try await eventually("\(from.name) reaches \(to.name) with its own address") {
                        try await from.reaches(to)
                    }
                }
                // The hub has no route to containers: it responds only to the addresses of hosts.
                let world = try await from.ping("10.77.0.254", from: "\(from.name).main.0")
                #expect(world.status == 0, "\(world)")
            }
            let first = cluster.nodes[0]
            let listed = try await first.network()
            #expect(listed.claims.count == 3 && Set(listed.claims.map(\.cidr)).count == 3, "\(listed)")
            #expect(listed.claims.allSatisfy { $0.state == "held" && $0.overlay == overlay }, "\(listed)")
            #expect(listed.claims.allSatisfy { $0.route == nil || $0.route?.problem == nil }, "\(listed)")
            for node in cluster.nodes { try await node.sctl("apps", "delete", node.name) }
            try await isForgottenAndBack(cluster.nodes[2], in: cluster)
            // Only the first node is known to have finished restoring its rules.
            try await isRemoved(first)
        }
    }

    /// Containers exchange traffic continuously, and no packet between the nodes may reveal their addresses.
    @Test func containerTrafficIsAlwaysEncrypted() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.countContainerPackets()
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            for node in cluster.nodes {
                node.flags = ["--overlay", "wireguard"] + (node === first ? [] : ["--peer", first.address])
            }
            func send(_ from: StellarCluster.Node, to others: [StellarCluster.Node]) async throws {
                let names = others.map { "main.\($0.name).stellar" }.joined(separator: " ")
                let loop = "while :; do for name in \(names); do ping -c 1 -W 1 $name; done; usleep 50000; done"
                _ = try await from.exec("\(from.name).main.0", "sh", "-c", "(\(loop)) < /dev/null > /dev/null 2>&1 &")
            }
            func reachEachOther(_ nodes: [StellarCluster.Node], _ when: String) async throws {
                for from in nodes {
                    for to in nodes where from !== to {
                        try await eventually("\(from.name) reaches \(to.name) \(when)", within: .seconds(90)) {
                            try await from.reaches(to)
                        }
                    }
                }
                try await expectEqual(cluster.containerPackets(), 0, "\(when)")
            }
            for node in [first, second] {
                try await node.start()
                if node === first { try await first.sctl("cluster", "admission", "open", "15m") }
                try await node.holdsASubnet()
                try await node.runs(image)
            }
            for node in [first, second] { try await send(node, to: cluster.nodes) }
            try await reachEachOther([first, second], "at first")
            let interface = try await first.exec("\(first.name).main.0", "cat", "/sys/class/net/eth0/mtu")
            #expect(interface.output == "1420\n", "\(interface)")

            try await third.start()
            try await third.holdsASubnet()
            try await third.runs(image)
            try await reachEachOther(cluster.nodes, "after a node joined")

            third.kill()
            try await third.move(to: "10.77.0.77")
            try await third.start()
            try await reachEachOther(cluster.nodes, "after a node moved")

            // The kernel's WireGuard has no process.
            let end = "pkill -9 -f \"^[^ ]*wireguard-go $0\\$\" || ip link delete $0"
            let ended = try await second.inside("sh", "-c", end, "wg-\(second.tunnelBridge)")
            #expect(ended.status == 0, "\(ended)")
            try await reachEachOther(cluster.nodes, "after a tunnel was lost")
            for node in cluster.nodes {
                let link = try await node.inside("ip", "-details", "link", "show", "wg-\(node.tunnelBridge)").output
                guard !link.contains(" wireguard ") else { continue }
                try await eventually("wireguard-go of \(node.name) has ten times the default receive buffer") {
                    let socket = try await node.inside("ss", "-4Hulm", "sport", "=", ":7947").output
                    let bytes = socket.split(separator: ",rb").last.flatMap { Int($0.prefix { $0.isNumber }) } ?? 0
                    return bytes >= 2 << 20
                }
            }

            let key = "\(second.dataDirectory)/wireguard.key"
            let before = try await ChildProcess.check("cat", [key])
            // Simulate a key that was used while the clock was a year ahead.
            try await ChildProcess.check("touch", ["-d", "+1 year", key])
            await second.stop()
            try await second.start()
            try await eventually("it has another key") {
                try await ChildProcess.check("cat", [key]) != before
            }
            try await reachEachOther(cluster.nodes, "after a node got another key")

            // Verify that the counter does detect unencrypted packets.
            _ = try await first.inside("ip", "route", "add", "172.30.0.0/16", "via", second.address)
            _ = try await first.inside("busybox", "ping", "-c", "1", "-W", "1", "172.30.0.1")
            try await expectOrder(cluster.containerPackets(), >, 0)
            try await sendsNothingInClear(second, to: first)
            for node in cluster.nodes {
                try await node.sctl("apps", "delete", node.name)
            }
        }
    }

    /// A neighbour bypasses the tunnel and spoofs an address in a node's subnet. Any response would come back through
    /// the tunnel.
    private func sendsNothingInClear(_ from: StellarCluster.Node, to: StellarCluster.Node) async throws {
        func gateway(_ node: StellarCluster.Node) async throws -> String {
            "\(try #require(IPv4Subnet(try await node.ownSubnet())?.gateway))"
        }
        let (source, target) = (try await gateway(from), try await gateway(to))
        let ping = ["busybox", "ping", "-c", "1", "-W", "2", "-I", source, target]
        try await expectStatus(from.inside(ping), 0)
        for node in [from, to] {
            _ = try await node.inside("sh", "-c", "echo 0 | tee /proc/sys/net/ipv4/conf/*/rp_filter")
        }
        try await requireStatus(from.inside("ip", "route", "add", target, "via", to.address), 0)
        try await expectStatus(from.inside(ping), 1)
    }

    /// Checks that the other nodes remove all state for a forgotten node, and restore it when the node rejoins.
    private func isForgottenAndBack(_ forgotten: StellarCluster.Node, in cluster: StellarCluster) async throws {
        let first = cluster.nodes[0]
        try await cluster.haveRoutes()
        func state() async throws -> String {
            let leftovers = try await first.leftovers()
            guard first.flags.contains("wireguard") else { return leftovers }
            let peers = try await first.inside("wg", "show", "wg-\(first.bridge)", "endpoints").output
            return leftovers
                + peers.split(separator: "\n").map { "\($0.split(separator: "\t")[1])\n" }.sorted().joined()
        }
        let (before, subnet) = (try await state(), try await forgotten.ownSubnet())
        #expect(before.contains(subnet) && before.contains(forgotten.address), "\(before)")
        await forgotten.stop()
        try await first.sees([(forgotten, "left")])
        try await expectEqual(state(), before)
        // `sctl node remove` would also revoke its key.
        let name = forgotten.name
        _ = try await APIClient.connected(to: StellarEndpoint(first.socket)) { try await $0.cluster.forget(name) }
        try await eventually("nothing of \(forgotten.name) is left") {
            // With WireGuard, the subnet stays closed, so that its packets never leave unencrypted.
            let now = try await state().replacing("route: unreachable \(subnet)", with: "")
            return !now.contains(subnet) && !now.contains(forgotten.address)
        }
        try await forgotten.start()
        // No other node took its subnet.
        try await eventually("it has its former subnet") { try await forgotten.ownSubnet() == subnet }
        try await eventually("the leftovers are as before") { try await state() == before }
    }

    /// A stopped daemon deliberately leaves its bridge, rules and routes. These commands remove them.
    private func isRemoved(_ node: StellarCluster.Node) async throws {
        let before = try await node.leftovers()
        await expectEqual(node.stop(), 0)
        try await expectEqual(node.leftovers(), before)
        let steps = """
            for link in wg-$1 $1; do ! ip link show $link || ip link delete $link; done
            iptables-save | grep -v STELLAR-$1 | iptables-restore
            ! mountpoint -q "$0" || umount "$0"
            """
        let done = try await node.inside("sh", "-ec", steps, "\(node.stateDirectory)/ns", node.bridge)
        #expect(done.status == 0, "\(done)")
        let left = try await node.leftovers().split(separator: "\n").filter { !$0.hasPrefix("address: eth0 ") }
        #expect(left == [], "\(left)")
        let links = try await node.inside("ip", "-o", "link").output
        #expect(!links.contains(node.bridge), "\(links)")
    }

    /// Routes survive a lost link and a dead daemon, and are removed when the node is forgotten. The daemon also
    /// restores flushed firewall rules.
    @Test func routesStayUntilANodeIsForgotten() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            for node in cluster.nodes { try await node.holdsASubnet() }
            let subnets = [try await second.ownSubnet(), try await third.ownSubnet()]
            func installed() async throws -> [Bool] {
                let table = try await first.inside("ip", "route", "show", "proto", "83").output
                return subnets.map { table.contains($0) }
            }
            try await eventually("both routes are installed") { try await installed() == [true, true] }
            try await second.unplug()
            third.kill()
            try await first.sees([(second, "dead"), (third, "dead")])
            try await expectEqual(installed(), [true, true])
            try await second.replug()
            try await first.sees([(second, "alive")])
            try await expectEqual(installed(), [true, true])
            // A node that returns with a new address is reachable at that address.
            try await third.move(to: "10.77.0.77")
            try await third.start()
            try await eventually("the route leads to the new address") {
                let table = try await first.inside("ip", "route", "show", subnets[1]).output
                return table.contains("via 10.77.0.77")
            }
            try await expectEqual(third.ownSubnet(), subnets[1])
            third.kill()
            try await first.sees([(third, "dead")])
            try await first.sctl("node", "remove", "--gone", third.name)
            try await eventually("the route is withdrawn") { try await installed() == [true, false] }
            try await expectEqual(first.network().claims.count, 2)

            let rule = ["-s", try await first.ownSubnet(), "-j", "STELLAR-stellar0"]
            _ = try await first.inside("iptables", "-t", "nat", "-F")
            _ = try await first.inside("iptables", "-P", "FORWARD", "DROP")
            try await eventually("the firewall rules are restored", within: .seconds(120)) {
                let check = [
                    "nsenter", "--net=/run/netns/\(first.namespace)", "iptables", "-t", "nat", "-C", "POSTROUTING",
                ]
                let masquerade = try await ChildProcess.run(check[0], Array(check.dropFirst()) + rule).status
                let forward = try await first.inside("iptables", "-C", "FORWARD", "-j", "STELLAR-stellar0").status
                return masquerade == 0 && forward == 0
            }
        }
    }

    /// Two unconnected nodes claim the same subnet. When they connect, one keeps it, and the other moves its containers
    /// to a new one.
    @Test func subnetConflictIsResolved() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.nodes[0].start()
            try await cluster.nodes[1].enroll(at: cluster.nodes[0])
            // Without a peer, the second node acts as if it were alone.
            try await cluster.nodes[1].start()
            for node in cluster.nodes {
                try await node.holdsASubnet()
                try await node.runs(image)
            }
            let shared = try await cluster.nodes[0].ownSubnet()
            try await expectEqual(cluster.nodes[1].ownSubnet(), shared)
            for node in cluster.nodes { await node.stop() }
            for (node, other) in zip(cluster.nodes, cluster.nodes.reversed()) {
                node.flags = ["--peer", other.address]
                try await node.start()
            }
            try await eventually("each has a subnet of its own", within: .seconds(180)) {
                let subnets = [try await cluster.nodes[0].ownSubnet(), try await cluster.nodes[1].ownSubnet()]
                return subnets[0] != subnets[1] && !subnets.contains("")
            }
            for (from, to) in [(0, 1), (1, 0)] {
                try await eventually("\(from) reaches \(to)", within: .seconds(180)) {
                    try await cluster.nodes[from].reaches(cluster.nodes[to])
                }
            }
            for node in cluster.nodes {
                let bridge = try await node.inside("ip", "-o", "-4", "address", "show", "stellar0").output
                #expect(bridge.split(separator: "\n").count == 1, "\(bridge)")
                try await node.sctl("apps", "delete", node.name)
            }
        }
    }

    /// Nodes that join on opposite sides of a partition claim the same subnet. After the partition heals, the newer
    /// claim loses, and that node's containers get new addresses and DNS records. Other containers are unaffected, and
    /// no address is duplicated.
    @Test func newerSubnetClaimLosesAfterPartition() async throws {
        try await StellarCluster.with(4, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second, older, younger) =
                (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2], cluster.nodes[3])
            second.flags = ["--peer", first.address]
            for node in [first, second] { try await node.start() }
            for node in [first, second] { try await node.holdsASubnet() }
            // The registry is on the first node's side.
            let containerd = try #require(younger.containerd)
            let pull = ["images", "pull", "--plain-http", image]
            let pulled = try await ChildProcess.run(
                younger.wrapper[0],
                Array(younger.wrapper.dropFirst())
                    + ["ctr", "-a", containerd.address, "-n", younger.containerdNamespace] + pull
            )
            #expect(pulled.status == 0, "\(pulled)")
            try await cluster.split([[second, younger]])
            for (node, peer) in [(older, first), (younger, second)] {
                node.flags = ["--peer", peer.address]
                try await node.start()
                try await node.holdsASubnet()
                try await node.runs(image)
            }
            let shared = try await older.ownSubnet()
            try await expectEqual(younger.ownSubnet(), shared)
            let address = try await older.address(of: "\(older.name).main.0")
            try await expectEqual(younger.address(of: "\(younger.name).main.0"), address)
            let tasks = try await older.ctr("tasks", "ls")

            try await cluster.heal()
            try await cluster.seeEachOther()
            try await eventually("the node with the younger claim has another subnet", within: .seconds(180)) {
                let subnet = try await younger.ownSubnet()
                return subnet.isEmpty || subnet == shared ? nil : true
            }
            try await expectEqual(older.ownSubnet(), shared)
            try await cluster.haveRoutes()
            for (from, to) in [(older, younger), (younger, older)] {
                try await eventually("\(from.name) reaches \(to.name)", within: .seconds(180)) {
                    try await from.reaches(to)
                }
            }
            for node in [older, younger] { try await cluster.resolves(node.name) }
            let addresses = try await cluster.addresses(of: [older.name, younger.name])
            #expect(addresses["\(older.name).main.0"] == address, "\(addresses)")
            try await expectEqual(older.ctr("tasks", "ls"), tasks)
            let bridge = try await younger.inside("ip", "-o", "-4", "address", "show", "stellar0").output
            #expect(bridge.split(separator: "\n").count == 1, "\(bridge)")
            for node in [older, younger] { try await node.sctl("apps", "delete", node.name) }
        }
    }

    /// Nodes that join at the same instant get different subnets, without a coordinator.
    @Test func manyJoinersGetDifferentSubnets() async throws {
        try await Soak.rounds(1) { _ in
            try await StellarCluster.with(5) { cluster in
                for node in cluster.nodes {
                    node.flags = node === cluster.nodes[0] ? [] : ["--peer", cluster.nodes[0].address]
                    try node.launch()
                }
                for node in cluster.nodes { try await node.responds() }
                for node in cluster.nodes { try await node.holdsASubnet() }
                for node in cluster.nodes {
                    try await eventually("\(node.name) lists all claims") {
                        let claims = try await node.network().claims
                        return claims.count == 5 && claims.allSatisfy { $0.state == "held" }
                    }
                }
            }
        }
    }
}

/// The output of `sctl node list --network --verbose --output json`.
private struct ListedNetwork: Decodable {
    struct Claim: Decodable {
        struct Route: Decodable {
            var problem: String?
        }
        var node: String
        var cidr: String
        var state: String
        var overlay: String?
        var route: Route?
    }
    var claims: [Claim] = []
    var waiting: String?

    enum CodingKeys: String, CodingKey { case claims, waiting }

    init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        claims = try values.decodeIfPresent([Claim].self, forKey: .claims) ?? []
        waiting = try values.decodeIfPresent(String.self, forKey: .waiting)
    }
}

extension StellarCluster.Node {
    fileprivate func network() async throws -> ListedNetwork {
        let text = try await sctl("node", "list", "--network", "--verbose", "--output", "json")
        return try JSONDecoder().decode(ListedNetwork.self, from: Data(text.utf8))
    }

    /// The node's usable subnet, or an empty string if it has none.
    fileprivate func ownSubnet() async throws -> String {
        let network = try await network()
        guard network.waiting == nil else { return "" }
        return network.claims.first { $0.node == name && $0.state == "held" }?.cidr ?? ""
    }

    fileprivate func holdsASubnet() async throws {
        try await eventually("\(name) holds a subnet", within: .seconds(120), every: .milliseconds(200)) {
            try await ownSubnet().isEmpty ? nil : true
        }
    }

    /// Creates an app with one container on the node, named after the node.
    fileprivate func runs(_ image: String) async throws {
        let place = #", "placement_preference": {"node_ids": ["\#(name)"]}"#
        let app = shellApp(name, image, "sleep 100000", place)
        try await sctl("apps", "create", "-f", try file("app.json", app))
    }

    /// Whether a ping from this node's container reaches the other node's container without NAT. The receiver drops
    /// pings from any other source address.
    fileprivate func reaches(_ other: StellarCluster.Node) async throws -> Bool {
        func address(_ node: StellarCluster.Node) async throws -> String {
            let shown = try await node.exec("\(node.name).main.0", "ip", "-4", "-o", "address", "show", "dev", "eth0")
            let words = shown.output.split(separator: " ")
            guard let place = words.firstIndex(of: "inet"), place + 1 < words.count else { return "" }
            return String(words[place + 1].prefix { $0 != "/" })
        }
        let (mine, theirs) = (try await address(self), try await address(other))
        guard !mine.isEmpty, !theirs.isEmpty else { return false }
        let inside = "--net=\(other.directory)/state/ns/\(other.name).main.0/net"
        let rule = ["INPUT", "-p", "icmp", "--icmp-type", "echo-request", "!", "-s", mine, "-j", "DROP"]
        _ = try await ChildProcess.run("nsenter", [inside, "iptables", "-I"] + rule)
        let result = try await ping(theirs, from: "\(name).main.0")
        _ = try await ChildProcess.run("nsenter", [inside, "iptables", "-D"] + rule)
        return result.status == 0
    }
}
