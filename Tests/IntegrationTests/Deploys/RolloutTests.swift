import StellarTestKit
import Testing

/// Tests rolling updates with real containers.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct RolloutTests {
    private func app(
        _ image: String,
        _ version: Int,
        _ command: String = "exec sleep 100000",
        time: String = "1s"
    ) -> String {
        """
        {"name": "shop", "services": [{
            "name": "web", "image": "\(image)", "replicas": 2, "stop_grace_period": "200ms",
            "process": {"args": ["sh", "-c", "echo \(version) > /tmp/version; \(command)"]},
            "update": {"min_healthy_time": "\(time)"}
        }]}
        """
    }

    /// The version of each replica, on all nodes.
    private func versions(_ cluster: StellarCluster) async throws -> [String: String] {
        var versions: [String: String] = [:]
        for node in cluster.nodes {
            for id in try await node.running() {
                versions[id] = try await node.exec(id, "cat", "/tmp/version").output.trimmingPrefix(" ").filter {
                    $0 != "\n"
                }
            }
        }
        return versions
    }

    private func isUpdating(on node: StellarCluster.Node) async throws -> Bool {
        try await node.sctl("why", "shop", "-o", "json").contains(#""state": "updating""#)
    }

    @Test func crashingVersionIsRolledBack() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            let node = cluster.nodes[0]
            try await node.sctl("apps", "create", "-f", node.file("1.json", app(image, 1)))
            let before = try await versions(cluster)
            #expect(before == ["shop.web.0": "1", "shop.web.1": "1"])
            for command in ["exit 3", "sleep 0.7; echo why; exit 3"] {
                let bad = try await node.run(
                    "apps",
                    "create",
                    "-f",
                    node.file("2.json", app(image, 2, command, time: "5s"))
                )
                #expect(bad.status == 9 && bad.errors.contains("shop was rolled back"), "\(bad)")
                try await expectEqual(versions(cluster), before)
            }
            // The second node had no new replica, so it learns of the rollback only through the store.
            try await cluster.settle()
            let text = try await cluster.nodes[1].sctl("apps", "inspect", "shop")
            #expect(text.contains("Rolled back: shop.web.2 failed") && !text.contains("Rollout:"), "\(text)")
        }
    }

    @Test func rollbackCancelsARollout() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            try await cluster.form()
            try await node.sctl("apps", "create", "-f", node.file("1.json", app(image, 1)))
            try await expectEqual(node.sctl("why", "shop").split(separator: "\n").count, 1)
            let file = try node.file("2.json", app(image, 2, time: "2m"))
            async let update = node.run("apps", "create", "-f", file)
            try await eventually("the rollout has started") {
                try await isUpdating(on: node)
            }
            try await node.sctl("rollback", "shop")
            try await expectValue(update) { $0.status != 0 }
            try await eventually("the new replica is removed") {
                try await Set(versions(cluster).values) == ["1"]
            }
            try await expectValue(node.sctl("history", "shop")) { $0.contains("rollback to 1") }
            try await expectEqual(node.sctl("why", "shop").split(separator: "\n").count, 1)
        }
    }

    @Test func scalingLastsUntilADeployStatesACountAndRollbacksKeepGoingBack() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await cluster.form()
            func file(_ version: Int, _ command: String = "exec sleep 100000", time: String = "1s") throws -> String {
                try node.file("shop.json", app(image, version, command, time: time))
            }
            func expectReplicas(_ count: Int, of version: Int) async throws {
                try await eventually("\(count) replicas run version \(version)", within: .seconds(60)) {
                    try await Array(versions(cluster).values) == Array(repeating: "\(version)", count: count)
                }
            }
            try await node.sctl("deploy", "-f", file(1))
            try await node.sctl("scale", "shop.web", "3")
            try await expectValue(node.run("deploy", "-q", "-f", file(2))) {
                $0.status == 0 && $0.errors.contains("warning: ") && $0.errors.contains("shop.web")
            }
            try await expectReplicas(3, of: 2)
            try await expectStatus(node.run("deploy", "-f", file(9, "exit 3")), 9)
            try await node.sctl("deploy", "-f", file(3), "--scale", "web=2")
            try await expectReplicas(2, of: 3)

            // Scaling works during a deploy, and outlasts its cancellation.
            let slow = try file(4, time: "2m")
            async let cancelled = node.run("deploy", "-f", slow)
            try await eventually("the rollout has started") { try await isUpdating(on: node) }
            async let scaled = node.run("scale", "shop.web", "1")
            try await eventually("the count is saved") {
                try await !node.sctl("apps", "inspect", "shop", "--format", "file").contains(/"replicas"\s*:\s*2/)
            }
            try await node.sctl("rollback", "shop")
            _ = try await (cancelled, scaled)
            try await expectReplicas(1, of: 3)

            for version in [2, 1] {
                try await node.sctl("rollback", "shop")
                try await expectReplicas(1, of: version)
            }
        }
    }

    @Test func rolloutContinuesWhenCoordinatingDaemonIsKilled() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await first.sctl("apps", "create", "-f", first.file("1.json", app(image, 1)))
            let file = try first.file("2.json", app(image, 2, time: "8s"))
            async let created = first.run("apps", "create", "-f", file)
            try await eventually("a replica has the new version") {
                let status = try await second.sctl("apps", "inspect", "shop", "-o", "json")
                let isMixed = status.contains(#""outdated": true"#) && status.contains(#""outdated": false"#)
                return try await isUpdating(on: second) && isMixed
            }
            first.kill()
            _ = try await created
            // The killed node's containers keep running. The other node updates its own replicas, and leaves the rest
            // pending until the first node returns.
            try await eventually("the other node has completed it", within: .seconds(90)) {
                try await second.sctl("apps", "inspect", "shop").contains("Rollout:") ? nil : true
            }
            try await first.start()
            try await eventually("all have the new version", within: .seconds(60)) {
                let versions = try await versions(cluster)
                return versions.count == 2 && versions.values.allSatisfy { $0 == "2" }
            }
        }
    }
}
