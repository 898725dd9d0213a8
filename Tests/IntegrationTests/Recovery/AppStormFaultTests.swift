import SeededRandom
import StellarAPI
import StellarTestKit
import Testing

/// A Jepsen-style test that combines three clients, kills, link faults and clock steps. A model tracks the permitted
/// results, including commands whose outcome is unknown.
@Suite(
    .tags(.full, .soak, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(180))
)
struct AppStormFaultTests {
    private enum Fault: CaseIterable {
        case kill, split, oneWay, flap, clock
    }

    @Test func combinedFaultsConvergeToValidState() async throws {
        var random = SplitMix64(seed: Soak.seed("storm"))
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            for node in cluster.nodes { try await node.shiftClock(by: .zero) }
            try await cluster.form()
            for node in cluster.nodes { node.flags = [] }
            let before = try await cluster.warm(image)
            try await Soak.rounds(1) { round in
                let clients = ["red", "green", "blue"].map {
                    AppClient(app: $0, image: image, cluster: cluster, seed: random.next())
                }
                try await withThrowingTaskGroup { group in
                    for client in clients { group.addTask { try await client.work() } }
                    for _ in 0..<4 {
                        let fault = Fault.allCases.randomElement(using: &random) ?? .kill
                        try await strike(fault, cluster, clients, using: &random)
                    }
                    for client in clients { client.finish() }
                    try await group.waitForAll()
                }
                let apps = try await cluster.haveOutcomes(of: clients, round, "round \(round)")
                try await cluster.delete(apps, at: cluster.nodes[0])
                try await cluster.isUnchanged(since: before, "round \(round)")
            }
        }
    }

    private func strike(
        _ fault: Fault,
        _ cluster: StellarCluster,
        _ clients: [AppClient],
        using random: inout SplitMix64
    ) async throws {
        let nodes = cluster.nodes.shuffled(using: &random)
        let victim = nodes[0]
        try await Task.sleep(for: .milliseconds(Int.random(in: 0..<2000, using: &random)))
        guard fault != .kill else {
            victim.kill()
            try await Task.sleep(for: .milliseconds(Int.random(in: 0..<2000, using: &random)))
            return try await victim.start()
        }
        for client in clients { client.setConcurrent(true) }
        switch fault {
        case .kill: break
        case .split: try await cluster.split([[victim], Array(nodes.dropFirst())])
        case .oneWay: try await cluster.drop(from: victim, to: nodes[1])
        case .flap: try await victim.flap(3, upTo: .seconds(2), seed: random.next())
        case .clock:
            let errors = [-86_400, -2, 2, 86_400, 800 * 86_400]
            try await victim.shiftClock(by: .seconds(errors.randomElement(using: &random) ?? 2))
        }
        try await Task.sleep(for: .seconds(Int.random(in: 1...10, using: &random)))
        try await victim.shiftClock(by: .zero)
        try await cluster.heal()
        try await cluster.seeEachOther()
        try await converge(cluster)
        for client in clients { client.setConcurrent(false) }
    }

    /// Waits until every node has all writes that were made before the network healed.
    private func converge(_ cluster: StellarCluster) async throws {
        for node in cluster.nodes {
            try await eventually("the others have the writes of \(node.name)", within: .seconds(120)) {
                let reached = try await APIClient.connected(to: StellarEndpoint(node.socket)) {
                    try await $0.cluster.converge()
                }
                return reached.count == cluster.nodes.count - 1
            }
        }
    }
}
