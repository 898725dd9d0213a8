import FoundationEssentials
import StellarClient
import StellarCompose
import StellarCore
import StellarTestKit
import Synchronization
import Testing

/// Uses the public APIs of StellarCompose and StellarClient, and their examples, against a real node.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ClientExampleProgramTests {
    private func writeProject(on host: TestHost, running command: String, extra: String = "") async throws -> String {
        try FileManager.default.createDirectory(
            atPath: "\(host.directory)/shop/conf",
            withIntermediateDirectories: true
        )
        _ = try host.file("shop/greeting", "hello ")
        _ = try host.file("shop/token", "world\n")
        let compose = """
            services:
              web:
                image: \(try await host.push("busybox", .busybox()))
                command: [sh, -c, "\(command)"]
                stop_grace_period: 100ms
                volumes: ["./greeting:/greeting:ro", "./conf:/conf"]
                secrets: [token]
                \(extra)
            secrets:
              token: {file: ./token}
            """
        _ = try host.file("shop/compose.yaml", compose)
        return "\(host.directory)/shop"
    }

    @Test func exampleLintsAFile() async throws {
        try await TemporaryDirectory.with { directory in
            let files = [
                "new.yaml": """
                name: a
                services:
                  - {name: web, image: c, privileged: true}
                  - {name: report, image: c, job: {schedule: "@daily"}}
                """,
                "old.yaml": "name: a\nservices:\n  - {name: web, image: c}\n",
            ]
            for (name, text) in files { try Data(text.utf8).write(to: URL(filePath: "\(directory)/\(name)")) }
            let arguments = ["--lint", "\(directory)/new.yaml", "\(directory)/old.yaml"]
            let result = try await ChildProcess.run(BuiltProduct.path("LoadCompose"), arguments)
            #expect(result.status == 1 && result.output.hasPrefix("web.privileged needs the admin role: "), "\(result)")
            #expect(result.output.hasSuffix("00\nadds report\nweb.privileged: default -> true\n"), "\(result)")
        }
    }

    @Test func examplesLoadAndDeployAProject() async throws {
        try await TestHost.with { host in
            func run(_ example: String, _ directory: String) async throws -> ChildProcess.Result {
                try await ChildProcess.run(
                    "env",
                    ["STELLAR_ADDR=\(host.address)", BuiltProduct.path(example), directory]
                )
            }
            let invalid = try await run("LoadCompose", writeProject(on: host, running: "true", extra: "prots: []"))
            #expect(invalid.status == 1 && invalid.output.hasPrefix("line 8: "), "\(invalid)")

            let directory = try await writeProject(on: host, running: "cat /greeting /run/secrets/token; sleep 1000")
            try await expectValue(run("LoadCompose", directory).output) { $0.contains("shop.web: 1 of ") }
            let deployed = try await run("DeployProject", directory)
            for text in ["shop.web.0 running\n", "deployed version 1", "shop.web.0 | hello"] {
                #expect(deployed.status == 0 && deployed.output.contains(text), "\(deployed)")
            }
            #expect(deployed.output.contains("world\n"))

            let broken = try await run("DeployProject", writeProject(on: host, running: "exit 3"))
            #expect(broken.status == 2 && broken.output.contains("rolledBack: "), "\(broken)")
        }
    }

    private func checkChangesInCode(with client: ClusterClient) async throws {
        var (app, version) = try await client.definition(of: "shop")
        try await expectEqual(client.prepare(app: app).plan().isEmpty, true)
        var options = DeployOptions()
        options.expectedVersion = version
        app.labels = ["team": "a"]
        try await client.deploy(app: app, options: options)
        app.labels = ["team": "b"]
        let conflict = await #expect(throws: StellarError.self) { try await client.deploy(app: app, options: options) }
        #expect(conflict?.code == .aborted)
        try await expectEqual(
            client.definition(of: "shop").app.labels,
            ["team": "a", "stellar.files": "-f compose.yaml"]
        )

        app.services[0].mounts = [Mount(source: "/etc", destination: "/host", options: ["ro"])]
        try await expectEqual(client.prepare(app: app).plan().risks.map(\.kind), [.downtime, .newPrivileges])
        await #expect(throws: DeployRefusal.self) { try await client.deploy(app: app) }

        try await expectEqual(client.waitUntilHealthy("shop", timeout: .seconds(60)), true)
        try await expectEqual(client.exec(["sh"], in: "shop.web", input: Array("exit 5".utf8)), 5)
        let missing = await #expect(throws: ExecError.self) { try await client.exec(["nope"], in: "shop.web") }
        #expect(missing?.status == 127)
        try await expectEqual(client.events(of: "shop").first { $0.type == .command }?.fields["command"], "deploy")
        await #expect(throws: StellarError.self) { try await client.readEvents(LogQuery(names: ["nope"])) { _ in } }
        try await client.generateSecret("shop.other")
        await #expect(throws: StellarError.self) { try await client.deleteSecret("shop.other") }
        try await client.deleteSecret("shop.other", allowingGeneratedSecret: true)
        try await expectEqual(client.secrets(of: "shop").items.map(\.name), ["shop.token"])

        let job = #"{"name": "dump", "image": "\#(app.services[0].image)", "process": {"args": ["true"]}, "job": {}}"#
        try await client.deploy(app: AppFile.parse(#"{"name": "cron", "services": [\#(job)]}"#))
        let run = try await client.runJob("cron.dump")
        #expect(run.state == .succeeded)
        try await expectEqual(client.jobs(of: "cron").items.first?.runs.first, run)
        try await client.delete("cron")
    }

    @Test func nodesAreDrainedAndRemoved() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, live, dead) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await ClusterClient.withClient(to: .address(first.socket)) { client in
                var gone = NodeRemovalOptions()
                gone.isGone = true
                let own = await #expect(throws: NodeError.self) { try await client.removeNode(first.name) }
                let alive = await #expect(throws: NodeError.self) {
                    try await client.removeNode(live.name, options: gone)
                }
                let unknown = await #expect(throws: StellarError.self) { try await client.removeNode("nobody") }
                #expect(own?.kind == .blocked && alive?.kind == .blocked && unknown?.code == .notFound)

                try await expectEqual(client.plan(removingNode: live.name).obstacles, [])
                try await expectEqual(client.drainNode(live.name), [])
                let events = Mutex<[NodeEvent]>([])
                let result = try await client.removeNode(live.name) { event in events.withLock { $0.append(event) } }
                let isReported = events.withLock { $0.contains(.removed) }
                #expect(result.didRevokeKey && result.followUpError == nil && isReported)

                dead.kill()
                try await first.sees([(dead, "dead")])
                let undrained = await #expect(throws: NodeError.self) { try await client.removeNode(dead.name) }
                #expect(undrained?.kind == .unreachable)
                try await expectEqual(client.removeNode(dead.name, options: gone).didRevokeKey, true)
                try await eventually("one node is left") { try await client.nodes().map(\.node.id) == [first.name] }
            }
        }
    }

    @Test func aVolumeIsKeptAndMisuseThrows() async throws {
        try await TestHost.with { host in
            let directory = try await writeProject(
                on: host,
                running: "touch /conf/kept; while echo tick; do sleep 1; done"
            )
            let list = ["--addr", host.address, "exec", "shop.web", "ls", "/conf"]
            let closed = try await ClusterClient.withClient(to: .address(host.address)) { client in
                try await client.deploy(ComposeProject(directory: directory))
                try await expectEqual(client.events(of: "shop").contains { $0.type == .rolloutSucceeded }, true)
                _ = try host.file("shop/conf/local", "")
                let project = try ComposeProject(directory: directory)
                await #expect(throws: DeployRefusal.self) { try await client.deploy(project) }
                var options = DeployOptions()
                options.untracked = ["./conf": .always]
                try await client.deploy(project, options: options)
                try await expectEqual(client.prepare(project).plan().isEmpty, true)
                try await checkChangesInCode(with: client)
                try await expectEqual(ChildProcess.check(BuiltProduct.path("sctl"), list), "kept\nlocal\n")
                _ = try host.file("shop/conf/kept", "changed on both sides")
                await #expect(throws: DeployRefusal.self) { try await client.deploy(project) }

                try await expectEqual(client.apps().items.flatMap(\.replicas).map(\.isReady), [true])
                try await expectEqual(client.volumes().items.map(\.role), [.primary])
                try await expectEqual(client.logs(of: "shop", last: 0, follow: true).first { _ in true }?.text, "tick")
                let follower = Task { for try await _ in client.logs(of: "shop", follow: true) {} }
                follower.cancel()
                await #expect(throws: CancellationError.self) { try await follower.value }

                let missing = await #expect(throws: StellarError.self) { try await client.status(of: "none") }
                #expect(missing?.code == .notFound)
                await #expect(throws: StellarError.self) { try await client.scale("shop.web", to: -1) }
                await #expect(throws: StellarError.self) { for try await _ in client.logs(of: "shop", last: -1) {} }
                return client
            }
            await #expect(throws: StellarError.self) { try await closed.apps() }
            #expect(throws: ComposeError.self) { try ComposeProject(directory: "\(directory)/typo") }
            try await ChildProcess.check("mkfifo", ["\(directory)/pipe"])
            _ = try await writeProject(on: host, running: "true", extra: "env_file: pipe")
            #expect(throws: ComposeError.self) { try ComposeProject(directory: directory) }
        }
    }
}
