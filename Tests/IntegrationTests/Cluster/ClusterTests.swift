import FoundationEssentials
import Glibc
import StellarTestKit
import Testing

/// Clusters of real daemons, each in its own network namespace.
@Suite(.tags(.full), .requires(.root, .netns), .timeLimit(.minutes(20)))
struct ClusterTests {
    /// Runs two slow scenarios concurrently. Durations are short except in `make soak`.
    /// `Tests/SimulationTests/MembershipTests` covers stopped processes and partitions of up to half an hour in virtual
    /// time.
    @Test(.tags(.soak)) func partitionHealsAndResumedNodeReportsNoFailures() async throws {
        try await withThrowingTaskGroup { group in
            group.addTask { try await split(for: .seconds(Soak.either(20, long: 300))) }
            group.addTask { try await suspend(for: .seconds(Soak.either(5, long: 60))) }
            try await group.waitForAll()
        }
    }

    private func split(for duration: Duration) async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, second, cut) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await cut.unplug()
            let clock = ContinuousClock()
            let end = clock.now + duration
            try await first.sees([(second, "alive"), (cut, "dead")])
            try await cut.sees([(first, "dead"), (second, "dead")])
            // Commands do not wait for a dead node, and health reports it.
            let health = try await first.run("cluster", "health")
            #expect(health.status == 9, "\(health)")
            #expect(health.errors.contains(cut.name) && health.errors.contains("dead"), "\(health)")
            repeat {
                try await clock.sleep(for: duration / 10)
                // Dead nodes stay listed, however long the partition lasts.
                let seen = try await first.listed()
                #expect(seen.map(\.node.name) == cluster.nodes.map(\.name) && seen.last?.node.status == "dead")
                try await expectEqual(cut.listed().map(\.node.status), ["dead", "dead", "alive"])
            } while clock.now < end
            try await cut.replug()
            try await cluster.seeEachOther()
        }
    }

    /// Simulates a suspended machine with SIGSTOP.
    ///
    /// - Parameter duration: How long the node stays suspended after the others have declared it dead.
    private func suspend(for duration: Duration) async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let sleeper = cluster.nodes[1]
            let before = sleeper.logged().utf8.count
            sleeper.daemon?.signal(SIGSTOP)
            try await cluster.nodes[0].sees([(sleeper, "dead")])
            try await ContinuousClock().sleep(for: duration)
            sleeper.daemon?.signal(SIGCONT)
            try await cluster.seeEachOther()
            let lines = String(decoding: sleeper.logged().utf8.dropFirst(before), as: UTF8.self).split(separator: "\n")
            // The resumed node declares no other node dead, and logs how long it was suspended.
            #expect(!lines.contains { $0.contains(" warning ") && $0.contains("dead") }, "\(lines)")
            #expect(lines.contains { $0.contains(" notice ") && $0.contains(" seconds=") }, "\(lines)")
        }
    }

    @Test func crashedNodeIsDetectedAndRejoinsWithNewAddress() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await third.remembers([first, second])
            third.kill()
            for node in [first, second] {
                let found = try await node.sees([(third, "dead")])
                #expect(found[third.name]?.node.last_seen != nil && found[third.name]?.health == nil)
            }
            let table = try await first.sctl("cluster", "nodes").split(separator: "\n")
            #expect(table[0].hasSuffix("STATUS              LAST SEEN"), "\(table)")
            #expect(
                table.contains { $0.hasPrefix(third.name) && $0.contains("dead") && $0.hasSuffix("ago") },
                "\(table)"
            )
            #expect(first.logs(" warning ", "node is down", "stellar.node=\(third.name)"))

            // No --peer is needed, because the node has stored its peers.
            try await third.move(to: "10.77.0.33")
            third.flags = []
            try await third.start()
            try await cluster.seeEachOther()
            let back = try await first.listed().first { $0.node.name == third.name }
            #expect(back?.node.address == "10.77.0.33:9000" && back?.node.gossip_address == "10.77.0.33:7946")

            await expectEqual(second.stop(), 0)
            try await first.sees([(second, "left"), (third, "alive")])
            try await eventually("health does not report a node that left", every: .milliseconds(200)) {
                let health = try await first.run("cluster", "health")
                // The health check reports that the live nodes have no containerd.
                #expect(health.status == 9 && health.errors.contains("\(first.name): "))
                return health.errors.contains(second.name) ? nil : true
            }
            try await second.start()
            try await cluster.seeEachOther()
        }
    }

    @Test func nodesAreRemovedWithoutSSH() async throws {
        try await StellarCluster.with(4) { cluster in
            try await cluster.form()
            let (first, second, dead, live) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2], cluster.nodes[3])
            let alive = try await first.run("node", "remove", "--gone", live.name)
            #expect(alive.status == 7 && alive.errors.contains("\(live.name) is alive"), "\(alive)")
            try await expectStatus(first.run("node", "remove", "--gone", "nobody"), 4)
            try await expectStatus(first.run("node", "remove", "--gone", "--move-apps", "nobody"), 4)
            try await expectStatus(first.run("node", "remove", "nobody"), 4)

            // sctl would have to switch to another node, with the certificate that the removal revokes.
            let own = try await live.inside(
                BuiltProduct.path("sctl"),
                "--addr",
                live.socket,
                "node",
                "remove",
                live.name
            )
            #expect(own.status == 7 && own.errors.contains("cannot remove itself"), "\(own)")
            try await expectEqual(first.sctl("node", "remove", live.name), "\(live.name) removed\n")
            try await expectValue(first.sctl("access", "list")) { !$0.contains(live.name) }
            // It must not answer clients as if it were the cluster, or rejoin after a reboot.
            try await eventually("the removed daemon stops") { live.logs(" stellar stopped") }
            await live.stop()
            await #expect(throws: (any Error).self) { try await live.start() }
            #expect(live.logs("this node was removed"))

            dead.kill()
            for node in [first, second] { try await node.sees([(dead, "dead")]) }
            let undrained = try await first.run("node", "remove", dead.name)
            #expect(undrained.status == 5 && undrained.errors.contains("--gone"), "\(undrained)")
            try await expectEqual(first.sctl("node", "remove", "--gone", dead.name), "\(dead.name) removed\n")
            for node in [first, second] {
                try await eventually("the removal reaches \(node.name)") {
                    try await node.listed().map(\.node.name) == [first.name, second.name]
                }
            }

            // The last node no longer needs the peer through which it joined.
            try await first.sctl("node", "label", second.name, "site=berlin")
            try await second.sctl("node", "remove", first.name)
            await second.stop()
            try await second.start()
            // These nodes have no containerd, which is reported shortly after the start.
            let health = try await eventually("the last node has checked itself") { () -> String? in
                let errors = try await second.run("cluster", "health").errors
                return errors.contains("containerd is not running") ? errors : nil
            }
            #expect(health.ranges(of: "Error:").count == 1, "\(health)")
            try await expectValue(second.sctl("node", "label", second.name)) { $0.contains("site=berlin\n") }
        }
    }

    @Test func roundTripTimesAreShownAsMatrix() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let names = cluster.nodes.map(\.name)
            let rows = try await eventually("all have pinged all", every: .milliseconds(500)) { () -> [[Substring]]? in
                let lines = try await cluster.nodes[1].run("cluster", "health", "--verbose").output.split(
                    separator: "\n"
                )
                let cells = lines.drop { !$0.hasPrefix("FROM") }.map { $0.split(separator: " ") }
                return cells.count == 4 && cells.dropFirst().allSatisfy { $0.count == 4 } ? cells : nil
            }
            #expect(rows[0] == ["FROM", "\\", "TO"] + names.map { $0[...] })
            for (index, row) in rows.dropFirst().enumerated() {
                #expect(row[0] == names[index] && row[index + 1] == "-", "\(rows)")
                #expect(row.filter { $0.hasSuffix("s") }.count == 2, "\(rows)")
            }
        }
    }

    @Test func duplicateNodeNameIsReported() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await first.start()
            try await second.enroll(at: first)
            // The cluster would not admit a duplicate, but a cloned machine has the same keys.
            try await ChildProcess.check("install", ["-d", "-m", "700", third.dataDirectory])
            try await ChildProcess.check(
                "cp",
                ["-a", "\(second.dataDirectory)/pki", second.keyringPath, third.dataDirectory]
            )
            for node in [second, third] {
                node.flags = ["--node-name", second.name, "--peer", first.address]
                try await node.start()
            }
            let conflict = try await eventually("the conflict is shown", every: .milliseconds(200)) {
                try await first.listed().first { $0.node.conflict != nil }
            }
            #expect(conflict.node.name == second.name)
            let addresses = [conflict.node.gossip_address, conflict.node.conflict]
            #expect(Set(addresses) == ["\(second.address):7946", "\(third.address):7946"])
            for node in cluster.nodes {
                try await eventually("\(node.address) logs it") {
                    node.logs(" error ", "stellar.node=\(second.name)", " other=")
                }
            }
            let health = try await first.run("cluster", "health")
            #expect(health.status == 9 && health.errors.contains("--node-name"), "\(health)")
        }
    }
}
