import FoundationEssentials
import StellarClient
import StellarCore
import StellarTestKit
import Testing

/// Checks that JSON has one format, that all listings follow the same rules, and that partial results are marked.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(20)))
struct ScriptingTests {
    private typealias Node = StellarCluster.Node

    private static let appListings = [
        "ps", "top", "events", "ports", "jobs list", "secrets list", "volumes list", "backups list", "proxy logs",
    ]
    /// The lists of things that belong to the whole cluster, or to no cluster.
    private static let otherListings = ["access", "alerts", "context", "images", "nameserver", "node", "proxy"]
        .map { "\($0) list" }

    @Test func everyListingIsCovered() throws {
        let root = #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
        let reference = try String(contentsOfFile: "/\(root)/Docs/Reference/CLI.md", encoding: .utf8)
        for section in reference.split(separator: "\n## sctl ").dropFirst() {
            let command = String(section.prefix { !$0.isNewline })
            let isListing =
                section.contains("`--all-apps`") && command != "volumes prune" || command.hasSuffix(" list")
            #expect(isListing == (Self.appListings + Self.otherListings).contains(command), "\(command)")
        }
    }

    @Test func resultsTellTheTruth() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (front, worker) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            for (app, node, port) in [("site", front, 8080), ("shop", worker, 8081)] {
                let project = """
                    name: \(app)
                    services:
                      web:
                        image: \(image)
                        command: [sh, -c, "echo hello; exec httpd -f"]
                        stop_grace_period: 1ms
                        x-machines: [\(node.name)]
                        ports: ["\(port):80"]
                        volumes: ["data:/data"]
                        depends_on: {migrate: {condition: service_completed_successfully}}
                      migrate: {image: \(image), command: [echo, migrated], x-machines: [\(node.name)]}
                    volumes: {data: {}}
                    """
                try FileManager.default.createDirectory(
                    atPath: "\(front.directory)/\(app)",
                    withIntermediateDirectories: true
                )
                let file = try front.file("\(app)/compose.yaml", project)
                let plan = try await decode(
                    DeployPlan.self,
                    front.sctl("deploy", "-f", file, "--dry-run", "-o", "json")
                )
                let result = try await decode(DeployResult.self, front.sctl("deploy", "-f", file, "-o", "json"))
                #expect(plan.steps.contains { $0.name == "\(app).web.0" } && result.version == 1)
                try await front.sctl("secrets", "set", "\(app).key", "--generate")
            }
            try await front.sctl("backups", "setup", "\(front.directory)/offsite", "--schedule", distantSchedule)
            try await cluster.settle()
            try await checkOneFormat(on: front)
            try await checkListingRules(on: front)
            try await checkFileErrors(on: front)

            worker.kill()
            try await front.sees([(worker, "dead")])
            try await checkPartialResults(on: front, without: worker.name)
            try await expectStatus(worker.run("cluster", "health"), 5)
        }
    }

    /// Decodes JSON, and checks that encoding the value gives the same JSON.
    @discardableResult
    private func decode<Value: Codable>(_ type: Value.Type, _ text: String) throws -> Value {
        let value = try JSONDecoder().decode(type, from: Data(text.utf8))
        try expectEqual(
            JSONDecoder().decode(ResultDocument.self, from: JSONEncoder().encode(value)),
            JSONDecoder().decode(ResultDocument.self, from: Data(text.utf8))
        )
        return value
    }

    private func sctl(_ command: String, in directory: String = ".", on node: Node) async throws -> ChildProcess.Result
    {
        try await node.asUser("cd \(directory); sctl --addr \(node.socket) -o json \(command)")
    }

    private func get(_ path: String, from node: Node) async throws -> String {
        let script = """
            test -f token || sctl --addr \(node.socket) access grant reader --role admin --token > token
            curl -fsSk --noproxy '*' --oauth2-bearer "$(cat token)" https://\(node.address):9001/v1/\(path)
            """
        return try await node.asUser(script).output
    }

    private func checkOneFormat(on node: Node) async throws {
        func json(_ command: String) async throws -> String { try await sctl(command, on: node).output }
        let apps = try await decode(Listing<AppStatus>.self, json("ls")).items
        #expect(apps.map(\.version) == [1, 1] && apps[0].replicas.map(\.isJob) == [true, false], "\(apps)")
        try await expectValue(json("ls")) {
            $0.contains(#""ready_replicas": 1"#) && $0.contains(#""state": "completed""#)
        }
        try await decode(Listing<AppStatus>.self, get("apps", from: node))
        try await decode(AppStatus.self, json("apps inspect shop"))
        try await decode([AppStatus.Replica].self, json("ps"))
        try await expectEqual(decode(Listing<ReplicaResourceUsage>.self, json("top")).items.count, 2)
        try await decode(Listing<VolumeSummary>.self, get("volumes", from: node))
        try await decode(Listing<VolumeSummary>.self, json("volumes list"))
        try await decode(Listing<TrashedVolume>.self, json("volumes list --trash"))
        try await decode([NodeSummary].self, get("nodes", from: node))
        try await decode(HealthReport.self, get("health", from: node))
        let line = try await decode(LogLine.self, json("logs shop.migrate"))
        #expect(line.replica.description == "shop.migrate.0" && line.run == 1 && line.text == "migrated")
        for event in try await json("events").split(separator: "\n") { try decode(ClusterEvent.self, String(event)) }
        await #expect(throws: DecodingError.self) { try await decode(Listing<JobSummary>.self, json("ls")) }

        try await node.sctl("backups", "run")
        try await ClusterClient.withClient(to: .address(node.socket)) { client in
            try await expectEqual(client.jobs(), decode(Listing<JobSummary>.self, json("jobs list")))
            try await expectEqual(client.jobs(), decode(Listing<JobSummary>.self, get("jobs", from: node)))
            try await expectEqual(client.images(), decode(Listing<ImageSummary>.self, json("images list")))
            try await expectEqual(client.secrets(), decode(Listing<SecretSummary>.self, json("secrets list")))
            try await expectEqual(client.history(of: "shop"), decode(Listing<AppRevision>.self, json("history shop")))
            let report = try await client.backups()
            try await expectEqual(report, decode(BackupReport.self, json("backups list")))
            #expect(report.state == .ok && report.lastSuccessTime != nil && report.backups.map(\.status) == [.complete])
            let nodes = try await client.nodes().map(\.node)
            try await expectEqual(nodes, decode([NodeSummary].self, json("node list")).map(\.node))
            #expect(nodes.allSatisfy { $0.capacity?.cpuMillis ?? 0 >= 1000 }, "\(nodes)")
        }
    }

    private func checkListingRules(on node: Node) async throws {
        let idle = "name: idle\nservices: {web: {image: nothing, deploy: {replicas: 0}}}"
        try await expectStatus(node.asUser("mkdir idle; echo '\(idle)' > idle/compose.yaml"), 0)
        for command in Self.appListings {
            // The arguments, the directory, and the apps that the list has.
            let selections: [(String, String, [String])] = [
                ("", ".", ["shop", "site"]), ("", "site", ["site"]), ("-A", "site", ["shop", "site"]),
                ("-p shop", "site", ["shop"]), ("shop", "site", ["shop"]), ("", "idle", []),
            ]
            for (arguments, directory, expected) in selections {
                let result = try await sctl("\(command) \(arguments)", in: directory, on: node)
                let apps = ["shop", "site"].filter { result.output.contains("\"\($0).") }
                // No request has gone through the proxy.
                let wanted = command == "proxy logs" ? [] : expected
                #expect(result.status == 0 && apps == wanted, "\(command) \(arguments) in \(directory): \(result)")
            }
            for (arguments, status) in [("nope", 4), ("shop.nope", 4), ("'not valid'", 1), ("-A -p shop", 1)] {
                let result = try await sctl("\(command) \(arguments)", on: node)
                #expect(result.status == status && result.output.isEmpty, "\(command) \(arguments): \(result)")
            }
        }
        for command in ["history", "why", "ps", "secrets list", "volumes list", "backups list"] {
            for (name, status) in [("shop.nope", 4), ("shop.web.7", 4), ("'Bad!'", 1), ("shop.web.0", 0)] {
                let result = try await sctl("\(command) \(name)", on: node)
                #expect(result.status == status, "\(command) \(name): \(result)")
            }
        }
        try await node.sctl("stop", "site")
        for command in Self.appListings {
            let result = try await sctl("\(command) site.web", on: node)
            #expect(result.status == 0, "\(command) of a stopped service: \(result)")
        }
        try await node.sctl("start", "site")
        try await expectStatus(node.run("ps", "--status", "typo"), 1)
    }

    private func checkFileErrors(on node: Node) async throws {
        _ = try node.file("idle/compose.yaml", "services:\n  web:\n    image: a\n    prots: []\n")
        let result = try await sctl("deploy", in: "idle", on: node)
        #expect(
            result.status == 2 && result.errors.contains(#""errors":[{"file":"compose.yaml","line":4,"#),
            "\(result)"
        )
    }

    private func checkPartialResults(on node: Node, without missing: String) async throws {
        let commands = ["top", "events", "jobs list", "volumes list", "logs shop site", "jobs logs shop.migrate"]
        for command in commands + [
            "images list", "images prune --dry-run", "cluster admission", "cluster quarantine list", "ls",
            "history shop", "secrets list",
        ] {
            let result = try await sctl(command, on: node)
            let report = #""missing_nodes":[{"name":"\#(missing)","reason":"#
            #expect(
                result.status == 11 && result.output.filter { !$0.isWhitespace }.contains(report),
                "\(command): \(result)"
            )
        }
        for command in ["top", "jobs list", "volumes list", "logs"] {
            try await expectStatus(sctl("\(command) site", on: node), 0)
        }
        try await expectValue(node.run("top")) { $0.status == 11 && $0.output.contains("site.web.0") }
        try await expectStatus(node.run("cluster", "health"), 9)
        for path in [
            "jobs", "volumes", "images", "health", "admission", "events", "apps/shop/logs", "apps/shop/metrics",
            "apps", "apps/shop/history",
        ] {
            try await expectValue(get(path, from: node), "\(path)") {
                $0.filter { !$0.isWhitespace }.contains(#""missing_nodes":[{"name":"\#(missing)""#)
            }
        }

        try await ClusterClient.withClient(to: .address(node.socket)) { client in
            let usage = try await client.usage()
            #expect(usage.missingNodes.map(\.name) == [missing] && usage.knownItems.map(\.id.app) == ["site"])
            #expect(throws: PartialResultError.self) { try usage.items }
            try await expectEqual(client.health().isHealthy, false)
            for follow in [false, true] {
                var count = 0
                let error = await #expect(throws: PartialResultError.self) {
                    for try await _ in client.events(follow: follow) { count += 1 }
                }
                #expect(count > 0 && error?.missingNodes.map(\.name) == [missing])
            }
            for try await _ in client.events(onMissingNode: { #expect($0.name == missing) }) {}
            await #expect(throws: PartialResultError.self) { try await client.readLogs(ofJob: "shop.migrate") { _ in } }
        }

        try await expectStatus(sctl("events only-there", on: node), 11)
        // The app on the missing node may still be running, which must not keep the other from stopping.
        let stopped = try await sctl("stop site shop", on: node)
        #expect(stopped.status == 10 && stopped.errors.contains("may still be running"), "\(stopped)")
        try await expectValue(node.run("ps", "site")) { !$0.output.contains("running") }
    }
}
