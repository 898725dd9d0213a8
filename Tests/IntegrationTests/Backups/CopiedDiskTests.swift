import FoundationEssentials
import StellarTestKit
import Testing

/// A disk that is a copy, is older, or has lost its store is noticed before it does harm.
@Suite(
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .tags(.full, .checksData),
    .timeLimit(.minutes(10))
)
struct CopiedDiskTests {
    @Test func aCloneOfTheOnlyServerDoesNotTakeOverItsBackups() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let (real, clone, spare) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let location = "\(cluster.directory)/offsite"
            try await real.start()
            try await real.deploy(try await cluster.push("busybox", .busybox()))
            try await real.write("old")
            try await real.setUpBackups(at: location)
            try await real.copyDisk(to: clone.dataDirectory)
            try await real.write("real")
            try await real.sctl("backups", "run")
            // A power cut is no reason for an alarm.
            real.kill()
            try await real.start()
            try await real.sctl("backups", "run")
            try await expectValue(real.sctl("backups", "list")) { !$0.contains("other machine") }
            try await real.isInDoubt(false)

            try await spare.start()
            // The installer must not move a damaged store away for a restore that the daemon would refuse.
            let check = try await spare.checkBackup(at: location, password: ClusterRestoreTests.password)
            #expect(check.status == 1 && check.output.contains("of another cluster"), "\(check)")

            clone.flags = ["--node-name", real.name]
            try await clone.start()
            try await eventually("the clone serves") { try await clone.read() == "old" }
            try await clone.sctl("backups", "run")
            try await clone.refuses("node", "uncordon", real.name, "--reinstate", saying: "machine at \(clone.address)")
            try await clone.isInDoubt(true)
            await clone.stop()

            let result = try await real.run("backups", "restore", "shop", "--yes")
            #expect(result.status == 0 && result.errors.contains("is of a copy of this server"), "\(result)")
            try await expectEqual(real.read(), "real")
            try await real.sctl("backups", "run")
            try await real.isInDoubt(true)
            try await expectEqual(real.sctl("backups", "list").matches(of: /other machine/).count, 1)
            try await expectValue(ClusterRestoreTests().restore(location, on: spare, rehearsal: true)) {
                $0.contains("two machines") && $0.contains(clone.address)
            }

            try await real.sctl("node", "uncordon", real.name, "--reinstate", "--yes")
            try await real.sctl("backups", "run")
            try await real.isInDoubt(false)
            try await clone.start()
            try await clone.refuses("stop", "shop", saying: "the server that it is a copy of")
            try await expectEqual(clone.read(), "old")

            // The clone is declared the real server by mistake, and that is corrected.
            for node in [clone, real] {
                try await node.sctl("node", "uncordon", real.name, "--reinstate", "--yes")
                try await node.sctl("backups", "run")
            }
            await clone.stop()
            try await clone.start()
            try await clone.refuses("stop", "shop", saying: "the server that it is a copy of")
            try await expectEqual(ClusterRestoreTests().restore(location, on: spare, rehearsal: true), "")
            try await expectEqual(spare.read(), "real")
        }
    }

    @Test func aCloneOfAMemberRunsNothingAndARevertRaisesAnAlert() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let (real, peer, clone) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await real.start()
            try await real.deploy(try await cluster.push("busybox", .busybox()))
            peer.flags = ["--peer", real.address]
            try await peer.start(approvedBy: real)
            _ = try await real.sees([(real, "alive"), (peer, "alive")])
            try await eventually("the stores have synced") {
                // A disk that knows no other machine has nobody to ask whether it is a copy.
                let keys = try await real.storedKeys()
                return keys.contains("capacity/\(peer.name)")
                    && keys.contains { $0.hasPrefix("disk-marks/\(peer.name)/") }
            }
            let snapshot = "\(cluster.directory)/snapshot"
            try await real.copyDisk(to: snapshot)
            try await ChildProcess.check("cp", ["-aT", snapshot, clone.dataDirectory])

            clone.flags = ["--node-name", real.name]
            try await clone.failsToStart(saying: "is a copy of the node \(real.name)")
            await real.stop()
            try await clone.failsToStart(saying: "is a copy of the node \(real.name)")
            try await real.start()
            try await real.write("new")
            try await real.isInDoubt(false)

            try await eventually("the peer has the latest mark") {
                let latest = try await ChildProcess.check("tail", ["-n1", "\(real.dataDirectory)/pki/marks"])
                return try await peer.storedKeys().contains { $0.hasSuffix(latest.prefix(16)) }
            }
            try await real.losePower()
            try await ChildProcess.check("sh", ["-ec", "rm -r $0; cp -aT $1 $0", real.dataDirectory, snapshot])
            try await real.boot()
            try await real.isInDoubt(true)
            try await expectValue(peer.sctl("alerts", "list")) { $0.contains("reverted to a snapshot") }
            try await eventually("it keeps serving") { try await real.exec("shop.db.0", "true").status == 0 }
            try await real.sctl("node", "uncordon", real.name, "--reinstate", "--yes")
            try await real.isInDoubt(false)
        }
    }

    @Test func aSingleServerRestoresItsLostStoreAndKeepsItsVolumes() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let (node, location) = (cluster.nodes[0], "\(cluster.directory)/offsite")
            let image = try await cluster.push("busybox", .busybox())
            try await node.start()
            try await node.sctl("secrets", "set", "shop.key", "--file", node.file("key", "rotated"))
            try await node.deploy(image)
            try await node.deploy(image, as: "blog")
            try await node.setUpBackups(at: location)
            try await node.sctl("backups", "run")
            try await node.write("newer")
            let database = "\(node.dataDirectory)/stellar.db"
            await node.stop()
            try await ChildProcess.check("cp", [database, "\(cluster.directory)/earlier.db"])
            try await node.start()
            try await node.deploy(image, as: "blog", version: 2)
            try await eventually("the volume knows its version") {
                try await ChildProcess.check("cat", ["\(node.dataDirectory)/volumes/blog.data/volume.json"])
                    .contains(#""version":2"#)
            }
            await node.stop()

            for damage in ["cp $1/earlier.db $0", ": > $0", "rm $0"] {
                try await ChildProcess.check(
                    "sh",
                    ["-ec", "rm -f $0-wal $0-shm; \(damage)", database, cluster.directory]
                )
                try await node.failsToStart(saying: "--restore URL")
                try await expectEqual(node.read(), "newer")
            }
            // The installer makes this check before it moves the store away.
            let password = ClusterRestoreTests.password
            try await expectStatus(node.checkBackup(at: location, password: password), 0)
            for (url, password, cause) in [(location, "typo", "password"), (location + "x", password, location + "x")] {
                let result = try await node.checkBackup(at: url, password: password)
                #expect(result.status == 1 && result.output.contains(cause), "\(result)")
            }
            try await ChildProcess.check("sh", ["-ec", "rm $0/stellar.db* $0/last-write", node.dataDirectory])
            try await node.start()
            try await expectValue(ClusterRestoreTests().restore(location, on: node)) {
                $0.hasPrefix("blog: it has its volumes and secrets") && !$0.contains("shop")
            }
            try await expectEqual(node.read(), "newer")
            try await expectEqual(node.sctl("exec", "shop.db", "cat", "/run/secrets/key"), "rotated")
            try await node.deploy(image, as: "blog", version: 2)
            try await node.sctl("backups", "run")

            try await node.sctl("stop", "shop")
            try await ChildProcess.check("truncate", ["-s0", "\(node.dataDirectory)/volumes/shop.data/volume.json"])
            try await node.refuses("start", "shop", saying: "sctl volumes promote shop.data --node \(node.name)")
            try await node.sctl("volumes", "promote", "shop.data", "--node", node.name, "--yes")
            try await eventually("the data is adopted") { try await node.read() == "newer" }
        }
    }
}

extension StellarCluster.Node {
    fileprivate func deploy(_ image: String, as app: String = "shop", version: Int = 1) async throws {
        let text = """
            {"name": "\(app)", "secrets": {"key": {"generate": true}}, "services": [
              {"name": "db", "image": "\(image)", "secrets": ["key"], "volumes": ["data:/data"], "stop_grace_period": "1ms",
               "update": {"min_healthy_time": "0s"}, "process": {"args": ["sleep", "100\(version)"]}}]}
            """
        try await sctl("deploy", "-f", file("\(app).json", text))
    }

    fileprivate func setUpBackups(at location: String) async throws {
        let password = try file("password", ClusterRestoreTests.password)
        try await sctl("backups", "setup", location, "--password-file", password, "--schedule", distantSchedule)
    }

    fileprivate func checkBackup(at url: String, password: String) async throws -> ChildProcess.Result {
        let request = #"{"storage": {"url": "\#(url)", "password": "\#(password)"}}"#
        let settings = try file("check.json", #"{"DataDir": "\#(dataDirectory)"}"#)
        let script = #"echo "$1" | "$0" check-backup --config "$2""#
        return try await ChildProcess.run("sh", ["-c", script, BuiltProduct.path("stellar"), request, settings])
    }

    fileprivate func write(_ row: String) async throws {
        try await sctl("exec", "shop.db", "--", "sh", "-c", "echo -n \(row) > /data/row")
    }

    /// Works without the daemon.
    fileprivate func read() async throws -> String { try await exec("shop.db.0", "cat", "/data/row").output }

    fileprivate func copyDisk(to path: String) async throws {
        await stop()
        try await ChildProcess.check("cp", ["-axT", dataDirectory, path])
        try await start()
    }

    fileprivate func failsToStart(saying text: String) async throws {
        let error = await #expect(throws: TestHost.DaemonEnded.self) { try await start() }
        #expect(tailOfLog(lines: 1).contains(text), "\(String(describing: error))")
    }

    fileprivate func storedKeys() async throws -> [Substring] {
        let query = "SELECT key FROM entries"
        return try await ChildProcess.check("sqlite3", ["\(dataDirectory)/stellar.db", query]).split(separator: "\n")
    }

    fileprivate func isInDoubt(_ expected: Bool) async throws {
        try await eventually("\(name) is \(expected ? "" : "not ")in doubt") {
            let health = try await run("cluster", "health")
            return (health.output + health.errors).contains("reverted to a snapshot") == expected
        }
    }
}
