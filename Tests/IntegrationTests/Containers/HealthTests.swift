import FoundationEssentials
import StellarTestKit
import Testing

/// Tests how health checks affect routing and restarts.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct HealthTests {
    /// An app whose replicas are healthy while `/tmp/www/ok` exists.
    private func app(_ image: String, _ check: String, _ more: String = "") -> String {
        """
        {"name": "shop", "services": [{
            "name": "web", "image": "\(image)", "replicas": 2, "stop_grace_period": "200ms",
            "placement_preference": {"spread": "node"},
            "process": {"args": ["sh", "-c", "mkdir -p /tmp/www; exec httpd -f -p 8080 -h /tmp/www"]},
            "health_check": {\(check), "interval": "300ms", "start_interval": "100ms", "retries": 3}\(more)
        }]}
        """
    }

    private func health(_ node: StellarCluster.Node) async throws -> [String] {
        try await node.sctl("apps", "inspect", "shop").split(separator: "\n").compactMap { line in
            line.firstRange(of: "Health: ").map { String(line[$0.upperBound...]) }
        }
    }

    /// Makes the check of a replica succeed (`touch`) or fail (`rm`).
    private func set(_ node: StellarCluster.Node, _ id: String, _ command: String) async throws {
        try await expectStatus(node.exec(id, command, "/tmp/www/ok"), 0)
    }

    @Test func onlyHealthyReplicasGetRequests() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            try await cluster.haveRoutes()
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            let check = #""port": 8080, "path": "/ok", "start_period": "10m""#
            let file = try first.file("shop.json", app(image, check, #", "restart_unhealthy": true"#))
            async let deploy = first.sctl("apps", "create", "-f", file)
            let places = try await eventually("both run") {
                var places: [String: StellarCluster.Node] = [:]
                for node in cluster.nodes { for id in try await node.running() { places[id] = node } }
                return places.count == 2 ? places : nil
            }
            let (one, other) = (try #require(places["shop.web.0"]), try #require(places["shop.web.1"]))
            try await eventually("the reason is known") {
                try await health(second) == Array(repeating: "starting (GET /ok on port 8080: status 404)", count: 2)
            }
            try await eventually("both can be found while neither is healthy") {
                try await second.lookUp("tasks.shop.web.stellar").count == 2
            }
            try await expectEqual(second.lookUp("shop.web.0.stellar").count, 1)
            try await expectValue(first.sctl("apps", "list")) { $0.contains("0 of 2 ready, 2 starting") }

            try await set(one, "shop.web.0", "touch")
            let address = try await one.address(of: "shop.web.0")
            for node in cluster.nodes {
                try await eventually("\(node.name) knows the healthy one") {
                    try await node.lookUp("tasks.shop.web.stellar") == [address]
                }
            }
            try await set(other, "shop.web.1", "touch")
            _ = try await deploy
            try await eventually("both get requests") {
                try await first.lookUp("tasks.shop.web.stellar").count == 2
            }

            // The health status survives a daemon restart.
            one.kill()
            try await one.start()
            try await eventually("it gets requests again") {
                try await one.lookUp("tasks.shop.web.stellar").contains(address)
            }

            try await set(one, "shop.web.0", "rm")
            try await eventually("it gets no requests") {
                try await other.lookUp("tasks.shop.web.stellar").contains(address) ? nil : true
            }
            try await eventually("it is restarted") {
                let text = try await second.sctl("apps", "inspect", "shop")
                return text.contains("Restarts: 1") && text.contains("Health: starting")
            }
        }
    }

    /// The image's health check applies unless the app file overrides it.
    @Test func theImageHealthCheckApplies() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            var builder = try await ImageBuilder.busybox()
            builder.healthCheck = ["CMD-SHELL", "echo it is missing; test -e /tmp/www/ok"]
            let (image, node) = (try await cluster.push("checked", builder), cluster.nodes[0])
            try await node.start()
            func file(_ check: String) throws -> String {
                let text = app(image, #""port": 1"#, #", "restart": "never""#)
                return try node.file(
                    "shop.json",
                    text.replacing(
                        #""health_check": {"port": 1, "interval": "300ms", "start_interval": "100ms", "retries": 3}"#,
                        with: check
                    )
                )
            }
            try await expectStatus(node.run("apps", "create", "-f", file(#""labels": []"#)), 9)
            try await eventually("the image's check runs") {
                try await health(node).first?.contains("(the command exited with status 1: it is missing") == true
            }
            try await set(node, "shop.web.0", "touch")
            try await eventually("it is healthy") { try await health(node).first == "healthy" }
            try await node.sctl("rm", "shop")

            let command = #""health_check": {"command": ["false"], "interval": "100ms", "retries": 2}"#
            try await expectStatus(node.run("apps", "create", "-f", file(command)), 9)
            let reason = "unhealthy (false exited with status 1)"
            try await eventually("it is reported") { try await health(node).first == reason }
            try await expectValue(node.run("cluster", "health").errors) { $0.contains("shop.web.0 is unhealthy") }
            let why = try await node.sctl("why", "shop.web.0")
            #expect(why.contains("1 of 1 replica running, 1 not ready."), "\(why)")
            #expect(why.contains("shop.web.0 is unhealthy: false exited with status 1"), "\(why)")

            // Disabling the check does not restart the process.
            let before = try await tasks(node)
            try await node.sctl("apps", "create", "-f", try file(#""health_check": {"type": "none"}"#))
            try await expectEmpty(health(node))
            try await expectEqual(node.lookUp("tasks.shop.web.stellar").count, 2)
            try await expectEqual(tasks(node), before)
        }
    }

    /// The running tasks with their PIDs. This is a set because containerd's order varies.
    private func tasks(_ node: StellarCluster.Node) async throws -> Set<Substring> {
        Set(try await node.ctr("tasks", "ls").split(separator: "\n"))
    }
}
