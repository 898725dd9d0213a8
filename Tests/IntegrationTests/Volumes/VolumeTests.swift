import FoundationEssentials
import StellarTestKit
import Testing

/// Checks that volume data outlives containers and moves with its replica.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(20))
)
struct VolumeTests {
    private func app(_ image: String, _ change: String, volumes: String = #""data:/data""#) -> String {
        #"""
        {"name": "shop", "services": [{"name": "main", "image": "\#(image)", "stop_grace_period": "100ms",
            "update": {"min_healthy_time": "100ms"}, "volumes": [\#(volumes)],
            "process": {"args": ["sh", "-c", "echo \#(change) >> /data/log; exec sleep 1000"]}}]}
        """#
    }

    @Test func dataSurvivesContainerReplacementAndMoves() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            try await first.sctl("apps", "create", "-f", first.file("shop.json", app(image, "one")))
            let home = try #require(try await cluster.runs("shop", 1).first).node
            let other = home === first ? second : first
            // The data stays on its node through an update, a delete and another create.
            try await second.sctl("apps", "create", "-f", second.file("shop.json", app(image, "two")))
            let plan = try await first.sctl("apps", "delete", "shop", "--dry-run")
            #expect(plan.contains("keeps unused volume shop.data"), "\(plan)")
            try await first.sctl("apps", "delete", "shop")
            try await expectValue(first.sctl("volumes", "list")) { $0.contains("unused") }
            try await second.sctl("apps", "create", "-f", second.file("shop.json", app(image, "three")))
            try await expectValue(cluster.runs("shop", 1).first?.node) { $0 === home }
            try await expectEqual(other.sctl("exec", "shop.main", "--", "cat", "/data/log"), "one\ntwo\nthree\n")

            try await other.sctl(
                "exec",
                "shop.main",
                "--",
                "sh",
                "-c",
                "head -c 9000000 /dev/urandom > /data/big; sync"
            )
            let sum = try await other.sctl("exec", "shop.main", "--", "md5sum", "/data/big")
            try await home.sctl("volumes", "move", "shop.main", "--to", other.name)
            try await expectValue(cluster.runs("shop", 1).first?.node) { $0 === other }
            try await expectEqual(home.sctl("exec", "shop.main", "--", "md5sum", "/data/big"), sum)
            try await eventually("the old volume is gone everywhere") {
                let lines = try await home.sctl("volumes", "list").split(separator: "\n").dropFirst()
                return lines.count == 1 && lines.first?.contains(other.name) == true
                    && lines.first?.contains("9.0 MB") == true
            }
            try await backup(home, other)
        }
    }

    private func backup(_ here: StellarCluster.Node, _ there: StellarCluster.Node) async throws {
        let id = "shop.data"
        let archive = "\(here.directory)/backup.tar"
        try await ChildProcess.check("bash", ["-c", "\(here.client) volumes export \(id) > \(archive)"])
        let restore = "\(here.client) volumes import \(id) < \(archive)"
        let used = try await here.run("volumes", "delete", id)
        #expect(used.status == 7 && used.errors.contains("sctl stop shop.main"), "\(used)")
        try await expectValue(ChildProcess.check("bash", ["-c", "\(restore) || echo refused"])) {
            $0.contains("refused")
        }
        try await there.sctl("exec", "shop.main", "--", "rm", "/data/log")
        try await here.sctl("apps", "stop", "shop")
        // The service is only stopped, so none of its volumes are pruned.
        try await expectEmpty(there.sctl("volumes", "prune", "--yes"))
        // `sctl run` mounts the service's volume too. Restoring a truncated archive must not replace any data.
        let beside = """
            \(here.client) run shop.main -- sh -c 'ls /data; sleep 5' > \(here.directory)/ls & until grep -q big \(here.directory)/ls
            do sleep 0.1; done; \(restore) || echo refused; wait; head -c 4096 \(archive) > \(archive).part
            \(here.client) volumes import \(id) < \(archive).part || echo refused
            """
        let refused = try await ChildProcess.check("bash", ["-c", beside])
        #expect(refused.split(separator: "\n").filter { $0 == "refused" }.count == 2, "\(refused)")
        let misspelled = try await ChildProcess.run("bash", ["-c", restore.replacing(id, with: "shop.date")])
        #expect(misspelled.status != 0 && misspelled.errors.contains("shop.date"), "\(misspelled)")
        // A restore takes the name of a service too, and detects compression.
        for compressor in ["cat", "gzip -1", "zstd -1"] {
            try await there.sctl("run", "shop.main", "--", "sh", "-c", "echo overwritten > /data/log")
            let script = "\(compressor) < \(archive) | \(here.client) volumes import shop.main"
            try await ChildProcess.check("bash", ["-c", script])
            try await expectEqual(there.sctl("run", "shop.main", "--", "head", "-n", "1", "/data/log"), "one\n")
        }
        try await here.sctl("apps", "start", "shop")
        try await eventually("the trash shows sizes") {
            try await here.sctl("volumes", "list", "--trash").contains("9.0 MB")
        }
        func copies() async throws -> Int {
            let directories = [here, there].map { "\($0.dataDirectory)/volumes" }
            return try await ChildProcess.check("find", directories + ["-name", "big", "-printf", "x"]).count
        }
        try await here.refuses("volumes", "delete", id, "--purge", "--trash-only", saying: "add --yes")
        try await expectValue(copies()) { $0 > 1 }
        try await here.sctl("volumes", "delete", id, "--purge", "--trash-only", "--yes")
        try await expectEqual(copies(), 1)
        try await expectEqual(
            here.sctl("exec", "shop.main", "--", "cat", "/data/log"),
            "one\ntwo\nthree\nthree\nthree\n"
        )
        try await here.sctl("apps", "delete", "shop")
        try await expectEqual(here.sctl("volumes", "prune", "--yes"), "deleted \(id) on \(there.name)\n")
        try await eventually("nobody lists it") {
            try await here.sctl("volumes", "list").split(separator: "\n").count == 1
        }
        try await here.sctl("volumes", "undelete", id)
        try await here.sctl("volumes", "delete", id, "--purge", "--yes")
        try await expectEqual(copies(), 0)
        try await here.refuses("volumes", "undelete", id, saying: "no matching data")
    }

    /// A copy freezes the container, and runc cannot start a command in a frozen container.
    @Test func commandsAndHealthChecksDoNotCollideWithCopies() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            let check = #""health_check": {"command": ["true"], "interval": "1s"}, "max_freeze": "30s", "volumes""#
            let node = cluster.nodes[0]
            try await node.sctl(
                "apps",
                "create",
                "-f",
                node.file("shop.json", app(image, "one").replacing(#""volumes""#, with: check))
            )
            let home = try #require(try await cluster.runs("shop", 1).first).node
            let other = try #require(cluster.nodes.first { $0 !== home })
            let script = """
                set -e
                for _ in 1 2 3 4 5 6; do
                    touch \(home.dataDirectory)/volumes/shop.data/data/changed
                    \(home.client) volumes copy shop.main --to \(other.name)
                done > /dev/null &
                while kill -0 $! 2> /dev/null; do \(home.client) exec shop.main -- touch /data/busy < /dev/null; done
                wait $!
                """
            try await ChildProcess.check("bash", ["-c", script])
            let primary = try await home.sctl("volumes", "list").split(separator: "\n").first { $0.contains("primary") }
            #expect(primary?.split(separator: " ").dropLast().last?.hasSuffix("s") == true, "the last freeze is listed")
        }
    }

    @Test func anUnchangedCopyIsRenewedAndADamagedOneRepaired() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let (home, other) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            try await home.sctl("volumes", "create", "shop.data", "--node", home.name)
            let copy = "\(other.dataDirectory)/volumes/shop.data"
            func shell(_ script: String) async throws -> String { try await ChildProcess.check("sh", ["-ec", script]) }
            /// Returns the steps that the copy reports.
            func refresh() async throws -> String {
                try await shell("\(home.client) volumes copy shop.data --to \(other.name) 2>&1")
            }
            // The change is large enough for the link to be measured.
            let table = "\(home.dataDirectory)/volumes/shop.data/data/table"
            _ = try await shell("yes row | head -c 65M > \(table)")
            try await expectValue(refresh()) { $0.contains("copying") && !$0.contains("last changes") }
            let status = try await shell("cat \(copy)/volume.json")
            try await expectValue(refresh()) { !$0.contains("copying") }
            try await expectNotEqual(shell("cat \(copy)/volume.json"), status)

            for change in ["rm \(copy)/data/table", "echo more >> \(table)"] {
                _ = try await shell(change)
                try await expectValue(refresh()) { $0.contains("copying") }
                _ = try await shell("cmp \(table) \(copy)/data/table")
            }
        }
    }

    /// Two database servers on one data directory corrupt it. Each start of the service's command adds a line to the log.
    @Test(arguments: [false, true]) func serviceNeverRunsTwiceOnSameData(isBindMount: Bool) async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let mount = #""mounts": [{"source": "\#(host.directory)/srv", "destination": "/data", "create": true}]"#
            let text = app(image, "started", volumes: isBindMount ? "" : #""data:/data""#)
            let file = try host.file("shop.json", text.replacing(#""volumes": []"#, with: mount))
            func starts() async throws -> Int {
                try await host.sctl("run", "shop.main", "--", "cat", "/data/log").split(separator: "\n").count
            }
            func expectRefusal() async throws {
                let sctl = [BuiltProduct.path("sctl"), "--addr", host.address]
                let result = try await ChildProcess.run("timeout", ["60"] + sctl + ["run", "shop.main"])
                try #require(result.status == 125 && result.errors.contains("shop.main.0"), "\(result)")
            }
            try await host.sctl("apps", "create", "-f", file)
            try await expectRefusal()
            try await expectEqual(starts(), 1)

            // Once the service is stopped, one run may have the data. A second run and the replica have to wait.
            try await host.sctl("apps", "stop", "shop")
            let run = try BackgroundProcess(
                BuiltProduct.path("sctl"),
                ["--addr", host.address, "run", "shop.main"],
                log: "\(file).log"
            )
            defer { run.kill() }
            try await eventually("the command runs") { try await starts() == 2 }
            try await expectRefusal()
            let start = try await host.run("apps", "start", "shop")
            #expect(start.status != 0 && start.errors.contains("sctl run"), "\(start)")
            try await expectEqual(starts(), 2)
            run.kill()
            try await eventually("the replica starts by itself") { try await starts() == 3 }
        }
    }

    /// A container with the whole volume could replace a subdirectory with a symlink to `/`, between our check and the
    /// mount.
    @Test func runCannotMountDirectoryThatAnotherContainerCanReplace() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            func file(_ volume: String) throws -> String {
                // The process ignores the stop signal, and exits when `/end` exists.
                let command = "mkdir /data/part; until [ -e /end ]; do sleep 0.1; done"
                let text = #"""
                    {"name": "shop", "services": [{"name": "main", "image": "\#(image)", "stop_grace_period": "10m",
                        "update": {"min_healthy_time": "100ms"}, "volumes": [\#(volume)],
                        "process": {"args": ["sh", "-c", "\#(command)"]}}]}
                    """#
                return try host.file("shop.json", text)
            }
            try await host.sctl("apps", "create", "-f", file(#""data:/data""#))
            try await host.sctl("run", "shop.main", "--", "touch", "/data/part/file")
            let part = try file(#"{"name": "data", "destination": "/data", "subpath": "part"}"#)
            let deploy = try BackgroundProcess(
                BuiltProduct.path("sctl"),
                ["--addr", host.address, "apps", "create", "-f", part, "--allow", "empty-volumes"],
                log: "\(part).log"
            )
            defer { deploy.kill() }
            let refusal = try await eventually("a command is refused", within: .seconds(60)) {
                let result = try await host.run("run", "shop.main", "--", "true")
                return result.errors.contains("another subpath") ? result.errors : nil
            }
            #expect(refusal.contains("shop.main.0"))
            // sctl exec refuses a replica that is stopping. The command may be killed when the container exits.
            _ = try? await host.containerd.ctr("tasks", "exec", "--exec-id", "end", "shop.main.0", "touch", "/end")
            try await eventually("a command gets the folder") {
                try await host.run("run", "shop.main", "--", "ls", "/data").output.hasPrefix("file\n")
            }
        }
    }

    /// The app file does not mention volumes, which is how most users start.
    @Test func imageVolumeSurvivesUpdatesAndDeletes() async throws {
        try await TestHost.with { host in
            var builder = try await ImageBuilder.busybox(further: [[.init("data/log", .text("image\n"), mode: 0o644)]])
            builder.volumes = ["/data"]
            let image = try await host.push("stateful", builder)
            for change in ["one", "two"] {
                try await host.sctl("apps", "create", "-f", host.file("shop.json", app(image, change, volumes: "")))
            }
            try await expectEqual(host.sctl("exec", "shop.main.0", "--", "cat", "/data/log"), "image\none\ntwo\n")
            try await host.sctl("apps", "delete", "shop")
            let listed = try await host.sctl("volumes", "list")
            #expect(listed.contains("shop.main.0._data") && listed.contains("unused"), "\(listed)")
            try await host.sctl("apps", "create", "-f", host.file("shop.json", app(image, "again", volumes: "")))
            try await expectEqual(host.sctl("exec", "shop.main", "--", "cat", "/data/log"), "image\none\ntwo\nagain\n")
            try await host.sctl("apps", "delete", "shop")
            // A volume that the user created gets the image's files too.
            try await host.sctl("volumes", "create", "shop.data")
            try await host.sctl("apps", "create", "-f", host.file("shop.json", app(image, "three")))
            try await expectEqual(host.sctl("exec", "shop.main.0", "--", "cat", "/data/log"), "image\nthree\n")
        }
    }
}
