import StellarTestKit
import Testing

@Suite(.tags(.checksData), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct LastWritesTests {
    @Test func aRestoreSavesAVolumeAgainOnlyIfItChangedWhileTheAppStopped() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            // The last write keeps the file's size and modification time.
            let project = """
                name: shop
                services:
                  db:
                    image: \(image)
                    command:
                      - sh
                      - -c
                      - trap '[ ! -e /data/busy ] || { echo 3 > /data/row; touch -r /bin/sh /data/row; }; exit 0' TERM; sleep 1000 & wait
                    volumes: ["data:/data"]
                    deploy: {update_config: {monitor: 100ms}}
                volumes: {data: {}}
                """
            let location = "\(node.directory)/offsite"
            func write(_ script: String) async throws {
                try await node.sctl("exec", "shop.db", "--", "sh", "-ec", "cd /data; \(script); touch -r /bin/sh row")
            }
            func countSnapshots() async throws -> Int {
                try await ChildProcess.check("ls", ["\(location)/snapshots"]).split(separator: "\n").count
            }
            /// Returns the data afterwards, and the number of new snapshots.
            func restore(_ option: String) async throws -> String {
                let before = try await countSnapshots()
                try await node.sctl("backups", "restore", "shop", "--yes", option)
                let added = try await countSnapshots() - before
                return try await node.sctl("exec", "shop.db", "cat", "/data/row") + "\(added) snapshots"
            }
            try await node.sctl("deploy", "-f", node.file("compose.yaml", project))
            try await node.sctl("backups", "setup", location, "--schedule", distantSchedule)
            try await write("echo 1 > row")
            try await node.sctl("backups", "run", "shop")

            try await write("echo 2 > row; touch busy")
            try await expectEqual(restore("--at=2999-01-01"), "1\n4 snapshots")
            try await expectEqual(restore("--undo"), "3\n2 snapshots")
            try await expectEqual(ChildProcess.check("ls", ["\(location)/locks"]), "")
        }
    }
}
