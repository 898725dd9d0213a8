import SeededRandom
import StellarTestKit
import Testing

/// containerd starts late, crashes, and comes back.
@Suite(.tags(.full, .soak), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(60)))
struct OutageTests {
    /// The daemon reconciles every 15 seconds, and a busy machine is slow.
    private static let timeout = Duration.seconds(300)

    @Test func daemonServesWithoutContainerdAndRecovers() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            try await host.sctl("apps", "create", "-f", host.file("a.json", shellApp("early", image, "sleep 1000")))
            await host.stop()
            await host.containerd.stop(crash: true)

            try await host.start()
            let file = try host.file("b.json", shellApp("late", image, "sleep 1000"))
            let create = try await host.run("apps", "create", "-f", file)
            #expect(create.status == 5)
            #expect(create.errors.contains("containerd"), "\(create.errors)")
            #expect(create.errors.contains(host.containerd.address), "\(create.errors)")
            // Commands that need no containerd work.
            try await expectStatus(host.run("cluster", "nodes"), 0)
            try await expectStatus(host.run("nameserver", "list"), 0)
            try await expectValue(host.sctl("apps", "list")) { $0.contains("early") }
            try await expectValue(host.sctl("apps", "list")) { !$0.contains("late") }
            try await eventually("the log names it", within: Self.timeout) {
                host.tailOfLog(lines: 1000).contains(host.containerd.address)
            }

            try await eventually("the state is unknown") {
                try await host.run("why", "early").output.contains("cannot list its containers")
            }
            try await expectValue(host.run("why", "early")) { !$0.output.contains("1 of 1") }

            try await host.containerd.start()
            // The existing app restarts by itself, and a new one can be created.
            try await eventually("the former app runs", within: Self.timeout) {
                try await host.runs("early")
            }
            try await eventually("another app can be created", within: Self.timeout) {
                try await host.run("apps", "create", "-f", file).status == 0
            }
            try await host.sctl("apps", "delete", "late")
            try await host.sctl("apps", "delete", "early")
            try await mountDiskLate(on: host, image: image)
        }
    }

    /// One app mounts a disk's mount point, and another a directory on it. Each start appends a line to the app's data.
    private func mountDiskLate(on host: TestHost, image: String) async throws {
        let disk = "\(host.directory)/disk"
        let point = "\(host.directory)/mnt"
        try await ChildProcess.check("mkdir", [disk, point])
        try await ChildProcess.check("mount", ["--bind", disk, point])
        func deploy(_ name: String, path: String) async throws {
            let mount = #", "mounts": [{"source": "\#(path)", "destination": "/db", "create": true}]"#
            let app = shellApp(name, image, "echo start >> /db/rows; sleep 1000", mount)
            try await host.sctl("apps", "create", "-f", host.file("db.json", app))
        }
        try await deploy("whole", path: point)
        try await deploy("inner", path: "\(point)/db")

        await host.stop()
        await host.containerd.losePower()
        try await ChildProcess.check("umount", [point])
        try await host.containerd.start()
        try await host.start()
        for command in [["why", "whole"], ["why", "inner"], ["cluster", "health"]] {
            try await eventually("\(command) names the disk") {
                let result = try await host.run(command[0], command[1])
                return (result.output + result.errors).contains("is not mounted at \(point)")
            }
        }
        try await expectEqual(ChildProcess.check("ls", ["-A", point]), "")

        try await ChildProcess.check("mount", ["--bind", disk, point])
        try await eventually("both start on their data", within: Self.timeout) {
            try await ChildProcess.check("cat", ["\(disk)/rows", "\(disk)/db/rows"]).split(separator: "\n").count == 4
        }
        for name in ["whole", "inner"] { try await host.sctl("apps", "delete", name) }
        try await ChildProcess.check("umount", [point])
    }

    @Test func deleteCompletesAfterContainerdOutage() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let before = try await host.leftovers()
            try await host.sctl("apps", "create", "-f", host.file("a.json", shellApp("calm", image, "sleep 1000")))
            await host.containerd.stop(crash: true)
            let delete = try await host.run("apps", "delete", "calm.main.0")
            #expect(delete.status == 5, "\(delete.errors)")
            #expect(delete.errors.contains("containerd"), "\(delete.errors)")
            try await expectStatus(host.run("cluster", "nodes"), 0)
            try await host.containerd.start()
            // The delete was accepted, and finishes now.
            try await host.isUnchanged(since: before)
        }
    }

    @Test func containerdCrashDuringCreateLeaksNoResources() async throws {
        var random = SplitMix64(seed: Soak.seed("outages"))
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let text = shellApp("torn", image, "sleep 1000", #", "replicas": 4"#)
            let file = try host.file("a.json", text)
            try await host.sctl("apps", "create", "-f", file)
            try await host.sctl("apps", "delete", "torn")
            let before = try await host.leftovers()
            for round in 1...5 {
                let instant = Duration.milliseconds(Int.random(in: 0..<800, using: &random))
                let sctl = try BackgroundProcess(
                    BuiltProduct.path("sctl"),
                    ["--addr", host.address, "apps", "create", "-f", file],
                    log: "\(host.directory)/sctl.log"
                )
                try await Task.sleep(for: instant)
                await host.containerd.stop(crash: true)
                try await host.containerd.start()
                try await eventually("the create ends", within: Self.timeout) { sctl.status }
                // 0: accepted; 4: there is no app. The daemon retries a delete that fails later.
                try await eventually("the delete is accepted") {
                    [0, 4].contains(try await host.run("apps", "delete", "torn").status)
                }
                try await host.isUnchanged(since: before, "round \(round), \(instant)")
            }
        }
    }
}
