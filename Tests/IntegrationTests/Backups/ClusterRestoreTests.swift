import FoundationEssentials
import StellarAPI
import StellarTestKit
import SwiftProtobuf
import Testing

/// Makes the calls of `sctl cluster init --restore`, whose installer needs systemd.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy), .timeLimit(.minutes(15)))
struct ClusterRestoreTests {
    static let password = "correct-horse-battery-staple"

    private func app(host: String) -> String {
        """
        {"name": "shop", "secrets": {"pw": {"generate": true}}, "services": [
          {"name": "web", "image": "shop:1", "secrets": ["pw"], "stop_grace_period": "200ms",
           "update": {"min_healthy_time": "0s"}, "volumes": ["pages:/www"],
           "process": {"args": ["sh", "-c", "echo start >> /www/index.html; exec httpd -f -p 8080 -h /www"]},
           "endpoints": [{"service": "http", "protocol": "http", "host": "\(host)", "port": 8080, "config": {"tls": true}}]}
        ]}
        """
    }

    /// - Returns: The error message; empty on success.
    func restore(
        _ url: String,
        on node: StellarCluster.Node,
        rehearsal: Bool = false,
        password: String = password
    ) async throws -> String {
        let request = BackupRestoreClusterRequest.with {
            ($0.storage.url, $0.storage.password, $0.rehearsal) = (url, password, rehearsal)
        }
        for _ in 0..<2 {
            var last = BackupEvent()
            do {
                try await APIClient.connected(to: StellarEndpoint(node.socket)) {
                    try await $0.backups.restoreCluster(request) { last = $0 }
                }
            } catch { return "\(error)" }
            guard last.needsRestart else { return last.hasBackup ? "" : "no result" }
            node.kill()
            try await node.start()
            let health = try await node.run("cluster", "health")
            #expect((health.output + health.errors).contains("has not finished"), "\(health)")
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

    @Test func lostClusterComesBackOnANewNode() async throws {
        try await StellarCluster.with(4, containerd: .each) { cluster in
            let (old, copy, new, laptop) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2], cluster.nodes[3])
            let url = "\(cluster.directory)/backups"
            for node in [old, copy, new] { try await node.start() }
            let image = try await cluster.randomImage("shop", bytes: 1_000_000)
            try await old.sctl("images", "push", image.layout.directory, "--name", "shop:1")
            try await old.sctl("deploy", "-f", old.file("shop.json", app(host: "shop.test")))
            try await old.sctl("exec", "shop.web", "--", "sh", "-c", "echo saved > /www/row")
            for name in ["alice", "eve"] {
                _ = try laptop.file(name, await old.sctl("cluster", "access", "grant", name, "--role", "view"))
            }
            try await old.sctl("cluster", "access", "revoke", "eve")
            let original = try await contents(of: old)
            try await old.sctl("backups", "setup", url, "--password-file", old.file("password", Self.password))
            try await old.sctl("backups", "run")

            try await expectValue(restore(url, on: old)) { $0.contains("already a cluster with apps") }
            try await expectValue(restore(url, on: new, password: "not-the-right-password")) { $0.contains("password") }
            try await expectValue(restore(url, on: new)) { $0.contains("still runs on \(old.name)") }

            let listing = ["sh", "-c", "find \(url)/data \(url)/index \(url)/snapshots -type f | sort"]
            let files = try await old.inside(listing).output
            try await requireEqual(restore(url, on: copy, rehearsal: true), "")
            try await expectEqual(contents(of: copy), original)
            try await expectValue(copy.run("backups", "run").errors) { $0.contains("rehearsal") }
            try await expectEqual(old.inside(listing).output, files)
            try await expectEqual(old.listed().count, 1)

            for node in [old, copy] { node.kill() }
            try await requireEqual(restore(url, on: new), "")
            try await expectEqual(contents(of: new), original)
            try await expectStatus(laptop.asUser("sctl login --addr \(new.address) alice"), 0)
            try await expectStatus(laptop.asUser("sctl login --addr \(new.address) eve"), 8)
            let pki = "\(old.dataDirectory)/pki"
            let asOldNode =
                "sctl --addr \(new.address) --skip-verify --cert \(pki)/node.pem --key \(pki)/node.key cluster nodes"
            try await expectStatus(laptop.asUser(asOldNode), 8)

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
            try await new.sctl("cluster", "rotate")
            try await expectValue(new.run("backups", "run").errors) { $0.contains("paused") }
            try await expectValue(new.run("cluster", "health")) { $0.status != 0 }
            try await new.sctl("backups", "setup", url + "-new")
            try await new.sctl("backups", "run")
            for (location, opens) in [(url, true), (url + "-new", false)] {
                let restic = [
                    "env", "RESTIC_PASSWORD=\(Self.password)", "restic", "--no-cache", "-r", location, "snapshots",
                ]
                try await expectEqual(new.inside(restic).status == 0, opens)
            }
        }
    }
}
