import StellarTestKit
import Testing

/// Compose files that rely on how Docker treats health checks, exits and profiles.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ComposeLifeCycleTests {
    @Test func healthDoesNotCutAServiceOff() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await node.start()
            let server =
                "image: \(image), command: sh -c 'echo hi > /tmp/index.html; exec httpd -f -h /tmp', stop_grace_period: 1ms"
            let peers = """
                name: peers
                services:
                  left: {\(server), healthcheck: {test: echo | nc -w 3 right 80}}
                  right: {\(server), healthcheck: {test: echo | nc -w 3 left 80}}
                  site: {\(server), ports: ["8443:443", "8080:80"]}
                """
            try await node.sctl("deploy", "-f", node.file("compose.yaml", peers))
            try await expectEqual(node.request("http://localhost:8080"), "hi")

            let broken = """
                name: broken
                services:
                  site: {\(server), ports: ["8081:80"], healthcheck: {test: curl localhost || exit 1, start_period: 1h}}
                """
            let result = try await node.run("deploy", "-f", node.file("compose.yaml", broken))
            #expect(result.status == 9 && result.errors.contains("lacks a program"), "\(result)")
            try await eventually("the port answers") {
                (try? await node.request("http://localhost:8081")) == "hi"
            }
        }
    }

    @Test func aSecondDeployMigratesAgainAndKeepsInactiveServices() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await node.start()
            func file(_ version: Int) throws -> String {
                let text = """
                    name: shop
                    x-base: &base {image: \(image), init: true, volumes: ["notes:/notes"]}
                    services:
                      clock:
                        <<: *base
                        command: sh -c 'echo clock \(version) >> /notes/log; exec sleep 9999'
                        depends_on: {schema: {condition: service_completed_successfully}}
                      schema: {<<: *base, command: sh -c 'echo schema >> /notes/log'}
                      fill: {<<: *base, command: sh -c 'echo fill >> /notes/once', profiles: [extra]}
                      shell: {<<: *base, command: sh -c 'echo shell >> /notes/once; exec sleep 9999', profiles: [extra]}
                    volumes: {notes: {}}
                    """
                return try node.file("compose.yaml", text)
            }
            try await node.sctl("deploy", "-f", file(1), "--profile", "extra")
            try await node.sctl("deploy", "-f", file(2))
            let notes = try await node.exec("shop.shell.0", "sh", "-c", "cat /notes/log; sort /notes/once").output
            #expect(notes.split(separator: "\n") == ["schema", "clock 1", "schema", "clock 2", "fill", "shell"])

            // Neither the migration nor the unnamed services run again.
            try await node.sctl("up", "-d", "-f", file(3), "--no-deps", "--force-recreate", "shell")
            for _ in 1...2 {
                let down = try await node.run("-f", file(3), "down", "--yes")
                #expect(down.status == 0 && down.errors.contains("To start it: sctl start shop"), "\(down)")
            }
            try await node.sctl("compose", "-f", file(4), "up", "--wait", "clock")
            let later = try await node.exec("shop.clock.0", "sh", "-c", "tail -n 3 /notes/log; sort /notes/once").output
            #expect(later.split(separator: "\n") == ["clock 2", "schema", "clock 4", "fill", "shell", "shell"])

            // `down` removes a global service, so `start` could not bring it back.
            let agent = "{image: \(image), command: sleep 1000, stop_grace_period: 1ms, deploy: {mode: global}}"
            let global = try node.file("global.yaml", "{name: agents, services: {agent: \(agent)}}")
            try await node.sctl("deploy", "-f", global)
            try await expectValue(node.run("-f", global, "down", "--yes").errors) { $0.contains("deploy it again") }
            try await checkPublishedProject(with: "\(image)", on: node)
        }
    }

    /// Deploys a file as projects publish it: without its sources, and with paths and volumes that do not exist yet.
    private func checkPublishedProject(with image: String, on node: StellarCluster.Node) async throws {
        try await node.inProject("")
        _ = try node.file(
            "site/compose.yaml",
            """
            services:
              web:
                image: \(image)
                build: ./absent
                command: sh -c 'cd /redis.conf && cd /a.conf && cd /host && echo hi >/www/a && exec httpd -f -h /www'
                stop_grace_period: 1ms
                ports: ["9000:80"]
                volumes: [one:/1, two:/2, ./redis.conf:/redis.conf, ./a.conf:/a.conf:ro, ./sites/example.de:/www,
                  \(node.directory)/absent:/host:ro, /etc/absent:/etc/timezone:ro]
              local: {image: only-local, pull_policy: never, profiles: [local]}
            volumes: {one: {external: true}, two: {external: true}}
            """
        )
        for flag in ["--dry-run", ""] {
            let report = try await node.inProject("sctl deploy --profile local \(flag) 2>&1 | tee report")
            for text in ["Error: 2 external volumes", "Error: pull_policy is never", "Error: port 9000"] {
                #expect(report.contains(text), "\(report)")
            }
        }
        try await node.inProject("sed -n 's/.*To start empty://p; /^cat >>/,/^END/p' report | sh -e")
        try await expectValue(node.inProject("! sctl deploy --build 2>&1")) { $0.contains("absent") }
        try await expectValue(node.inProject("sctl deploy --allow privileges 2>&1")) {
            $0.contains("from its registry")
        }
        try await expectEqual(node.request("http://localhost:19000/a"), "hi")
    }
}
