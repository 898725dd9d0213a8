import StellarTestKit
import Testing

@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(15))
)
struct BackupFaultTests {
    /// Runs a backup, and holds restic at the first volume during `fault`, by replacing an uncached index file with a pipe.
    private func backUp(
        from node: StellarCluster.Node,
        to url: String,
        during fault: () async throws -> Void
    ) async throws -> ChildProcess.Result {
        let hold = """
            cd $0; date +%s%N | RESTIC_PASSWORD=$1 restic -r . --no-cache backup -q --stdin
            index=$(ls -t index/* | head -n 1); mv $index held; mkfifo $index
            """
        let release = "cd $0; index=$(find index -type p); exec 3<>$index; mv held $index; cat $index >&3"
        try await ChildProcess.check("sh", ["-ec", hold, url, ClusterRestoreTests.password])
        async let result = node.run("backups", "run")
        try await eventually("restic has a lock", every: .milliseconds(200)) {
            try await ChildProcess.check("sh", ["-c", "ls $0/locks | grep -Ex '.{64}'", url]).isEmpty ? nil : true
        }
        try await fault()
        try await ChildProcess.check("sh", ["-ec", release, url])
        return try await result
    }

    private func deploy(version: Int, of image: String, on node: StellarCluster.Node) async throws {
        let text = """
            {"name": "shop", "services": [
              {"name": "db", "image": "\(image)", "volumes": ["data:/db"], "stop_grace_period": "1ms",
               "update": {"min_healthy_time": "0s"},
               "process": {"args": ["sleep", "1000"], "env": ["VERSION=\(version)"]}}]}
            """
        // The deploy's own backup would wait for the one that the test holds.
        try await node.sctl("deploy", "--no-backup", "-f", node.file("shop.json", text))
    }

    /// An app with one volume on each node.
    private func deployLedger(
        image: String,
        on first: StellarCluster.Node,
        and second: StellarCluster.Node
    ) async throws {
        var services: [String] = []
        for (name, node) in [("kept", first), ("lost", second)] {
            try await first.sctl("volumes", "create", "ledger.\(name)", "--node", node.name)
            services.append(
                """
                {"name": "\(name)", "image": "\(image)", "volumes": ["\(name):/db"], "stop_grace_period": "1ms",
                 "update": {"min_healthy_time": "0s"}, "process": {"args": ["sleep", "1000"]}}
                """
            )
        }
        let text = #"{"name": "ledger", "services": [\#(services.joined(separator: ","))]}"#
        try await first.sctl("deploy", "-f", first.file("ledger.json", text))
        try await first.sctl("exec", "ledger.kept", "--", "sh", "-c", "echo kept > /db/row")
    }

    /// A dead node is removed, starts again, and backs up other data. Both nodes are down afterwards.
    private func backUpAfterRemoval(
        of dead: StellarCluster.Node,
        by node: StellarCluster.Node,
        to url: String
    ) async throws {
        let before = try await ChildProcess.check("ls", ["\(url)/snapshots"])
        try await node.sctl("node", "remove", "--gone", dead.name)
        try await eventually("the removal is recorded") {
            try await ChildProcess.check("sh", ["-c", "ls $0/snapshots | grep -Ex '.{64}'", url]) != before
        }
        try await dead.start()
        try await dead.refuses("stop", "shop", saying: "was removed")
        try await dead.refuses("ls", saying: "was removed")
        try await dead.refuses("why", "shop", saying: "was removed")
        try await dead.refuses("volumes", "list", saying: "was removed")
        try await expectValue(dead.run("cluster", "health")) { ($0.output + $0.errors).contains("was removed") }
        try await expectValue(dead.run("logs", "shop.db")) { !$0.errors.contains("was removed") }
        try await dead.sctl("node", "uncordon", dead.name, "--reinstate", "--yes")
        try await dead.sctl("exec", "shop.db", "--", "sh", "-c", "echo stale > /db/row")
        let partial = try await dead.run("backups", "run", "-o", "json")
        #expect(partial.status == 11 && partial.errors.contains("is partial"), "\(partial)")
        #expect(partial.output.contains(#""status": "partial""#), "\(partial)")
        try await expectValue(node.sctl("backups", "list")) { $0.contains("abandoned") }
        for node in [node, dead] { node.kill() }
    }

    @Test func aKillAMoveADeployAndALostNodeLoseNothing() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let (first, second, new) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let (url, image) = ("\(cluster.directory)/backups", "shop.pushed.stellar/build/db:1")
            let read = "echo $VERSION $(cat /db/row)"
            try await first.start()
            let built = try await cluster.randomImage("shop", bytes: 1000)
            let plain = try await cluster.push("busybox", .busybox())
            try await deploy(version: 1, of: plain, on: first)
            try await first.sctl("exec", "shop.db", "--", "sh", "-c", "echo saved > /db/row")
            let password = try first.file("password", ClusterRestoreTests.password)
            try await first.sctl("backups", "setup", url, "--schedule", distantSchedule, "--password-file", password)

            let killed = try await backUp(from: first, to: url) { first.kill() }
            // Storage that is down when a node starts does not stop changes.
            try await ChildProcess.check("mv", [url, url + "-away"])
            try await first.start()
            try await first.sctl("exec", "shop.db", "--", "true")
            try await ChildProcess.check("mv", [url + "-away", url])
            #expect(killed.status != 0)
            try await expectValue(first.sctl("backups", "list")) { $0.contains("No backups yet") }
            try await first.sctl("backups", "run")
            try await requireEqual(ChildProcess.check("ls", ["\(url)/locks"]), "")

            second.flags = ["--peer", first.address]
            try await second.start(approvedBy: first)
            for node in [first, second] { _ = try await node.sees([(first, "alive"), (second, "alive")]) }
            let moved = try await backUp(from: first, to: url) {
                try await first.sctl("volumes", "move", "shop.data", "--to", second.name)
                try await first.sctl("exec", "shop.db", "--", "sh", "-c", "echo moved > /db/row")
            }
            #expect(moved.status == 0, "\(moved)")
            try await first.sctl("backups", "restore", "shop", "--yes")
            try await expectEqual(first.sctl("exec", "shop.db", "--", "sh", "-c", read), "1 moved\n")

            let deployed = try await backUp(from: first, to: url) {
                try await first.sctl("images", "push", built.layout.directory, "--name", "build/db:1", "--app", "shop")
                try await deploy(version: 2, of: image, on: first)
            }
            #expect(deployed.status == 0, "\(deployed)")

            try await deployLedger(image: plain, on: first, and: second)

            // The last backup lacks the app, so the app comes from the one before.
            second.kill()
            _ = try await first.sees([(first, "alive"), (second, "dead")])
            try await first.refuses("backups", "run", saying: "is partial")
            try await backUpAfterRemoval(of: second, by: first, to: url)
            try await new.start()
            try await expectValue(ClusterRestoreTests().restore(url, on: new)) {
                $0.hasPrefix("the backups lack the data of ledger.lost")
            }
            try await expectEqual(new.sctl("exec", "ledger.kept", "--", "cat", "/db/row"), "kept\n")
            try await expectValue(new.run("exec", "ledger.lost", "--", "true")) { $0.status != 0 }
            try await new.sctl("start", "ledger")
            try await expectEqual(new.sctl("exec", "ledger.lost", "--", "ls", "/db"), "")
            try await new.sctl("backups", "restore", "shop", "--as", "copy")
            for service in ["shop.db", "copy.db"] {
                try await expectEqual(new.sctl("exec", service, "--", "sh", "-c", read), "2 moved\n")
            }
        }
    }
}
