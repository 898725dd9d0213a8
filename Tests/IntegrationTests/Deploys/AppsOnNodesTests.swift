import FoundationEssentials
import StellarTestKit
import Testing

/// Apps that span several nodes. Each daemon has its own network namespace, and all share one containerd.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .redis), .timeLimit(.minutes(30)))
struct AppsOnNodesTests {
    /// Runs the commands from the original Stellar's README on two nodes.
    @Test func originalCommandsWorkOnTwoNodes() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            try await cluster.pushRedis()
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            try await cluster.haveRoutes()
            let before = try await [first.steadyLeftovers(), second.steadyLeftovers()]
            try await expectEqual(first.sctl("apps", "create", "-f", "\(Checkout.root)/Examples/example.conf"), "")

            let list = try await first.sctl("apps", "list").split(separator: "\n")
            #expect(list.first?.hasPrefix("NAME                SERVICES") == true, "\(list)")
            #expect(list.last?.hasPrefix("example             1                   running") == true, "\(list)")
            let inspect = try await first.sctl("apps", "inspect", "example")
            #expect(inspect.hasPrefix("Name: example\n\nServices:\n  Name: example.redis\n"), "\(inspect)")
            let records = try await first.sctl("nameserver", "list")
            #expect(records.contains("example.redis.stellar") && records.contains("nil"), "\(records)")

            // The other node reports the same state.
            try await second.shows("example", "running")
            try await eventually("the other node has the names", every: .milliseconds(200)) {
                try await second.sctl("nameserver", "list") == records
            }
            try await expectEqual(second.sctl("apps", "delete", "example"), "example deleted\n")
            try await expectEqual(second.sctl("apps", "list").split(separator: "\n").count, 1)
            try await eventually("nothing is left", every: .milliseconds(200)) {
                try await [first.leftovers(), second.leftovers()] == before
            }
        }
    }

    @Test func restartedNodeAppliesMissedCommands() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await cluster.form()
            try await cluster.haveRoutes()
            let before = try await third.steadyLeftovers()
            let app = try first.file("app.json", Self.app(image, replicas: 3))
            let plan = try await second.sctl("apps", "create", "-f", app, "--dry-run")
            #expect(plan.split(separator: "\n").count == 4 && plan.contains("create"), "\(plan)")
            try await expectEqual(second.sctl("apps", "list").split(separator: "\n").count, 1)
            try await first.sctl("apps", "create", "-f", app)
            for node in cluster.nodes {
                try await expectEqual(node.ctr("tasks", "ls", "-q").split(separator: "\n").count, 1)
                try await node.shows("demo", "running")
            }

            third.kill()
            try await first.sees([(third, "dead")])
            // The state of the dead node's replica is unknown, and its DNS name no longer resolves.
            let list = try await first.sctl("apps", "list")
            #expect(list.contains("2 of 3 running, 1 on \(third.name) (dead)") && list.contains("ago"), "\(list)")
            try await eventually("its name is left out", every: .milliseconds(200)) {
                try await first.sctl("nameserver", "list").split(separator: "\n").count {
                    $0.contains("demo.main.stellar")
                } == 2
            }
            let why = try await second.sctl("why", "demo")
            #expect(why.contains(third.name) && why.contains("is down"), "\(why)")
            // A deploy updates the reachable nodes, reports the node that is still pending, and succeeds.
            let changed = try first.file("changed.json", Self.app(image, replicas: 3, script: "sleep 2000"))
            let change = try await second.run("apps", "create", "-f", changed)
            #expect(change.status == 0 && change.errors.contains(third.name), "\(change)")
            let scaled = try await first.run("apps", "scale", "demo.main", "4")
            #expect(scaled.status == 0, "\(scaled)")

            try await third.start()
            try await first.shows("demo", "running", replicas: 4)
            try await third.shows("demo", "running", replicas: 4)
            // The node's old container keeps running until it is replaced.
            try await eventually("it runs the new version") {
                let ids = try await third.running()
                guard ids.count == 1 else { return false as Bool? }
                return try await third.exec(ids[0], "ps").output.contains("sleep 2000")
            }

            // A delete while the node is dead finishes when it returns.
            third.kill()
            try await second.sees([(third, "dead")])
            let delete = try await second.run("apps", "delete", "demo")
            #expect(delete.status == 10 && delete.output == "demo deleted\n", "\(delete)")
            #expect(delete.errors.contains(third.name), "\(delete)")
            try await third.start()
            try await eventually("nothing is left on it", every: .milliseconds(200)) {
                try await third.leftovers() == before
            }
            for node in cluster.nodes {
                try await expectEqual(node.sctl("apps", "list").split(separator: "\n").count, 1)
            }
            try await expectValue(third.sctl("why", "demo")) { $0.contains("deleted") }
        }
    }

    @Test func simultaneousCreatesOnTwoNodesConverge() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            let files = try cluster.nodes.map { node in
                try node.file("app.json", Self.app(image, replicas: 4, script: "sleep 1000; : \(node.name)"))
            }
            let outcomes = try await withThrowingTaskGroup(of: ChildProcess.Result.self) { group in
                for (node, file) in zip(cluster.nodes, files).prefix(2) {
                    group.addTask { try await node.run("apps", "create", "-f", file) }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(outcomes.contains { $0.status == 0 }, "\(outcomes)")
            // Exit status 7: superseded by a newer command.
            #expect(outcomes.allSatisfy { [0, 7].contains($0.status) }, "\(outcomes)")
            try await eventually("each replica runs once, and all in the same form", every: .milliseconds(500)) {
                var scripts: Set<String> = []
                var ids: [String] = []
                for node in cluster.nodes {
                    for id in try await node.ctr("tasks", "ls", "-q").split(separator: "\n") {
                        ids.append(String(id))
                        let information = try await node.ctr("containers", "info", String(id))
                        for other in cluster.nodes where information.contains("sleep 1000; : \(other.name)") {
                            scripts.insert(other.name)
                        }
                    }
                }
                return scripts.count == 1 && ids.sorted() == (0..<4).map { "demo.main.\($0)" }
            }
            for node in cluster.nodes { try await node.shows("demo", "running", replicas: 4) }
        }
    }

    /// Sends consecutive commands to different nodes. UDP is dropped, so writes replicate only through the periodic
    /// sync, many seconds later.
    @Test func commandsSeeEarlierCommandsFromOtherNodes() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            try await cluster.haveRoutes()
            let file = try cluster.nodes[0].file("app.json", Self.app(image, replicas: 1))
            for node in cluster.nodes {
                let rule = ["iptables", "-I", "INPUT", "-p", "udp", "--dport", "7946", "-j", "DROP"]
                let done = try await ChildProcess.run("nsenter", ["--net=/run/netns/\(node.namespace)"] + rule)
                try #require(done.status == 0, "\(done)")
            }
            var commands = 0
            for _ in 0..<2 {
                for command in [
                    ["create", "-f", file], ["restart", "demo"], ["scale", "demo", "2"], ["restart", "demo.main.1"],
                    ["delete", "demo.main.0"], ["delete", "demo"],
                ] {
                    let node = cluster.nodes[commands % 3]
                    let line = ["--addr", node.socket, "apps"] + command
                    let done = try await ChildProcess.run(BuiltProduct.path("sctl"), line)
                    #expect(done.status == 0, "command \(commands), on \(node.name): \(command): \(done)")
                    commands += 1
                }
            }
            for node in cluster.nodes { try await expectEmpty(node.running()) }

            for (node, seconds) in zip(cluster.nodes, [1001, 1002]) {
                let version = try node.file("app.json", Self.app(image, replicas: 1, script: "sleep \(seconds)"))
                try await node.sctl("apps", "create", "-f", version)
            }
            let (first, last) = (cluster.nodes[0], cluster.nodes[2])
            try await last.sctl("rollback", "demo")
            try await expectValue(first.sctl("apps", "inspect", "demo", "--format", "file")) {
                $0.contains("sleep 1001")
            }
            try await first.sctl("secrets", "set", "demo.key", "--file", first.file("key", "value"))
            try await last.sctl("secrets", "delete", "demo.key")

            // A node whose calls are suddenly slow must wait for its witnesses, instead of using its own outdated records.
            func changeBlock(_ action: String) async throws {
                for port in ["--sport", "--dport"] {
                    let done = try await last.inside([
                        "iptables", action, "INPUT", "-p", "tcp", port, "9000", "-j", "DROP",
                    ])
                    try #require(done.status == 0, "\(done)")
                }
            }
            try await changeBlock("-I")
            let late = Self.app(image, replicas: 0).replacing("demo", with: "late")
            try await first.sctl("apps", "create", "-f", first.file("late.json", late))
            async let scaled = ChildProcess.run(
                BuiltProduct.path("sctl"),
                ["--addr", last.socket, "scale", "late", "1"]
            )
            try await Task.sleep(for: .seconds(4))
            try await changeBlock("-D")
            let result = try await scaled
            #expect(result.status == 0, "\(result)")
        }
    }

    /// An app whose replicas are not rescheduled from a dead node, however long the test takes.
    private static func app(_ image: String, replicas: Int, script: String = "sleep 1000") -> String {
        """
        {"name": "demo", "services": [{"name": "main", "image": "\(image)", "replicas": \(replicas), "lost_after": "1h",
          "stop_grace_period": "0s", "process": {"args": ["sh", "-c", "\(script)"]}}]}
        """
    }
}

extension StellarCluster.Node {
    /// Returns the leftovers after they have been stable for one second.
    func steadyLeftovers() async throws -> String {
        try await eventually("the leftovers of \(name) stay the same", within: .seconds(180)) {
            let first = try await leftovers()
            try await Task.sleep(for: .seconds(1))
            return try await leftovers() == first ? first : nil
        }
    }

    /// Waits until this node shows the app with this state.
    func shows(_ app: String, _ status: String, replicas: Int? = nil) async throws {
        let wanted = "\(app) is \(status)"
        try await eventually("\(name) shows that \(wanted)", within: .seconds(180), every: .milliseconds(200)) {
            let lines = try await sctl("apps", "list").split(separator: "\n")
            let cells = lines.first { $0.hasPrefix("\(app) ") }?.split(separator: " ") ?? []
            guard cells.count >= 4, cells[2] == status, cells[3] == "now" else { return false as Bool? }
            guard let replicas else { return true }
            return try await sctl("ps", app, "-o", "name").split(separator: "\n").count == replicas
        }
    }
}
