import StellarCore
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// A command builds on the last confirmed one, and involves few nodes. The stores never sync in these tests.
@Suite(.timeLimit(.minutes(5))) struct WitnessTests {
    private let names = (1...8).map { "n\($0)" }

    /// Runs `body` with the witnesses of the app `demo`, and the other nodes.
    private func withCluster(_ body: (FakeNodes, [String], [String]) async throws -> Void) async throws {
        try await FakeNodes.with(names) { nodes in
            nodes.state.withLock { $0.settled = Set(names) }
            let witnesses = Witnesses.of("demo", among: await (try nodes["n1"]).peers.nodes()).map(\.id)
            try await body(nodes, witnesses, names.filter { !witnesses.contains($0) })
        }
    }

    private func deploy(on node: String, _ nodes: FakeNodes) async throws {
        var service = Service.sample("web")
        service.node = node
        try await nodes[node].apps.create(.sample("demo", [service])) { _ in }
    }

    private func replicas(seenBy node: String, _ nodes: FakeNodes) async throws -> Int? {
        try await nodes[node].apps.commands.latest("demo")?.app.services[0].replicas
    }

    @Test(arguments: [nil, 0, 1, 2]) func anyNodeSeesTheLastCommandWhileOneWitnessHangs(index: Int?) async throws {
        try await withCluster { nodes, witnesses, others in
            let hanging = index.map { [witnesses[$0]] } ?? []
            nodes.state.withLock { $0.hanging = Set(hanging + [others[1]]) }
            try await deploy(on: others[0], nodes)
            for (number, node) in names.filter({ !hanging.contains($0) }).enumerated() {
                try await expectEqual(replicas(seenBy: node, nodes), number + 1, "on \(node)")
                try await nodes[node].apps.scale("demo", to: number + 2) { _ in }
            }
            #expect(nodes.state.withLock { $0.witnesses } == Set(witnesses))
        }
    }

    @Test func aNodeThatReturnsIsAskedForTheCommandsThatItConfirmedAlone() async throws {
        try await withCluster { nodes, witnesses, others in
            for node in witnesses { nodes.takeDown(node, isSeen: false) }
            try await deploy(on: others[0], nodes)
            nodes.state.withLock { $0.down = [] }
            nodes.bringBack(others[0])
            let seen = try await replicas(seenBy: others[1], nodes)
            #expect(seen == 1)
        }
    }

    @Test func aNodeThatReturnsAndHangsDoesNotBlockCommands() async throws {
        try await withCluster { nodes, _, others in
            try await deploy(on: others[0], nodes)
            nodes.bringBack(others[2])
            nodes.state.withLock { $0.hanging = [others[2]] }
            let seen = try await replicas(seenBy: others[1], nodes)
            #expect(seen == 1)
        }
    }

    @Test func allNodesAreAskedIfMostWitnessesFail() async throws {
        try await withCluster { nodes, witnesses, others in
            for node in witnesses { nodes.takeDown(node, isSeen: false) }
            try await deploy(on: others[0], nodes)
            nodes.state.withLock { _ = $0.down.remove(witnesses[0]) }
            let seen = try await replicas(seenBy: others[1], nodes)
            #expect(seen == 1)
        }
    }

    @Test func onlyNodesWithAReplicaOnTheAppsNetworksRouteToIt() async throws {
        try await FakeNodes.with(names) { nodes in
            let placements = [
                ("db", "n2", "back"), ("api", "n3", "back"), ("blog", "n4", "other"), ("port", "n5", "own"),
            ]
            for (name, node, network) in placements {
                var service = Service.sample("main")
                service.node = node
                service.network = true
                service.networks = [ServiceNetwork(name: network, isExternal: true)]
                if name == "port" { service.ports = [try PublishedPort.parse("8080:80")] }
                try await nodes["n1"].apps.create(.sample(name, [service])) { _ in }
            }
            let cache = try nodes["n1"].reconciler.cache.current
            let views = await (try nodes["n1"]).peers.nodes()
            func routing(_ app: String) throws -> [String] {
                cache.nodesRouting(to: try cache.desired(app), among: views).map(\.id)
            }
            try expectEqual(routing("db"), ["n1", "n2", "n3"])
            try expectEqual(routing("blog"), ["n1", "n4"])
            try expectEqual(routing("port"), names)
        }
    }
}
