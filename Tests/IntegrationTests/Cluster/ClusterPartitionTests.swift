import StellarTestKit
import Testing

/// An isolated node must not undo an outcome that was reported to the user. `PartitionTests` simulates more variants.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(20)))
struct ClusterPartitionTests {
    /// Version 2 of `web` is healthy only while it can fetch a file from `db`, and exits if it is told to give up.
    private func app(_ image: String, version: Int, databaseOn nodes: [StellarCluster.Node]) -> String {
        let check = #"""
            "health_check": {"command": ["wget", "-qO-", "http://shop.db.stellar:8080/ready"],
                             "interval": "1s", "start_period": "1h"},
            """#
        return """
            {"name": "shop", "services": [
             {"name": "db", "image": "\(image)", "volumes": ["data:/data"], "stop_grace_period": "100ms",
              "placement_preference": {"node_ids": \(nodes.map(\.name))},
              "process": {"args": ["httpd", "-f", "-p", "8080", "-h", "/data"]}},
             {"name": "web", "image": "\(image)", "replicas": 3, "stop_grace_period": "100ms", "lost_after": "1h",
              "update": {"min_healthy_time": "100ms", "progress_deadline": "15m"}, \(version == 2 ? check : "")
              "process": {"args": ["sh", "-c",
                "echo \(version) > /tmp/version; until [ -e /tmp/give-up ]; do sleep 0.5; done; exit 1"]}}]}
            """
    }

    /// The version that each running replica of `web` reports from inside its container.
    private func versions(on nodes: [StellarCluster.Node]) async throws -> [(id: String, version: String)] {
        var found: [(id: String, version: String)] = []
        for node in nodes {
            for id in try await node.running() where id.hasPrefix("shop.web") {
                found.append((id, try await node.exec(id, "cat", "/tmp/version").output.filter(\.isNumber)))
            }
        }
        return found
    }

    @Test func isolatedNodeCannotUndoDeployOrVolumeMove() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            let (majority, isolated) = (Array(cluster.nodes.prefix(2)), cluster.nodes[2])
            let first = majority[0]
            let files = try [1, 2].map { try first.file("\($0).json", app(image, version: $0, databaseOn: majority)) }
            try await first.sctl("apps", "create", "-f", files[0])
            try await cluster.haveRoutes()
            let home = try await first.running().contains("shop.db.0") ? majority[0] : majority[1]
            let target = home === majority[0] ? majority[1] : majority[0]

            // The deploy succeeds on one side, and is rolled back afterwards on the other.
            async let deploy = first.sctl("apps", "create", "-f", files[1])
            try await eventually("the third node knows about the rollout") {
                try await isolated.sctl("apps", "inspect", "shop").contains("Rollout:")
            }
            try await cluster.split([[isolated]])
            _ = try await home.exec("shop.db.0", "sh", "-c", "echo first > /data/ready")
            _ = try await deploy
            let new = try await eventually(
                "the isolated node starts version 2",
                within: .seconds(180),
                every: .seconds(1)
            ) {
                try await versions(on: [isolated]).first { $0.version == "2" }?.id
            }
            _ = try await isolated.exec(new, "touch", "/tmp/give-up")
            try await eventually("the isolated node has rolled back", within: .seconds(180), every: .seconds(1)) {
                let text = try await isolated.sctl("apps", "inspect", "shop")
                return text.contains("Rolled back") && !text.contains("Rollout:")
            }
            try await heal(cluster, replicas: 3)

            // The database moves on one side, and the other side then scales `web`.
            try await cluster.split([[isolated]])
            try await first.sctl("volumes", "move", "shop.db", "--to", target.name)
            _ = try await target.exec("shop.db.0", "sh", "-c", "echo second >> /data/ready")
            // The new replica cannot reach the database, so the command returns only after the partition.
            async let scale = isolated.sctl("apps", "scale", "shop.web", "4")
            try await eventually("the isolated node has scaled", within: .seconds(180), every: .seconds(1)) {
                let text = try await isolated.sctl("apps", "inspect", "shop")
                return Set(text.matches(of: /shop\.web\.\d+/).map(\.output)).count == 4
            }
            try await heal(cluster, replicas: 4)
            _ = try await scale
            try await expectValue(home.running()) { !$0.contains("shop.db.0") }
            try await expectEqual(target.exec("shop.db.0", "cat", "/data/ready").output, "first\nsecond\n")
        }
    }

    /// Ends the partition, and waits until all nodes agree on version 2 and run it.
    private func heal(_ cluster: StellarCluster, replicas: Int) async throws {
        try await cluster.heal()
        try await cluster.seeEachOther()
        try await eventually("\(replicas) replicas run version 2", within: .seconds(180), every: .seconds(1)) {
            for node in cluster.nodes {
                let text = try await node.sctl("apps", "inspect", "shop")
                let listed = Set(text.matches(of: /shop\.web\.\d+/).map(\.output))
                guard listed.count == replicas, !text.contains("Rolled back") else { return false }
            }
            return try await versions(on: cluster.nodes).map(\.version) == Array(repeating: "2", count: replicas)
        }
    }
}
