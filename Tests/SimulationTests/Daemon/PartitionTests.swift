import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// An isolated node must not undo an outcome that another node reported to the user.
struct PartitionTests {
    private static let healthCheck =
        #""health_check": {"command": ["check"], "interval": "1s", "start_period": "1h"}, "update": {"progress_deadline": "40s"}"#
    private static let database = ContainerID(app: "shop", service: "db", replica: 0)

    /// Deploys version 2 from node 0, and isolates node 2 as soon as it knows about the rollout.
    ///
    /// - Parameter sick: the nodes on which version 2 fails its health check.
    /// - Returns: what the user was told, what node 2 did by itself, and what runs after the partition heals.
    private func rollOut(
        seed: UInt64,
        sickOn sick: [Int]
    ) async throws -> (succeeded: Bool?, isolated: [String], healed: [String], failedRevisions: Int) {
        try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", Self.healthCheck)
            for node in sick { cluster.hosts[node].faults.sickArgument = "2" }
            // Slow starts make node 2 write its outcome last.
            cluster.hosts[2].faults.delays[.startTask] = .seconds(sick == [2] ? 10 : 80)
            let app = try ClusterSimulation.shop(
                "2",
                Self.healthCheck.replacing("40s", with: sick == [2] ? "40s" : "100s")
            )
            let succeeded = Mutex<Bool?>(nil)
            cluster.command(seconds: 0) { apps in
                let version = try? await apps.create(app) { _ in }
                succeeded.withLock { $0 = version != nil }
            }
            _ = cluster.run(within: .seconds(60), every: .milliseconds(5)) { cluster.shop(on: 2)?.rollout != nil }
            cluster.cutOff(2)
            cluster.run(for: .seconds(900))
            let isolated = cluster.shop(on: 2).flatMap { $0.rollout == nil ? $0.app.services[0].process.args : nil }
            for host in cluster.hosts { host.faults = HostFaults() }
            cluster.reconnect()
            cluster.run(for: .seconds(180))
            let history = cluster.lives[1]?.daemon.map { AppHistory(of: "shop", in: $0.store).revisions } ?? []
            return (
                succeeded.withLock { $0 }, isolated ?? [], cluster.versions,
                history.count { !$0.failure.isEmpty }
            )
        }
    }

    @Test(arguments: ClusterSimulation.seeds) func anIsolatedRollbackDoesNotUndoADeploy(seed: UInt64) async throws {
        try await expectValue(rollOut(seed: seed, sickOn: [2])) { $0 == (true, ["1"], ["2", "2", "2"], 0) }
    }

    @Test(arguments: ClusterSimulation.seeds)
    func anIsolatedSuccessDoesNotUndoAReportedRollback(seed: UInt64) async throws {
        try await expectValue(rollOut(seed: seed, sickOn: [0, 1])) { $0 == (false, ["2"], ["1", "1", "1"], 1) }
    }

    @Test(arguments: ClusterSimulation.seeds)
    func aDeployThatFailsOnAnIsolatedNodeDoesNotUndoAnEarlierOne(seed: UInt64) async throws {
        let second = try ClusterSimulation.shop("2", Self.healthCheck)
        let third = try ClusterSimulation.shop("3", Self.healthCheck)
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", Self.healthCheck)
            cluster.hosts[2].faults.sickArgument = "3"
            cluster.cutOff(2)
            cluster.run(for: .seconds(120))
            cluster.command(seconds: 120) { try await $0.create(second) { _ in } }
            cluster.command(on: 2, seconds: 300) { _ = try? await $0.create(third) { _ in } }
            let sides = [0, 2].map { cluster.shop(on: $0)?.app.services[0].process.args }
            cluster.reconnect()
            cluster.run(for: .seconds(180))
            return (sides, cluster.versions)
        }
        #expect(found == ([["2"], ["1"]], ["2", "2", "2"]))
    }

    @Test(arguments: ClusterSimulation.seeds, ["reschedule", "scale", "deploy"])
    func anIsolatedNodeDoesNotUndoAVolumeMove(seed: UInt64, action: String) async throws {
        func shop(_ version: String) throws -> App {
            let text = """
                {"name": "shop", "services": [
                 {"name": "db", "image": "db", "restart": true, "volumes": ["data:/data"], "process": {"args": ["db\(version)"]}},
                 {"name": "web", "image": "shop", "replicas": 3, "restart": true, "process": {"args": ["\(version)"]}}]}
                """
            return try AppFile.decode(JSONReader.read(Array(text.utf8), maximumSize: .max))
        }
        let (first, second) = (try shop("1"), try shop("2"))
        let found = try await ClusterSimulation.with(seed) { cluster in
            func homes() -> [Int] {
                cluster.hosts.indices.filter { cluster.hosts[$0].running.contains("\(Self.database)") }
            }
            cluster.command { try await $0.create(first) { _ in } }
            let before = homes()
            cluster.cutOff(2)
            cluster.command(seconds: 20) {
                _ = try await $0.volumes.move("shop.db", to: "n1") { _ in }
            }
            let moved = homes()
            cluster.run(for: .seconds(60))
            cluster.command(on: 2, seconds: 90) { apps in
                if action == "scale" { try await apps.scale("shop.web", to: 4) { _ in } }
                if action == "deploy" { try await apps.create(second) { _ in } }
            }
            cluster.reconnect()
            cluster.run(for: .seconds(180))
            return ([before, moved, homes()], cluster.versions)
        }
        let expected = [
            "reschedule": ["1", "1", "1", "db1"], "scale": ["1", "1", "1", "1", "db1"],
            "deploy": ["2", "2", "2", "db2"],
        ]
        #expect(found == ([[0], [1], [1]], expected[action]))
    }
}
