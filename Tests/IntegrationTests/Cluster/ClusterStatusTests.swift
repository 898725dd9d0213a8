import FoundationEssentials
import StellarAPI
import StellarTestKit
import Testing

/// `sctl cluster health --verbose` on real daemons.
@Suite(.tags(.full), .requires(.root, .netns), .timeLimit(.minutes(30)))
struct ClusterStatusTests {
    private struct Row: Decodable {
        struct Node: Decodable {
            var name: String
            var status: String
        }
        struct Store: Decodable {
            var entries: Int?
            var synced: Bool?
        }
        struct Lag: Decodable {
            var origin: String
        }
        var node: Node
        var store: Store?
        var behind: [Lag]?
    }

    private struct Health: Decodable {
        var stores: [Row]
    }

    private func status(_ node: StellarCluster.Node) async throws -> [Row] {
        let text = try await node.run("cluster", "health", "--verbose", "--output", "json").output
        return try JSONDecoder().decode(Health.self, from: Data(text.utf8)).stores
    }

    @Test func statusShowsConvergenceAndDeadNodes() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let nodes = cluster.nodes
            try await nodes[0].sctl("nameserver", "create", "a.example", "10.0.0.1")
            try await cluster.settle()
            for node in nodes { try await expectValue(node.sctl("nameserver", "list")) { $0.contains("a.example") } }
            let table = try await eventually(
                "all nodes show that all are converged",
                within: .seconds(120),
                every: .milliseconds(200)
            ) {
                () -> String? in
                for node in nodes {
                    let rows = try await status(node)
                    guard rows.count == 3, rows.allSatisfy({ $0.store?.synced ?? false && ($0.behind ?? []).isEmpty })
                    else {
                        return nil
                    }
                }
                let table = try await nodes[1].run("cluster", "health", "--verbose").output
                // A node that has just started still writes, and the others are then behind for a moment.
                return table.split(separator: "\n").count { $0.contains(" converged ") } == 3 ? table : nil
            }
            #expect(table.split(separator: "\n").first?.hasPrefix("NAME") ?? false, "\(table)")

            nodes[2].kill()
            try await nodes[0].sees([(nodes[2], "dead")])
            try await nodes[0].sctl("nameserver", "create", "b.example", "10.0.0.2")
            let reached = try await APIClient.connected(to: StellarEndpoint(nodes[0].socket)) {
                try await $0.cluster.converge()
            }
            #expect(reached == [nodes[1].name])
            try await expectValue(nodes[1].sctl("nameserver", "list")) { $0.contains("b.example") }
            let rows = try await status(nodes[0])
            #expect(rows.first { $0.node.name == "node-2" }?.store?.entries == nil)
            #expect(rows.first { $0.node.name == "node-2" }?.node.status == "dead")
            try await expectValue(nodes[0].run("cluster", "health", "--verbose").output) { $0.contains(" unknown ") }
        }
    }
}
