import StellarTestKit
import Testing

@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct ImageCleanupFaultTests {
    /// This takes about three minutes, because an image must have been unused for two.
    @Test func lowDiskSpaceRemovesOnlyUnusedImages() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            let content = "\(node.directory)/containerd/root/io.containerd.content.v1.content"
            try await ChildProcess.check("sh", ["-ec", "mount -t tmpfs -o size=40m none $0; mkdir $0/ingest", content])
            try await cluster.form()
            let used = try await cluster.push("used", .busybox())
            let unused = try await cluster.push("unused", .busybox(further: [[.init("data", .random(8_000_000))]]))
            try await node.sctl("images", "pull", unused)
            try await requireStatus(node.deployIdle("app", image: used, on: [node]), 0)
            _ = try await ChildProcess.run("sh", ["-c", "cat /dev/zero > $0/filler", content])

            try await eventually("the unused image is gone", within: .seconds(600), every: .seconds(2)) {
                try await node.images().map(\.apps) == [["app"]]
            }
            try await eventually("its space is free") {
                try await ChildProcess.run("fallocate", ["-l", "7M", "\(content)/more"]).status == 0
            }
            try await node.sctl("restart", "app")
        }
    }

    @Test func anAppThatKeepsWritingCannotTakeTheReserve() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            try await node.onDisk(mebibytes: 128) { disk in
                try await cluster.form()
                let image = try await cluster.push("busybox", .busybox())
                let script =
                    "until [ -e /go ]; do sleep 0.1; done; while :; do cat /dev/zero >> /file 2> /dev/null; done"
                try await node.sctl("apps", "create", "-f", node.file("hog.json", shellApp("hog", image, script)))
                try await node.sctl("exec", "hog", "--", "touch", "/go")
                try await eventually("the disk is full") {
                    let free = try await ChildProcess.check("stat", ["-f", "-c", "%a", disk.path])
                    return free == "0\n"
                }
                for _ in 1...12 { try await node.sctl("images", "prune") }
                for _ in 1...3 {
                    await node.stop()
                    try await node.start()
                }
                try await node.sctl("rm", "hog")
                try await expectEmpty(node.ctr("containers", "list", "-q"))
                await node.stop()
                await node.containerd?.stop()
            }
        }
    }

    @Test func oldVersionsMakeWayAndAFullDiskCanBeFreed() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            try await node.onDisk(mebibytes: 256) { disk in
                try await cluster.form()
                for version in 1...8 {
                    let image = try await cluster.randomImage("v\(version)", bytes: 20_000_000)
                    try await node.sctl("images", "push", image.layout.directory, "--name", "shop:\(version)")
                    let result = try await node.deployIdle("shop", image: "shop:\(version)", on: [node])
                    try #require(result.status == 0, "\(result)")
                    guard version == 3 else { continue }
                    // This would not fit even without the first version, which must therefore stay.
                    let large = try await cluster.randomImage("large", bytes: 110_000_000)
                    let push = try await node.run("images", "push", large.layout.directory, "--name", "large:1")
                    #expect(push.errors.contains("of free disk space"), "\(push)")
                    try await expectValue(node.sctl("history", "shop")) { !$0.contains("image missing") }
                }
                let history = try await node.sctl("history", "shop")
                #expect(history.contains("1 (image missing)") && !history.contains("7 (image missing)"), "\(history)")
                try await expectValue(node.run("rollback", "shop", "1").errors) { $0.contains("push it again") }
                try await node.sctl("rollback", "shop")
                try await expectValue(node.sctl("cluster", "health", "--disk", "-o", "json")) {
                    $0.contains(#""containers""#)
                }

                // A restart leaves no spare room in the write-ahead log.
                await node.stop()
                try disk.fill()
                try await node.start()
                try disk.fill()
                try await node.sctl("rm", "shop")
                try disk.fill()
                try await node.sctl("images", "rm", "shop:8")
                await node.stop()
                await node.containerd?.stop()
            }
        }
    }
}
