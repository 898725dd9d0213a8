import FoundationEssentials
import StellarTestKit
import Testing

/// Tests gossip keys, the cluster name and failed joins with real daemons.
@Suite(.tags(.full), .requires(.root, .netns), .timeLimit(.minutes(20)))
struct GossipKeyTests {
    @Test func keyRotationCausesNoOutageAndSurvivesRestart() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let old = try first.gossipKeys()
            try await second.sctl("cluster", "rotate", "--gossip-key")
            try await cluster.seeEachOther()
            let new = try first.gossipKeys()
            #expect(new != old && new.map(\.count) == [32])
            for node in cluster.nodes { try expectEqual(node.gossipKeys(), new) }

            third.kill()
            try await first.sees([(third, "dead")])
            try await third.start()
            try await cluster.seeEachOther()
            for node in cluster.nodes {
                let log = node.logged()
                #expect(!(old + new).contains { log.contains($0.base64EncodedString()) })
                try expectEqual(
                    FileManager.default.attributesOfItem(atPath: node.keyringPath)[.posixPermissions] as? Int,
                    0o600
                )
            }
        }
    }

    @Test func failedJoinReportsReason() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, wrongKey, wrongName) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            first.flags = ["--cluster-name", "east"]
            try await first.start()
            wrongKey.flags = first.flags
            try await wrongKey.enroll(at: first)
            let keys = try Data(contentsOf: URL(filePath: wrongKey.keyringPath))
            try JSONEncoder().encode([Data(repeating: 0x1C, count: 32)]).write(to: URL(filePath: wrongKey.keyringPath))
            // Otherwise the node would fetch the correct key.
            let blockAPI = ["OUTPUT", "-p", "tcp", "--dport", "9000", "-j", "REJECT"]
            try await requireStatus(wrongKey.inside(["iptables", "-I"] + blockAPI), 0)
            wrongKey.flags += ["--peer", first.address]
            wrongName.flags = ["--cluster-name", "west", "--peer", first.address]
            wrongName.flags += ["--peer", "no-such-host.invalid", "--peer", "10.77.0.99:7946"]
            for node in [wrongKey, wrongName] { try await node.start() }
            for node in [wrongKey, wrongName] {
                try await node.hasPeerError(first.address)
                try await expectEqual(node.listed().map(\.node.status), ["alive"])
                let health = try await node.run("cluster", "health")
                #expect(health.status == 9 && health.errors.contains(first.address), "\(health)")
            }
            try await wrongName.hasPeerError("no-such-host.invalid")
            try await wrongName.hasPeerError("10.77.0.99:7946")
            try await expectEqual(first.listed().count, 1)
            for (node, reason) in [(wrongKey, "key"), (wrongName, "cluster")] {
                #expect(first.logs(" warning ", "stellar.peer=\(node.address):", reason), "\(first.tailOfLog())")
            }

            // The node joins with the correct key.
            await wrongKey.stop()
            try keys.write(to: URL(filePath: wrongKey.keyringPath))
            try await requireStatus(wrongKey.inside(["iptables", "-D"] + blockAPI), 0)
            try await wrongKey.start()
            try await first.sees([(wrongKey, "alive")])
        }
    }
}

extension StellarCluster.Node {
    private struct Peer: Decodable {
        var address: String
        var declared: Bool?
        var status: String?
        var last_error: String?
    }

    private struct Health: Decodable {
        var peers: [Peer]
    }

    /// Waits until `cluster health --verbose` shows why a declared peer is not joined.
    fileprivate func hasPeerError(_ address: String) async throws {
        try await eventually("\(name) shows why it cannot join \(address)", every: .milliseconds(200)) {
            let text = try await run("cluster", "health", "--verbose", "--output", "json").output
            let peers = try JSONDecoder().decode(Health.self, from: Data(text.utf8)).peers
            let peer = peers.first { $0.address.hasPrefix(address) }
            return peer?.declared == true && peer?.status == "unreachable" && peer?.last_error?.isEmpty == false
        }
    }
}
