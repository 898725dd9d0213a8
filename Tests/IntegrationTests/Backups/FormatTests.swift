import FoundationEssentials
import StellarAPI
import StellarTestKit
import Testing

/// Opens a data directory and a backup of every release. The samples in `Formats` must never change.
///
/// To add the samples of a new version, run this suite with `STELLAR_WRITE_FORMATS=1`. Their keys protect nothing else.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .serialized,
    .timeLimit(.minutes(15))
)
struct FormatTests {
    private static let directory = Checkout.path("Tests/IntegrationTests/Formats")

    private static var versions: [String] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        return Set(names + [StellarVersion.current]).sorted()
    }

    private func app(_ image: String, greeting: String) -> String {
        """
        {"name": "shop", "secrets": {"pw": {"generate": true}}, "services": [
          {"name": "db", "image": "\(image)", "secrets": ["pw"], "volumes": ["data:/data"], "stop_grace_period": "1ms",
           "update": {"min_healthy_time": "0s"}, "process": {"args": ["sleep", "1000"], "env": ["GREETING=\(greeting)"]}}
        ]}
        """
    }

    /// The app is stopped, because its image is in a registry that later tests do not have.
    private func writeSamples(to path: String) async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let (node, image) = (cluster.nodes[0], try await cluster.push("busybox", .busybox()))
            try await node.start()
            try await node.sctl("secrets", "set", "shop.pw", "--file", node.file("pw", "open sesame"))
            for greeting in ["first", "second"] {
                try await node.sctl("deploy", "-f", node.file("shop.json", app(image, greeting: greeting)))
            }
            try await node.sctl(
                "exec",
                "shop.db",
                "--",
                "sh",
                "-c",
                "echo saved row > /data/row; chown 70:70 /data/row"
            )
            try await node.sctl("nameserver", "create", "printer.internal", "10.0.1.9")
            try await node.sctl("access", "grant", "alice", "--role", "view", "--ttl", "36500d")
            try await node.sctl("stop", "shop")
            let (backups, password) = (
                "\(cluster.directory)/backups", try node.file("password", ClusterRestoreTests.password)
            )
            try await node.sctl("backups", "setup", backups, "--password-file", password)
            try await node.sctl("backups", "run")
            await node.stop()
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
            let omitted = ["--exclude=./bin", "--exclude=.reserve"]
            try await ChildProcess.check(
                "tar",
                ["-czf", "\(path)/data.tar.gz", "-C", node.dataDirectory] + omitted + ["."]
            )
            try await ChildProcess.check("tar", ["-czf", "\(path)/backup.tar.gz", "-C", backups, "."])
        }
    }

    @Test(arguments: versions, ["data", "backup"]) func opensTheSample(version: String, kind: String) async throws {
        let path = "\(Self.directory)/\(version)"
        if !FileManager.default.fileExists(atPath: path) {
            try #require(ProcessInfo.processInfo.environment["STELLAR_WRITE_FORMATS"] != nil, "\(path) is missing")
            try await writeSamples(to: path)
        }
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let (node, image) = (cluster.nodes[0], try await cluster.push("busybox", .busybox()))
            let target = kind == "data" ? node.dataDirectory : "\(cluster.directory)/backups"
            try FileManager.default.createDirectory(atPath: target, withIntermediateDirectories: true)
            try await ChildProcess.check("tar", ["-xzf", "\(path)/\(kind).tar.gz", "--numeric-owner", "-C", target])
            // The node's certificate will have expired when a later version opens it.
            if kind == "data" { try await node.shiftClock(by: .seconds(400 * 86_400)) }
            try await node.start()
            if kind == "backup" { try await requireEqual(ClusterRestoreTests().restore(target, on: node), "") }

            try await expectValue(node.sctl("apps", "inspect", "shop", "--format", "file")) {
                $0.contains("GREETING=second")
            }
            try await expectValue(node.sctl("nameserver", "list")) { $0.contains("10.0.1.9") }
            try await expectValue(node.sctl("access", "list")) { $0.contains("alice") }
            try await node.sctl("deploy", "--no-backup", "-f", node.file("shop.json", app(image, greeting: "third")))
            try await node.sctl("start", "shop")
            let script = "cat /data/row; stat -c %u /data/row; cat /run/secrets/pw"
            try await expectEqual(node.sctl("exec", "shop.db", "--", "sh", "-c", script), "saved row\n70\nopen sesame")
        }
    }
}
