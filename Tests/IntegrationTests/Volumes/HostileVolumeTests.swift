import StellarTestKit
import Testing

/// Volume commands against a container that attacks them through its files.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(10))
)
struct HostileVolumeTests {
    @Test func changingTreeRevealsAndDamagesNothing() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            func shell(_ script: String) async throws -> String {
                let arguments = ["-c", "cd \(cluster.directory); \(script)", BuiltProduct.path("sctl")]
                return try await ChildProcess.run("bash", arguments).output
            }
            _ = try await shell("mkdir host; echo marker > host/key")
            let attack =
                "cd /data; while :; do rm -f d; mkdir -p d; echo decoy > d/key; sleep 0.2; "
                + "rm -r d; ln -s \(cluster.directory)/host d; sleep 0.2; done"
            let app = shellApp(
                "evil",
                image,
                attack,
                #", "max_freeze": "30s", "volumes": [{"name": "data", "destination": "/data"}]"#
            )
            try await cluster.nodes[0].sctl("apps", "create", "-f", cluster.nodes[0].file("app.json", app))
            let home = try await cluster.runs("evil", 1)[0].node
            let other = try #require(cluster.nodes.first { $0 !== home })
            try await home.sctl("exec", "evil.main", "--", "sh", "-c", "echo rows > /data/table")

            for _ in 0..<3 { try await home.sctl("volumes", "copy", "evil.data", "--to", other.name) }
            try await home.sctl("volumes", "list", "--size")
            let volumes = "$0 --addr \(home.socket) volumes"
            // A backup fails if tar notices the swap.
            try await expectValue(shell("\(volumes) backup evil.data | tar -xO")) { !$0.contains("marker") }
            try await home.sctl("volumes", "move", "evil.data", "--to", other.name)
            try await expectEqual(shell("grep -rhx -e marker -e rows */data/volumes | sort -u"), "rows\n")

            let deep = "import os\nfor _ in range(1500): os.mkdir('d' * 250); os.chdir('d' * 250)"
            _ = try await shell("cd \(other.dataDirectory)/volumes/evil.data/data && python3 -c \"\(deep)\"")
            let copy = try await other.run("volumes", "copy", "evil.data", "--to", home.name)
            #expect(copy.errors.contains("is longer than 4096 bytes"), "\(copy)")
            _ = try await shell("rm -r \(other.dataDirectory)/volumes/evil.data/data/ddd*")

            try await other.sctl("apps", "delete", "evil")
            try await other.sctl("volumes", "delete", "evil.data")
            try await expectEqual(shell("cat host/key"), "marker\n")
        }
    }
}
