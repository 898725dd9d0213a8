import SeededRandom
import StellarTestKit
import Testing

/// Multi-node apps during network failures. The cluster must recover by itself, and all nodes must converge on the
/// latest commands. Partitions are short except in `make soak`; `Tests/SimulationTests` covers hours in virtual time.
@Suite(
    .tags(.full, .soak, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(180))
)
struct AppNetworkFaultTests {
    private enum Fault {
        case split(seconds: Int)
        case oneWay(from: Int, to: Int)
        case flapping
    }

    private var faults: [Fault] {
        let few: [Fault] = [.split(seconds: 10), .oneWay(from: 0, to: 2), .flapping]
        let more: [Fault] = [.split(seconds: 30), .split(seconds: 180), .oneWay(from: 2, to: 0)]
        return Soak.either(few, long: Soak.part(of: few + more))
    }

    /// Injects the faults one after another into a single cluster. Together, their long forms exceed a job's time limit.
    @Test(.tags(.soakInParts)) func clusterRecoversFromPartitionsOneWayLossAndFlapping() async throws {
        var random = SplitMix64(seed: Soak.seed("loose cables"))
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            let before = try await cluster.warm(image)
            for fault in faults {
                switch fault {
                case .split(let seconds):
                    try await split(cluster, image, seconds)
                    try await cluster.isUnchanged(since: before, "split for \(seconds) s")
                case .oneWay(let from, let to):
                    try await oneWay(cluster, image, from: cluster.nodes[from], to: cluster.nodes[to])
                    try await cluster.isUnchanged(since: before, "lost from \(from) to \(to)")
                case .flapping:
                    try await Soak.rounds(1) { round in
                        try await flap(cluster, image, round, using: &random)
                        try await cluster.isUnchanged(since: before, "flapping \(round)")
                    }
                }
            }
        }
    }

    /// Both sides accept commands as soon as the partition starts: for separate apps, for the same app, and deletes.
    private func split(_ cluster: StellarCluster, _ image: String, _ seconds: Int) async throws {
        let when = "split for \(seconds) s"
        let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
        for (app, replicas) in [("both", 3), ("goes", 3), ("gone", 1)] {
            try await first.create(app, image, replicas: replicas)
        }
        try await cluster.isWhole(["both": 3, "goes": 3, "gone": 1], when)
        for name in ["erased", "kept"] { try await first.write(name, "before") }
        try await cluster.agree(on: ["erased": ["before"], "kept": ["before"]], when)
        let end = ContinuousClock.now + .seconds(seconds)
        try await cluster.split([[third]])
        // Deploy on both sides concurrently, before either detects the partition.
        async let ours: Void = first.create("ours", image, replicas: 3)
        async let theirs: Void = third.create("theirs", image, replicas: 2)
        _ = try await (ours, theirs)
        try await second.sctl("apps", "scale", "both", "4")
        // Of two counts for the same service, the later one wins.
        try await third.sctl("apps", "scale", "both", "5")
        try await third.sctl("apps", "delete", "goes")
        // A later scale does not bring back a deleted app.
        try await first.sctl("apps", "delete", "gone")
        try await third.sees([(first, "dead"), (second, "dead")])
        try await expectValue(third.run("apps", "scale", "gone", "2")) {
            $0.status == 0 && $0.errors.contains("can reach only 1 of 3 nodes")
        }
        // One of these succeeds, and the other is refused.
        for command in [["node", "uncordon", third.name], ["volumes", "delete", "gone.data"]] {
            try await expectValue(third.run(command[0], command[1], command[2])) {
                $0.errors.contains("can reach only 1 of 3 nodes")
            }
        }
        try await first.write("one", "of the majority")
        try await third.write("other", "of the other")
        try await second.write("twice", "majority")
        try await third.write("twice", "minority")
        try await third.write("erased", nil)
        try await cluster.agree(on: ["one": ["of the majority"], "other": [nil]], among: [first, second], when)
        if seconds > 60 {
            try await first.sees([(second, "alive"), (third, "dead")])
            for side in [[first, second], [third]] {
                try await cluster.resolves("both", among: side, when)
                try await cluster.connected("both", among: side, when)
            }
            try await cluster.resolves("ours", among: [first, second], when)
            try await cluster.resolves("theirs", among: [third], when)
        }
        try await ContinuousClock().sleep(until: end)
        try await cluster.heal()
        try await cluster.seeEachOther()
        try await cluster.isWhole(["both": 5, "ours": 3, "theirs": 2, "goes": 0, "gone": 0], when)
        let wanted: [String: Set<String?>] = [
            "one": ["of the majority"], "other": ["of the other"], "twice": ["minority"], "erased": [nil],
            "kept": ["before"],
        ]
        try await cluster.agree(on: wanted, when)
        for name in wanted.keys where name != "erased" { try await second.write(name, nil) }
        for app in ["both", "ours", "theirs"] { try await second.sctl("apps", "delete", app) }
    }

    /// Two nodes cannot reach each other, but a third reaches both, so gossip reports all of them as alive.
    private func oneWay(
        _ cluster: StellarCluster,
        _ image: String,
        from: StellarCluster.Node,
        to: StellarCluster.Node
    ) async throws {
        let when = "lost from \(from.name) to \(to.name)"
        try await from.create("both", image, replicas: 3)
        try await cluster.isWhole(["both": 3], when)
        let end = ContinuousClock.now + .seconds(Soak.either(10, long: 180))
        try await cluster.drop(from: from, to: to)
        // An unreachable node gets no replicas, and no command waits for it.
        try await from.create("mine", image, replicas: 3)
        try await to.create("yours", image, replicas: 3)
        try await to.sctl("apps", "scale", "both", "4")
        for node in cluster.nodes { try await node.write("\(node.name)-one-way", "written") }
        try await ContinuousClock().sleep(until: end)
        try await cluster.heal()
        try await cluster.seeEachOther()
        try await cluster.isWhole(["both": 4, "mine": 3, "yours": 3], when)
        var wanted: [String: Set<String?>] = [:]
        for node in cluster.nodes { wanted["\(node.name)-one-way"] = ["written"] }
        try await cluster.agree(on: wanted, when)
        for app in ["both", "mine", "yours"] { try await to.sctl("apps", "delete", app) }
    }

    /// One node's link flaps while clients send commands to all nodes.
    private func flap(
        _ cluster: StellarCluster,
        _ image: String,
        _ round: Int,
        using random: inout SplitMix64
    ) async throws {
        let clients = ["left", "right"].map {
            AppClient(app: $0, image: image, cluster: cluster, seed: random.next())
        }
        let loose = cluster.nodes.randomElement(using: &random) ?? cluster.nodes[0]
        try await withThrowingTaskGroup { group in
            for client in clients { group.addTask { try await client.work() } }
            group.addTask {
                for node in cluster.nodes { try await node.write("\(node.name)-flapping", "\(round)") }
            }
            try await loose.flap(4, upTo: .seconds(2), seed: random.next())
            for client in clients { client.finish() }
            try await group.waitForAll()
        }
        let apps = try await cluster.haveOutcomes(of: clients, round, "\(loose.name) flapped, round \(round)")
        var wanted: [String: Set<String?>] = [:]
        for node in cluster.nodes { wanted["\(node.name)-flapping"] = ["\(round)"] }
        try await cluster.agree(on: wanted, "round \(round)")
        try await cluster.delete(apps, at: loose)
    }

    /// The same containers reach each other again under the same names, without a restart.
    @Test func dnsNamesAndRoutesSurviveLinkLoss() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            try await cluster.nodes[0].create("web", image, replicas: 3)
            try await cluster.isWhole(["web": 3], "before")
            let before = try await state(of: cluster)
            // After 30 seconds, other nodes would take over the replicas.
            for seconds in Soak.either([12], long: [5, 10, 15, 20]) {
                for node in Soak.either([cluster.nodes[2]], long: cluster.nodes) {
                    try await node.unplug()
                    try await ContinuousClock().sleep(for: .seconds(seconds))
                    try await node.replug()
                    try await cluster.seeEachOther()
                    try await cluster.isWhole(["web": 3], "\(node.name) after \(seconds) s")
                    try await expectEqual(state(of: cluster), before)
                }
            }
        }
    }

    /// The processes and the routes of all hosts.
    private func state(of cluster: StellarCluster) async throws -> [String] {
        var state: [String] = []
        for node in cluster.nodes {
            state.append(try await node.ctr("tasks", "ls"))
            state.append(try await node.inside("ip", "route", "show", "proto", "83").output)
        }
        return state
    }
}
