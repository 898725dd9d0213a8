import SimulatedGossip
import StellarGossip
import StellarStore
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// Tests with forged nodes, and with nodes that do not respond to API calls.
@Suite(.tags(.full))
struct StrangerTests {
    /// Runs a body with three nodes that have an app.
    private func with<Outcome: Sendable>(
        _ body: @escaping @Sendable (ClusterSimulation) -> Outcome
    ) async throws -> Outcome {
        try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 9, directory: directory)
            for _ in 0..<3 { cluster.add() }
            cluster.run(for: .seconds(3))
            DaemonChecksTests.create(cluster)
            defer { cluster.end() }
            return body(cluster)
        }
    }

    @Test func forgedNodesDoNotDelayReschedulingOrLeaveRecords() async throws {
        let outcome = try await with { cluster in
            let address = cluster.gossip.nodes[1].machine.own.address
            for number in 0..<300 {
                let claim = Alive(
                    node: "invented-\(number)",
                    incarnation: 1,
                    address: address,
                    port: UInt16(9000 + number)
                )
                cluster.gossip.forge(.alive(claim), at: number % 3)
            }
            cluster.reboot(2)
            cluster.run(for: .seconds(6))
            let isNoticed = cluster.views(of: 0).contains { $0.status == .dead }
            let members = cluster.views(of: 0).count
            let isHealed = cluster.run(within: .seconds(40)) { cluster.hosts.flatMap(\.running).count == 3 }
            for index in 0..<3 { cluster.crash(index) }
            for index in 0..<3 { cluster.restart(index) }
            cluster.converge()
            let keys = cluster.lives.flatMap { $0?.daemon?.store.everything.map(\.key.key) ?? [] }
            return (
                isNoticed: isNoticed, isHealed: isHealed, members: members, keys: keys,
                violations: cluster.ledger.violations
            )
        }
        #expect(outcome.isNoticed && outcome.isHealed)
        #expect(outcome.members == 3 && outcome.violations.isEmpty)
        #expect(!outcome.keys.contains { $0.contains("invented") })
    }

    /// Gossip works, and a firewall refuses the API.
    @Test func failingExchangesAreAProblemUntilOneSucceeds() async throws {
        let outcome = try await with { cluster in
            cluster.calls.refusesExchanges = true
            cluster.crash(0)
            cluster.restart(0)
            var problem: String? { cluster.lives[0]?.daemon?.store.exchangeProblem }
            let begins = cluster.run(within: .seconds(120)) { problem != nil }
            cluster.calls.refusesExchanges = false
            return (begins: begins, ends: cluster.run(within: .seconds(60)) { problem == nil })
        }
        #expect(outcome.begins && outcome.ends)
    }
}
