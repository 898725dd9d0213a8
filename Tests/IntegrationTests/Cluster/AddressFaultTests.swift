import StellarTestKit
import Testing

/// Nodes that reuse other nodes' IP addresses, and nodes with partial connectivity.
@Suite(.tags(.full), .requires(.root, .netns, .cni), .timeLimit(.minutes(15)))
struct AddressFaultTests {
    /// The nodes do not leave first, so their peers still associate each address with its previous owner.
    @Test func nodesCanSwapAndReuseAddresses() async throws {
        try await StellarCluster.with(4) { cluster in
            let (first, second, third, new) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2], cluster.nodes[3])
            for node in [first, second, third] {
                node.flags = node === first ? [] : ["--peer", first.address]
                try await node.start()
            }
            try await first.sees([(second, "alive"), (third, "alive")])

            // Two nodes swap their addresses.
            let (one, other) = (second.address, third.address)
            for node in [second, third] { node.kill() }
            try await second.move(to: "10.77.0.99")
            try await third.move(to: one)
            try await second.move(to: other)
            for node in [second, third] { try await node.start() }
            try await hasAddresses(first, [(second, other), (third, one)])

            // A new node takes a lost node's address, and the lost node returns with a different one.
            third.kill()
            try await third.move(to: "10.77.0.55")
            try await new.move(to: one)
            new.flags = ["--peer", first.address]
            try await new.start()
            try await hasAddresses(first, [(new, one)])
            try await third.start()
            try await cluster.seeEachOther()
            try await hasAddresses(first, [(second, other), (third, "10.77.0.55"), (new, one)])

            // A running daemon follows its host to a new address.
            try await third.move(to: "10.77.0.56")
            try await eventually("the new address is in use") {
                try await first.listed().contains { $0.node.gossip_address == "10.77.0.56:7946" }
            }
        }
    }

    private func hasAddresses(_ node: StellarCluster.Node, _ wanted: [(StellarCluster.Node, String)]) async throws {
        let found = try await node.sees(wanted.map { ($0.0, "alive") })
        for (other, address) in wanted {
            #expect(found[other.name]?.node.gossip_address == "\(address):7946", "\(other.name): \(found)")
            #expect(found[other.name]?.node.conflict == nil, "\(found)")
        }
    }

    @Test func blockedUDPIsLoggedAndNodeStaysAlive() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, blocked) = (cluster.nodes[0], cluster.nodes[1])
            for chain in ["INPUT", "OUTPUT"] {
                let result = try await blocked.inside("iptables", "-A", chain, "-p", "udp", "-j", "DROP")
                try #require(result.status == 0)
            }
            try await eventually("the log names UDP", within: .seconds(60)) {
                first.logs(blocked.name, "UDP") || blocked.logs(first.name, "UDP")
            }
            // Wait for several failure detection periods.
            try await Task.sleep(for: .seconds(15))
            for node in cluster.nodes {
                #expect(!node.logs(" warning ", " dead"), "\(node.tailOfLog())")
            }
            try await first.sees([(blocked, "alive")])
            try await blocked.sees([(first, "alive")])
        }
    }

    /// A node whose own link is down knows that it cannot reach anyone.
    @Test func nodeWithLinkDownReportsPeersAsDown() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, second, alone) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let down = try await alone.inside("ip", "link", "set", "eth0", "down")
            try #require(down.status == 0)
            try await first.sees([(alone, "dead"), (second, "alive")])
            try await eventually("it reports both") {
                let listed = try await alone.listed().filter { $0.node.name != alone.name }
                return listed.count == 2 && listed.allSatisfy { $0.node.status != "alive" }
            }
            _ = try await alone.inside("ip", "link", "set", "eth0", "up")
            try await cluster.seeEachOther()
        }
    }
}
