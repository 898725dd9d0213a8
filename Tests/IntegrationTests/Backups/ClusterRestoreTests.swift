import FoundationEssentials
import StellarAPI
import StellarTestKit
import SwiftProtobuf
import Testing

/// Makes the calls of `sctl cluster init --restore`, whose installer needs systemd.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy),
    .timeLimit(.minutes(15))
)
struct ClusterRestoreTests {
    static let password = "correct-horse-battery-staple"

    private func app(host: String) -> String {
        """
        {"name": "shop", "secrets": {"pw": {"generate": true}}, "services": [
          {"name": "web", "image": "shop:1", "secrets": ["pw"], "stop_grace_period": "200ms",
           "update": {"min_healthy_time": "0s"}, "volumes": ["pages:/www"], "ports": ["8123:8080"],
           "process": {"args": ["sh", "-c", "echo start >> /www/index.html; exec httpd -f -p 8080 -h /www"]},
           "endpoints": [{"service": "http", "protocol": "http", "host": "\(host)", "port": 8080, "config": {"tls": true}}]}
        ]}
        """
    }

    /// - Returns: The error message, or why apps do not run; empty on success.
    func restore(
        _ url: String,
        on node: StellarCluster.Node,
        rehearsal: Bool = false,
        password: String = password,
        at: String = "",
        allowsPublicPorts: Bool = false,
        whileInterrupted: () async throws -> Void = {}
    ) async throws -> String {
        let request = BackupRestoreClusterRequest.with {
            ($0.storage.url, $0.storage.password, $0.rehearsal) = (url, password, rehearsal)
            $0.at = at
            $0.allowPublicPorts = allowsPublicPorts
        }
        for _ in 0..<2 {
            var last = BackupEvent()
            var imageDownloads = 0
            do {
                try await APIClient.connected(to: StellarEndpoint(node.socket)) {
                    try await $0.backups.restoreCluster(request) {
                        if $0.step == "Restoring pushed images", $0.total == 0 { imageDownloads += 1 }
                        last = $0
                    }
                }
            } catch { return "\(error)" }
            #expect(imageDownloads <= 1)
            if let service = last.exposedServices.first { return "exposes \(service)" }
            guard last.needsRestart else {
                return last.hasBackup ? last.notRunning.joined(separator: "\n") : "no result"
            }
            node.kill()
            try await node.start()
            let health = try await node.run("cluster", "health")
            #expect((health.output + health.errors).contains("has not finished"), "\(health)")
            try await whileInterrupted()
        }
        return "asked for a second restart"
    }

    /// The image's data, the secret, the volume's data as served over HTTPS, and the proxy's CA.
    private func contents(of node: StellarCluster.Node) async throws -> [String] {
        let root = "\(node.dataDirectory)/proxy/storage/pki/authorities/local/root.crt"
        try await eventually("the site serves its data") {
            try await node.request("https://shop.test/row") == "saved"
        }
        return [
            try await node.sctl("exec", "shop.web", "--", "md5sum", "/data", "/run/secrets/pw"),
            try String(contentsOfFile: root, encoding: .utf8),
        ]
    }

    private func notes(image: String) -> String {
        """
        {"name": "notes", "services": [
          {"name": "db", "image": "\(image)", "secrets": ["key"], "volumes": ["data:/db"], "stop_grace_period": "1ms",
           "update": {"min_healthy_time": "0s"}, "process": {"args": ["sleep", "1000"]}}]}
        """
    }

    private func deployNotes(on node: StellarCluster.Node, image: String) async throws {
        _ = try node.file("notes.json", notes(image: image))
        let script = """
            export STELLAR_ADDR=\(node.socket)
            printf first | sctl secrets set notes.key; sctl deploy -f notes.json; printf second | sctl secrets set notes.key
            sctl exec notes.db -- sh -c 'echo older > /db/row'
            """
        try await expectStatus(node.asUser(script), 0)
    }

    /// The newest row is only in a backup of one app. Returns a login for CI.
    private func backUpAndDropImage(on old: StellarCluster.Node, in cluster: StellarCluster) async throws -> String {
        try await old.sctl("backups", "setup", "--schedule", distantSchedule, "--keep", "daily=30")
        let login = try await old.sctl("access", "grant", "ci", "--role", "deploy")
        try await old.sctl("backups", "run")
        try await old.sctl("exec", "notes.db", "--", "sh", "-c", "echo saved > /db/row")
        try await old.sctl("backups", "run", "notes")
        let registry = try #require(cluster.registry).storage
        try await ChildProcess.check("rm", ["-r", "\(registry)/docker/registry/v2/repositories/dropped"])
        return login
    }

    private func checkRehearsalIsPassedOver(_ copy: StellarCluster.Node, from laptop: StellarCluster.Node) async throws
    {
        let login = try String(contentsOfFile: "\(laptop.directory)/alice", encoding: .utf8)
        _ = try laptop.file("both", login + "\naddress: \(copy.address):9000\n")
        let result = try await laptop.asUser("export XDG_CONFIG_HOME=$HOME/other; sctl login both; sctl ls")
        #expect(result.status != 0 && result.errors.contains("only a rehearsal"), "\(result)")
    }

    private func rehearse(_ url: String, onPublic node: StellarCluster.Node) async throws {
        try await requireEqual(restore(url, on: node, rehearsal: true), "exposes shop.web")
        try await requireEqual(restore(url, on: node, rehearsal: true, allowsPublicPorts: true), "")
    }

    /// The old server comes back for a while, and makes another backup.
    private func restoreWithInterruption(
        _ url: String,
        on new: StellarCluster.Node,
        replacing old: StellarCluster.Node
    ) async throws {
        let refusal = try await restore(url, on: new) { try await old.start() }
        try #require(refusal.contains("still runs on \(old.name)"), "\(refusal)")
        try await old.sctl("exec", "notes.db", "--", "sh", "-c", "echo unwanted > /db/row")
        try await old.sctl("backups", "run", "notes")
        old.kill()
        let question = try await restore(url, on: new)
        let advice = try #require(question.firstMatch(of: /older data, add --at ([0-9T:-]+Z)/), "\(question)")
        try await expectValue(restore(url, on: new, at: String(advice.1))) {
            $0.hasPrefix("notes: ") && $0.contains("deploy")
        }
    }

    /// The old server starts again, and CI deploys at once with a login that lists it first.
    private func checkOldServerIsPassedOver(
        _ old: StellarCluster.Node,
        for new: StellarCluster.Node,
        login: String,
        in cluster: StellarCluster
    ) async throws {
        let options = try await APIClient.connected(to: StellarEndpoint(new.socket)) {
            try await $0.backups.list().options
        }
        #expect(options.schedule == distantSchedule && options.keep["daily"] == 30)
        let runner = cluster.nodes[1]
        let file = try runner.file("notes.json", notes(image: await cluster.push("busybox", .busybox())))
        _ = try runner.file("ci", login + "\naddress: \(new.address):9000\n")
        try await old.start()
        async let deployed = runner.asUser("sctl login ci; sctl deploy -f notes.json")
        try await old.refuses("deploy", "-f", file, saying: "was replaced")
        let result = try await deployed
        try #require(result.status == 0, "\(result)")
        try await expectEqual(new.sctl("exec", "notes.db", "--", "cat", "/db/row", "/run/secrets/key"), "saved\nsecond")
        try await eventually("the old server still serves") {
            try await old.request("https://shop.test/row") == "saved"
        }

        try await old.refuses("node", "uncordon", old.name, "--reinstate", saying: "add --yes")
        try await old.sctl("node", "uncordon", old.name, "--reinstate", "--yes")
        try await old.sctl("exec", "notes.db", "--", "sh", "-c", "echo stale > /db/row")
        try await old.sctl("backups", "run", "notes")
        old.kill()
        try await new.sctl("backups", "restore", "notes.data", "--yes")
        try await expectEqual(new.sctl("exec", "notes.db", "--", "cat", "/db/row"), "saved\n")
    }

    @Test func lostClusterComesBackOnANewNode() async throws {
        try await StellarCluster.with(4, containerd: .each) { cluster in
            let (old, copy, new, laptop) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2], cluster.nodes[3])
            let url = "\(cluster.directory)/backups"
            copy.flags = ["--public-addr", "203.0.113.9"]
            for node in [old, copy, new] { try await node.start() }
            let image = try await cluster.randomImage("shop", bytes: 1_000_000)
            try await old.sctl("images", "push", image.layout.directory, "--name", "shop:1")
            try await old.sctl("deploy", "-f", old.file("shop.json", app(host: "shop.test")))
            try await old.sctl("exec", "shop.web", "--", "sh", "-c", "echo saved > /www/row")
            for name in ["alice", "eve"] {
                _ = try laptop.file(name, await old.sctl("access", "grant", name, "--role", "view"))
            }
            try await old.sctl("access", "revoke", "eve")
            let original = try await contents(of: old)
            let password = try old.file("password", Self.password)
            try await old.sctl("backups", "setup", url, "--schedule", distantSchedule, "--password-file", password)
            try await old.sctl("backups", "run")

            try await expectValue(restore(url, on: old)) { $0.contains("already a cluster with apps") }
            try await expectValue(restore(url, on: new, password: "not-the-right-password")) { $0.contains("password") }
            try await expectValue(restore(url, on: new)) { $0.contains("still runs on \(old.name)") }

            let listing = ["sh", "-c", "find \(url)/data \(url)/index \(url)/snapshots -type f | sort"]
            let files = try await old.inside(listing).output
            try await rehearse(url, onPublic: copy)
            try await expectEqual(contents(of: copy), original)
            try await expectValue(copy.run("backups", "run").errors) { $0.contains("rehearsal") }
            try await expectEqual(old.inside(listing).output, files)
            try await expectEqual(old.listed().count, 1)
            try await deployNotes(on: old, image: cluster.push("dropped", .busybox()))
            let login = try await backUpAndDropImage(on: old, in: cluster)

            old.kill()
            try await checkRehearsalIsPassedOver(copy, from: laptop)
            copy.kill()
            try await restoreWithInterruption(url, on: new, replacing: old)
            try await checkOldServerIsPassedOver(old, for: new, login: login, in: cluster)
            try await expectEqual(contents(of: new), original)
            try await expectStatus(laptop.asUser("sctl login --addr \(new.address) alice"), 0)
            try await expectStatus(laptop.asUser("sctl login --addr \(new.address) eve"), 8)
            let asOldNode = try new.sctlCommand(certificateIn: old.dataDirectory)
            try await expectStatus(laptop.inside(asOldNode + ["cluster", "nodes"]), 8)

            try await new.sctl("exec", "shop.web", "--", "sh", "-c", "echo later > /www/row")
            try await expectEqual(restore(url, on: new), "")
            try await expectEqual(new.request("https://shop.test/row"), "later")

            try await new.sctl("cluster", "admission", "close")
            laptop.flags = ["--peer", new.address]
            try await laptop.start(approvedBy: new)
            try await eventually("a node that joins gets the app") {
                try await laptop.sctl("apps", "list").contains("shop")
            }

            // The old nodes must not be able to read the new keys from a backup.
            try await new.sctl("backups", "restore", "shop", "--yes")
            try await new.sctl("cluster", "rotate")
            try await expectValue(new.run("backups", "run").errors) { $0.contains("paused") }
            try await expectValue(new.run("cluster", "health")) { $0.status != 0 }
            let stored = try await new.inside(listing).output
            try await new.refuses("backups", "setup", url, saying: "after the key rotation")
            try await new.sctl("backups", "setup", url + "-new")
            try await new.sctl("backups", "run")
            try await new.refuses(
                "backups",
                "setup",
                url,
                "--password-file",
                password,
                saying: "after the key rotation"
            )
            try await new.refuses("backups", "restore", "shop", "--undo", "--yes", saying: "--from \(url)")
            try await new.sctl(
                "backups",
                "restore",
                "shop",
                "--undo",
                "--yes",
                "--from",
                url,
                "--password-file",
                password
            )
            try await expectEqual(new.sctl("exec", "shop.web", "--", "cat", "/www/row"), "later\n")
            try await expectEqual(new.inside(listing).output, stored)
            for (location, opens) in [(url, true), (url + "-new", false)] {
                let restic = ["restic", "--password-file", password, "--no-cache", "-r", location, "snapshots"]
                try await expectEqual(new.inside(restic).status == 0, opens)
            }
        }
    }
}
