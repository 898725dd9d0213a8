import FoundationEssentials
import StellarTestKit
import Testing

/// Causes real faults, and waits for their alerts at a webhook. `MonitoringTests` covers the partition alert.
@Suite(
    .tags(.full),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .pebble),
    .timeLimit(.minutes(25))
)
struct AlertFaultTests {
    private typealias Node = StellarCluster.Node

    /// This takes about six minutes, because a job counts as missed only after two.
    @Test func everyFaultReachesTheWebhook() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let (node, other) = (cluster.nodes[0], cluster.nodes[1])
            _ = try await cluster.push("library/busybox", .busybox())
            let authority = try await Pebble(cluster, names: [:])
            defer { authority.stop() }
            let command = Array(other.wrapper.dropFirst()) + ["python3", "-c", MonitoringTests.webhook]
            let server = try BackgroundProcess(other.wrapper[0], command, log: other.file("webhook.log", ""))
            defer { server.kill() }
            func receive(_ texts: String..., format: String = "json") async throws {
                for text in texts {
                    _ = try await eventually("\(text) arrives as \(format)", within: .seconds(400), every: .seconds(1))
                    {
                        try String(contentsOfFile: server.log, encoding: .utf8).split(separator: "\n").first {
                            $0.hasPrefix("POST /\(format)/") && $0.contains(text)
                        }
                    }
                }
            }
            try await node.onDisk(mebibytes: 512) { disk in
                try await cluster.form([
                    "--proxy-acme-directory", authority.directory, "--proxy-acme-roots", authority.roots,
                ])
                let url = "http://\(other.address):8000"
                let formats = ["json", "slack", "discord", "telegram", "ntfy"]
                for format in formats {
                    try await node.sctl("alerts", "add", "\(url)/\(format)/sendMessage?chat_id=1", "--format", format)
                }
                try await node.sctl("alerts", "add", "\(url)/moved")

                try await breakApps(on: node)
                try await breakCertificates(on: node)
                try await receive("crash_loop", "deploy_failed", "job_failed", "delivery_failed")
                try await receive("certificate_expiring", "lost.org has no certificate: validation failed")
                try await node.sctl("apps", "delete", "lost")
                for format in formats { try await receive("RESOLVED (was: lost.org", format: format) }

                try await loseData(on: node, andKill: other)
                try await receive("node_down", "far.main may be down", "job_missed")
                try await receive("volume_unusable", "standby_overdue", "backup_failed")

                try disk.fill()
                defer { disk.free() }
                try await receive("CRITICAL: The disk of \(node.name)")
            }
        }
    }

    private func breakApps(on node: Node) async throws {
        try await create("crash", on: node, script: "sleep 11; exit 1", settings: "restart: true")
        try await create("task", on: node, script: "exit 1", settings: "job: {manual: true}")
        try await expectValue(node.run("jobs", "run", "task")) { $0.status != 0 }
        try await create("update", on: node)
        try await expectValue(node.run("deploy", "-y", "-f", file("update", on: node, script: "exit 1"))) {
            $0.status != 0
        }
    }

    private func breakCertificates(on node: Node) async throws {
        let authority = try await TestAuthority(directory: node.directory)
        let own = try await authority.issue("old", names: ["DNS:old.org"], for: .server)
        for (name, tls) in [("lost", "true"), ("old", "{certificate: \(own.certificate), key: \(own.key)}")] {
            let endpoint = "{service: http, protocol: http, host: \(name).org, port: 8080, config: {tls: \(tls)}}"
            try await create(name, on: node, script: "exec httpd -f -p 8080", settings: "endpoints: [\(endpoint)]")
        }
        _ = try await authority.issue("old", names: ["DNS:old.org"], for: .server, expired: true)
    }

    private func loseData(on node: Node, andKill other: Node) async throws {
        let volume = #"volumes: ["data:/data"]"#
        try await create("gone", on: node, settings: volume)
        try await create("copied", on: node, settings: "\(volume), standby: {copies: 1, every: 10s}")
        try await create("far", on: other, settings: volume)
        try await create("cron", on: other, script: "true", settings: #"job: {schedule: "* * * * *"}"#)
        try await node.sctl("backups", "setup", "\(other.directory)/offsite")
        other.kill()
        try await node.sees([(other, "dead")])
        try await expectValue(node.run("backups", "run")) { $0.status != 0 }
        TemporaryDirectory.remove("\(node.dataDirectory)/volumes/gone.data")
    }

    private func create(_ app: String, on node: Node, script: String = "sleep 9999", settings: String = "") async throws
    {
        try await node.sctl("apps", "create", "-f", file(app, on: node, script: script, settings: settings))
    }

    private func file(_ app: String, on node: Node, script: String, settings: String = "") throws -> String {
        let text = """
            name: \(app)
            services:
              - {name: main, image: busybox, node: \(node.name), stop_grace_period: 1ms,
                 process: {args: [sh, -c, "\(script)"]}, \(settings)}
            """
        return try node.file("\(app).yaml", text)
    }
}
