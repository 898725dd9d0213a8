import FoundationEssentials
import StellarTestKit
import Testing

/// Tests nodes behind NAT with real daemons. `scripts/test/test-nat.sh` adds apps, slow links and reboots.
@Suite(.tags(.full), .requires(.root, .netns, .busybox), .timeLimit(.minutes(20)))
struct HiddenNodeTests {
    @Test func sitesSurviveLosingTheRelayAndTheUplink() async throws {
        try await StellarCluster.with(5) { cluster in
            let servers = Array(cluster.nodes.prefix(2))
            let (shop, neighbour, remote) = (cluster.nodes[2], cluster.nodes[3], cluster.nodes[4])
            try await cluster.arrange(servers: servers, sites: [[shop, neighbour], [remote]])
            for node in cluster.nodes {
                node.flags = ["--overlay", "wireguard"]
                if node !== servers[0] {
                    let token = try await servers[0].sctl("cluster", "token").filter { !$0.isNewline }
                    node.flags += ["--peer", servers[0].address, "--join", token]
                }
                try await node.start()
            }
            try await cluster.seeEachOther()
            try await shop.exchangesPackets(with: remote)
            try await eventually("nodes on one LAN connect directly") {
                try await shop.connection(to: neighbour) == "direct"
            }

            try await eventually("the servers are one group, and each site is another") {
                let listed = try await servers[0].listed()
                let groups = cluster.nodes.map { node in
                    listed.first { $0.node.name == node.name }?.node.labels?["stellar.group"] ?? "main"
                }
                return groups == ["main", "main", "site-\(shop.name)", "site-\(shop.name)", "site-\(remote.name)"]
            }

            // After a rotation, a copied WireGuard key lacks the tunnels' preshared key.
            func presharedKeys() async throws -> Set<Substring> {
                var keys: Set<Substring> = []
                for node in cluster.nodes {
                    let shown = try await node.inside("wg", "show", "wg-\(node.tunnelBridge)", "preshared-keys").output
                    keys.formUnion(shown.split(separator: "\n").map { $0.drop { $0 != "\t" } })
                }
                return keys
            }
            let copied = try await presharedKeys()
            try await shop.sctl("cluster", "rotate")
            try await expectValue(presharedKeys()) { $0.count == 1 && $0.isDisjoint(with: copied) }
            await shop.stop()
            try await requireStatus(shop.inside("ip", "link", "delete", "wg-\(shop.tunnelBridge)"), 0)
            try await shop.start()
            try await shop.exchangesPackets(with: remote)

            let relay = try await eventually("a public node is the relay") { () -> StellarCluster.Node? in
                let connection = try await shop.connection(to: remote)
                return servers.first { connection == "via \($0.name)" }
            }
            try await relay.unplug()
            try await shop.exchangesPackets(with: remote)

            try await cluster.runOnRouter("nft add element ip sites offline '{ side0 }'")
            try await shop.sees([(remote, "dead"), (neighbour, "alive")])
            try await shop.exchangesPackets(with: neighbour)

            try await cluster.runOnRouter("nft flush set ip sites offline")
            try await shop.exchangesPackets(with: remote)
            try await remote.sees([(shop, "alive"), (neighbour, "alive")])
        }
    }

    /// The removal rotates the gossip key. The site has two nodes, so neither is isolated.
    @Test func siteRejoinsThroughANodeThatItHasNeverSeen() async throws {
        try await StellarCluster.with(4) { cluster in
            let (old, new, shop, neighbour) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2], cluster.nodes[3])
            try await cluster.arrange(servers: [old, new], sites: [[shop, neighbour]])
            old.flags = ["--overlay", "wireguard"]
            try await old.start()
            for node in [shop, neighbour, new] {
                let token = try await old.sctl("cluster", "token").filter { !$0.isNewline }
                node.flags = old.flags + ["--peer", old.address, "--join", token]
            }
            for node in [shop, neighbour] { try await node.start() }
            try await shop.exchangesPackets(with: neighbour)
            try await cluster.runOnRouter("nft add element ip sites offline '{ side0 }'")
            try await old.sees([(shop, "dead"), (neighbour, "dead")])

            try await new.start()
            try await new.sees([(old, "alive"), (shop, "dead"), (neighbour, "dead")])
            await old.stop()
            try await new.sctl("node", "remove", "--gone", "--force", old.name)

            await shop.stop()
            shop.flags = old.flags + ["--peer", new.address]
            try await shop.start()
            try await shop.sees([(neighbour, "alive")])
            try await cluster.runOnRouter("nft flush set ip sites offline")
            try await new.sees([(shop, "alive"), (neighbour, "alive")])
            try expectNotEqual(shop.gossipKeys(), old.gossipKeys())
        }
    }
}

extension StellarCluster {
    /// Gives the servers public addresses, and puts each site on a LAN behind NAT with random ports.
    func arrange(servers: [Node], sites: [[Node]]) async throws {
        try await split(sites)
        try await runOnRouter(
            """
            sysctl -qew net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=0
            ip address add 203.0.113.254/24 dev bridge
            nft 'table ip sites {
                set offline { type ifname; }
                chain outbound { type nat hook postrouting priority srcnat; }
                chain protect {
                    type filter hook forward priority filter
                    iifname @offline drop; oifname @offline drop; oifname "side*" ct state new drop
                }
            }'
            """
        )
        try await renumber(servers, network: "203.0.113")
        for (number, site) in sites.enumerated() {
            try await runOnRouter(
                """
                ip address add 192.168.\(number).254/24 dev side\(number)
                nft add rule ip sites outbound iifname side\(number) snat to 198.51.100.\(number + 1) fully-random
                ip route add blackhole 198.51.100.\(number + 1)
                """
            )
            try await renumber(site, network: "192.168.\(number)")
        }
    }

    private func renumber(_ members: [Node], network: String) async throws {
        for (index, node) in members.enumerated() {
            try await node.move(to: "\(network).\(index + 1)")
            let route = ["-n", node.namespace, "route", "add", "default", "via", "\(network).254"]
            try await ChildProcess.check("ip", route)
        }
    }

    fileprivate func runOnRouter(_ script: String) async throws {
        try await ChildProcess.check("nsenter", ["--net=/run/netns/\(hub)", "sh", "-ec", script])
    }
}

extension StellarCluster.Node {
    fileprivate func connection(to other: StellarCluster.Node) async throws -> String? {
        try await listed().first { $0.node.name == other.name }?.node.connection
    }

    /// Waits until a ping from this node's container subnet to the other node's is answered.
    func exchangesPackets(with other: StellarCluster.Node) async throws {
        try await eventually("\(name) reaches \(other.name)") {
            guard let source = try await bridgeAddress(), let target = try await other.bridgeAddress(), source != target
            else { return false }
            let ping = try await inside("busybox", "ping", "-c", "1", "-W", "1", "-I", source, target)
            return ping.status == 0
        }
    }

    private func bridgeAddress() async throws -> String? {
        let shown = try await inside("ip", "-brief", "-4", "address", "show", "dev", tunnelBridge)
        guard let address = shown.output.split(whereSeparator: \.isWhitespace).last else { return nil }
        return String(address.prefix { $0 != "/" })
    }
}
