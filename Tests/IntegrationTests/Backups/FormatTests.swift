import FoundationEssentials
import StellarTestKit
import Testing

/// Opens and uses what every release has stored. ``FormatRecordingTests`` adds the samples, which must never change.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .serialized,
    .timeLimit(.minutes(15))
)
struct FormatTests {
    @Test func theFirstReleaseIsCovered() { #expect(FormatSample.releases.contains("0.6.0")) }

    @Test(arguments: FormatSample.releases, [FormatSample.apps, .sites])
    func usesTheCluster(version: String, sample: FormatSample) async throws {
        try await sample.withCluster { cluster in
            try await extract(sample, of: version, to: cluster.directory)
            // The trash and the backups before restores expire, so the nodes continue at the time of the recording.
            let text = try String(contentsOfFile: "/srv/recorded", encoding: .utf8)
            let age = Int(Date().timeIntervalSince1970) - (try #require(Int(text.dropLast())))
            for node in cluster.nodes { try await node.shiftClock(by: .seconds(60 - age)) }
            try await cluster.form()
            try await sample.run("use", on: cluster)
        }
    }

    private func extract(_ sample: FormatSample, of version: String, to directory: String) async throws {
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        try await ChildProcess.check("tar", ["-xzf", sample.path(of: version), "--numeric-owner", "-C", directory])
    }

    @Test(arguments: FormatSample.releases, [FormatSample.data, .backup])
    func opensTheSample(version: String, kind: FormatSample) async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let (node, image) = (cluster.nodes[0], try await cluster.push("busybox", .busybox()))
            let target = kind == .data ? node.dataDirectory : "\(cluster.directory)/backups"
            try await extract(kind, of: version, to: target)
            // The node's certificate will have expired when a later version opens it.
            if kind == .data { try await node.shiftClock(by: .seconds(400 * 86_400)) }
            try await node.start()
            if kind == .backup { try await requireEqual(ClusterRestoreTests().restore(target, on: node), "") }

            try await expectValue(node.sctl("apps", "inspect", "shop", "--format", "file")) {
                $0.contains("GREETING=second")
            }
            try await expectValue(node.sctl("nameserver", "list")) { $0.contains("10.0.1.9") }
            try await expectValue(node.sctl("access", "list")) { $0.contains("alice") }
            try await node.sctl(
                "deploy",
                "--no-backup",
                "-f",
                node.file("shop.json", FormatSample.shop(image, greeting: "third"))
            )
            try await node.sctl("start", "shop")
            let script = "cat /data/row; stat -c %u /data/row; cat /run/secrets/pw"
            try await expectEqual(node.sctl("exec", "shop.db", "--", "sh", "-c", script), "saved row\n70\nopen sesame")
        }
    }
}
