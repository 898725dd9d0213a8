import StellarTestKit
import Testing

/// Tests rescheduling from lost and drained nodes with real daemons, containerd and networks.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(30)))
struct HealingOnNodesTests {
    @Test func replicasMoveOffLostAndDrainedNodesAndBack() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await cluster.form()
            let before = try await cluster.warm(image)
            for node in cluster.nodes { node.flags = [] }
            let servers = shellApp(
                "web",
                image,
                "httpd -f -p 8080 -h /etc",
                #", "replicas": 3, "lost_after": "3s""#
            )
            try await first.sctl("apps", "create", "-f", first.file("web.json", servers))
            let home = try await cluster.runs("web", 3, "created")
            #expect(Set(home.map(\.node.name)).count == 3)

            // A power failure.
            try await third.remembers([first, second])
            try await third.losePower()
            try await eventually("its replica runs elsewhere", within: .seconds(120), every: .milliseconds(300)) {
                try await cluster.places(of: "web", among: [first, second]).count == 3
            }
            for node in [first, second] { try await node.shows("web", "running") }
            try await cluster.resolves("web", among: [first, second], "\(third.name) has no power")
            try await cluster.connected("web", among: [first, second], "\(third.name) has no power")
            let moved = home.filter { $0.node === third }
            for (id, _) in moved {
                let why = try await second.sctl("why", "--verbose", id)
                #expect(why.contains(" from \(third.name) "), "\(why)")
            }

            try await third.boot()
            try await cluster.areAt(home, "\(third.name) is back")
            try await cluster.isWhole(["web": 3], "\(third.name) is back")

            // Planned maintenance.
            try await first.sctl("node", "drain", second.name)
            let events = try await first.sctl("events")
            #expect(events.ranges(of: "changed the scheduling").count == 1, "\(events)")
            #expect(events.contains("changed the scheduling of \(second.name): drain"), "\(events)")
            try await expectEmpty(second.running())
            try await expectEqual(cluster.places(of: "web", among: [first, third]).count, 3)
            try await third.sctl("node", "uncordon", second.name)
            try await first.sctl("node", "rebalance", "web")
            try await eventually("each host has one again", within: .seconds(120), every: .milliseconds(300)) {
                let places = try await cluster.places(of: "web")
                return places.count == 3 && Set(places.map(\.node.name)).count == 3
            }
            try await first.sctl("apps", "delete", "web")
            try await cluster.isUnchanged(since: before)
        }
    }

    @Test func atMostOnceServiceStopsInMinorityPartition() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            _ = try await cluster.warm(image)
            let options = #", "availability": "once", "lost_after": "12s""#
            let letters = shellApp("letters", image, "sleep 1000000", options)
            let first = cluster.nodes[0]
            try await first.sctl("apps", "create", "-f", first.file("letters.json", letters))
            let home = try #require(try await cluster.runs("letters", 1, "created").first?.node)
            let others = cluster.nodes.filter { $0 !== home }

            try await home.unplug()
            try await eventually("it runs on the larger side", within: .seconds(120), every: .milliseconds(100)) {
                // Query the other nodes first. Otherwise a replica that stops here and then starts there could be
                // counted twice.
                let there = try await cluster.places(of: "letters", among: others).count
                let here = try await cluster.places(of: "letters", among: [home]).count
                #expect(there + here <= 1, "it runs twice")
                return there == 1
            }
            let why = try await home.sctl("why", "letters")
            #expect(why.contains("only 1 of 3 nodes are reachable"), "\(why)")

            try await home.replug()
            let places = try await cluster.runs("letters", 1, "the cable is back")
            let next = try #require(places.first?.node)
            #expect(next !== home)

            // Now only its calls to the other nodes fail, so gossip sees nothing wrong.
            try await cluster.seeEachOther()
            try await expectStatus(
                next.inside("iptables", "-I", "OUTPUT", "-p", "tcp", "--dport", "9000", "-j", "DROP"),
                0
            )
            try await eventually("it moves again", within: .seconds(240), every: .milliseconds(500)) {
                try await cluster.places(of: "letters", among: cluster.nodes.filter { $0 !== next }).first
            }
            try await expectEmpty(cluster.places(of: "letters", among: [next]))
            let health = try await home.run("cluster", "health")
            #expect(health.status != 0 && "\(health)".contains("cannot reach the API port"), "\(health)")
        }
    }

    @Test func reconnectedNodeTakesNoReplicasFromHealthyNodes() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (healthy, unplugged) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            let app = shellApp("web", image, "sleep 1000000", #", "replicas": 2, "lost_after": "30s""#)
            try await healthy.sctl("deploy", "-f", healthy.file("web.json", app))
            let home = try await cluster.runs("web", 2, "deployed")

            try await unplugged.unplug()
            try await eventually("the healthy node runs both", within: .seconds(120), every: .milliseconds(300)) {
                try await healthy.running().count == 2
            }
            // The link comes up some time before the nodes find each other.
            try await cluster.split([[healthy], [unplugged]])
            try await unplugged.replug()
            try await Task.sleep(for: .seconds(4))
            try await expectEqual(unplugged.running().count, 1)
            try await cluster.heal()
            try await cluster.areAt(home, "the cable is back")
        }
    }

    /// Both nodes stay alive in gossip. The node with the full disk cannot store its status, and must not receive the
    /// other node's replica.
    @Test(.requires(.caddy)) func replicasMoveOffNodesWithoutContainerdOrDiskSpace() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, broken, full) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await full.onDisk(mebibytes: 192) { disk in
                try await cluster.form()
                try await cluster.haveRoutes()
                let servers = shellApp(
                    "web",
                    image,
                    "httpd -f -p 8080 -h /etc",
                    #", "replicas": 3, "lost_after": "3s""#
                )
                try await first.sctl("apps", "create", "-f", first.file("web.json", servers))
                try await expectEqual(first.running().count, 1)
                let pinned = shellApp("pinned", image, "sleep 1000", #", "replicas": 2, "node": "\#(broken.name)""#)
                try await first.sctl("apps", "create", "-f", first.file("pinned.json", pinned))
                try await deploySite(version: 1, image: image, on: first, visitedAt: full)
                try disk.fill()
                await broken.containerd?.losePower()
                try await deploySite(version: 2, image: image, on: first, visitedAt: full)
                try await expectValue(full.run("cluster", "health")) {
                    ($0.output + $0.errors).contains("cannot write to the store")
                }
                try await first.sctl("apps", "delete", "site")
                try await eventually("the full node forgets the site") {
                    try await full.lookUp("tasks.site.main.stellar").isEmpty
                }
                try await expectUnknown("pinned", at: first)
                try await eventually("one host runs all", within: .seconds(180), every: .seconds(1)) {
                    try await first.running().count == 3
                }
                disk.free()
                try await broken.containerd?.start()
                try await eventually("the state is known again") {
                    try await first.run("why", "pinned").output.contains("2 of 2 replicas running")
                }
                try await first.sctl("apps", "delete", "pinned")
                _ = try await first.run("apps", "delete", "web")
                try await cluster.runs("web", 0)
                for node in cluster.nodes { await node.stop() }
                await full.containerd?.stop()
            }
        }
    }

    /// Each version listens on another port, so the visited node needs both the new app and the new replica.
    private func deploySite(
        version: Int,
        image: String,
        on node: StellarCluster.Node,
        visitedAt visited: StellarCluster.Node
    ) async throws {
        let port = 8080 + version
        let settings =
            #", "node": "\#(node.name)", "endpoints": ["site.test:\#(port)/http"], "#
            + #""ports": [{"port": "81:\#(port)", "mode": "mesh"}]"#
        let app = shellApp("site", image, "echo v\(version) > /index.html; httpd -f -p \(port) -h /", settings)
        try await node.sctl("deploy", "-f", node.file("site.json", app))
        for url in ["http://\(visited.address)/", "http://\(visited.address):81/"] {
            let curl = node.wrapper + ["curl", "-sS", "--noproxy", "*", "-m", "30", "-H", "Host: site.test", url]
            try await expectValue(ChildProcess.check(curl[0], Array(curl.dropFirst()))) { $0.hasPrefix("v\(version)") }
        }
        let running = try await node.running().filter { $0.hasPrefix("site.") }
        let address = try await node.address(of: #require(running.first))
        try await eventually("the name leads to the new replica") {
            try await visited.lookUp("tasks.site.main.stellar") == [address]
        }
    }

    private func expectUnknown(_ app: String, at node: StellarCluster.Node) async throws {
        try await eventually("why says that the state is unknown", within: .seconds(120), every: .milliseconds(500)) {
            try await node.run("why", app).output.contains("the state of its 2 replicas is unknown")
        }
        try await expectValue(node.sctl("ps", app)) { $0.contains("unknown") && !$0.contains("running") }
        try await expectValue(node.sctl("apps", "list")) { $0.contains("unknown, 2 on") }
        try await expectValue(node.run("alerts", "list")) { $0.output.contains("\(app).main may be down") }
    }

    @Test func labelChangeDoesNotRestartReplicas() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            try await cluster.form()
            var tasks: Set<String> = []
            for label in ["old", "new"] {
                let app = shellApp("web", image, "sleep 600", #", "labels": ["\#(label)=1"]"#)
                try await node.sctl("apps", "create", "-f", node.file("web.json", app))
                tasks.insert(try await node.ctr("tasks", "ls"))
            }
            let record = try await node.ctr("containers", "info", "web.main.0")
            #expect(tasks.count == 1 && record.contains("\"new\"") && !record.contains("\"old\""), "\(tasks) \(record)")
        }
    }
}

extension StellarCluster {
    /// Waits until the replicas run on exactly these nodes.
    fileprivate func areAt(_ wanted: [(id: String, node: Node)], _ when: String) async throws {
        let wanted = wanted.map { "\($0.id) on \($0.node.name)" }
        var seen: [String] = []
        do {
            try await eventually("the replicas are back", within: .seconds(240), every: .milliseconds(300)) {
                seen = try await places(of: "web").map { "\($0.id) on \($0.node.name)" }
                return seen == wanted
            }
        } catch {
            Issue.record("\(when): \(seen), expected \(wanted)")
            throw error
        }
    }
}
