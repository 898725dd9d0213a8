import FoundationEssentials
import StellarTestKit
import Testing

/// Records the format samples of a release, with the binaries in `STELLAR_PROGRAMS` or else those of this build.
@Suite(
    .tags(.full),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .enabled(if: ProcessInfo.processInfo.environment["STELLAR_WRITE_FORMATS"] != nil, "needs STELLAR_WRITE_FORMATS"),
    .timeLimit(.minutes(30))
)
struct FormatRecordingTests {
    @Test func recordsTheMissingSamples() async throws {
        let line = try await ChildProcess.check(BuiltProduct.path("sctl"), ["--version"])
        let version = String(try #require(line.firstMatch(of: /\d+\.\d+\.\d+/)).output)
        try #require(FormatSample.releases.contains(version), "CHANGELOG.md does not list \(version) as released")
        let missing = FormatSample.allCases.filter { !FileManager.default.fileExists(atPath: $0.path(of: version)) }
        try #require(!missing.isEmpty, "\(version) has all samples, and a sample is never recorded again")
        for sample in missing {
            let path = sample.path(of: version)
            switch sample {
            case .data, .backup: try await recordShop(sample, to: path)
            case .apps, .sites: try await recordCluster(sample, to: path)
            }
        }
    }

    /// Fails if the archive exists.
    private func archive(_ members: [String], in directory: String, to path: String) async throws {
        let script = #"mkdir -p "${0%/*}"; set -C; tar -cz "$@" > "$0""#
        let omitted = ["./bin", "*/data/bin", ".reserve"].map { "--exclude=\($0)" }
        try await ChildProcess.check("sh", ["-ec", script, path, "-C", directory] + omitted + members)
    }

    /// The app is stopped, because its image is in a registry that later tests do not have.
    private func recordShop(_ sample: FormatSample, to path: String) async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let (node, image) = (cluster.nodes[0], try await cluster.push("busybox", .busybox()))
            try await node.start()
            try await node.sctl("secrets", "set", "shop.pw", "--file", node.file("pw", "open sesame"))
            for greeting in ["first", "second"] {
                try await node.sctl(
                    "deploy",
                    "-f",
                    node.file("shop.json", FormatSample.shop(image, greeting: greeting))
                )
            }
            let write = "echo saved row > /data/row; chown 70:70 /data/row"
            try await node.sctl("exec", "shop.db", "--", "sh", "-c", write)
            try await node.sctl("nameserver", "create", "printer.internal", "10.0.1.9")
            try await node.sctl("access", "grant", "alice", "--role", "view", "--ttl", "36500d")
            try await node.sctl("stop", "shop")
            let backups = "\(cluster.directory)/backups"
            let password = try node.file("password", ClusterRestoreTests.password)
            try await node.sctl("backups", "setup", backups, "--password-file", password)
            try await node.sctl("backups", "run")
            await node.stop()
            try await archive(["."], in: sample == .data ? node.dataDirectory : backups, to: path)
        }
    }

    private func recordCluster(_ sample: FormatSample, to path: String) async throws {
        try await sample.withCluster { cluster in
            let links = ["sh", "sleep", "cat", "cp", "cmp", "grep", "xargs"].map {
                ImageBuilder.Entry("bin/\($0)", .link(to: "busybox"))
            }
            for version in ["1", "2", "3"] {
                var builder = ImageBuilder(layers: [links + [.init("version", .text("\(version)\n"))]])
                builder.platforms = ["linux/amd64", "linux/arm64/v8"]
                _ = try await cluster.push("library/sample", tag: version, builder)
            }
            try await cluster.form()
            try await sample.run("record", on: cluster)
            try await cluster.settle()
            for node in cluster.nodes { await node.stop() }
            try await ChildProcess.check("sh", ["-c", "date +%s > /srv/recorded"])
            let disks = cluster.nodes.indices.map { "\($0)/data" }
            try await archive(["srv", "registry/storage"] + disks, in: cluster.directory, to: path)
        }
    }
}
