import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// Rollout tests on simulated daemons, with one fault each.
@Suite(.tags(.full, .soak))
struct RolloutFaultTests {
    private static func checked(_ update: String = "") -> String {
        #""health_check": {"command": ["check"], "interval": "1s", "start_period": "1h"}, "update": {"progress_deadline": "20s"\#(update)}"#
    }

    @Test(arguments: ClusterSimulation.seeds, ["start_first", "stop_first"])
    func aVersionThatNeverGetsHealthyIsRolledBack(seed: UInt64, order: String) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            cluster.setSick("2")
            for version in ["1", "2"] {
                try cluster.deploy(version, Self.checked(#", "order": "\#(order)""#), replicas: 1)
            }
            return (cluster.versions, cluster.rollout)
        }
        #expect(found == (["1"], nil))
    }

    @Test(arguments: ClusterSimulation.seeds) func aVersionThatGetsHealthyAndThenFailsIsRolledBack(
        seed: UInt64
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", Self.checked())
            for host in cluster.hosts { host.faults.delays[.startTask] = .seconds(5) }
            try cluster.deploy("2", Self.checked(), seconds: 0)
            let hasPassed = cluster.run(within: .seconds(30), every: .milliseconds(100)) {
                cluster.versions.count { $0 == "1" } == 2
            }
            cluster.setSick("2")
            cluster.run(for: .seconds(60))
            return (hasPassed, cluster.versions, cluster.rollout)
        }
        #expect(found == (true, ["1", "1", "1"], nil))
    }

    @Test(arguments: ClusterSimulation.seeds) func laterDeployWinsAfterPartition(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1")
            cluster.cutOff(2)
            try cluster.deploy("2", seconds: 20)
            try cluster.deploy("3", on: 2, seconds: 60)
            let apart = Set(cluster.versions)
            cluster.reconnect()
            cluster.run(for: .seconds(120))
            return (apart, cluster.versions, cluster.rollout)
        }
        #expect(found == (["2", "3"], ["3", "3", "3"], nil))
    }

    @Test(arguments: ClusterSimulation.seeds) func fullDiskOnFirstNewReplicaKeepsOldReplicasRunning(
        seed: UInt64
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1")
            for host in cluster.hosts { host.faults.broken = [.prepareFiles] }
            try cluster.deploy("2")
            return (cluster.versions, cluster.rollout)
        }
        #expect(found == (["1", "1", "1"], nil))
    }

    @Test(arguments: ClusterSimulation.seeds) func aDriverThatCannotWriteIsReplaced(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", #""node": "n1""#)
            try cluster.deploy("2", #""node": "n1""#, seconds: 2)
            var announcement = NodeAnnouncement(address: cluster.node(0).address)
            announcement.isUnfit = true
            cluster.gossip.update(0, metadata: try announcement.metadata().bytes)
            // The node keeps gossiping.
            cluster.lives[0]?.executor.pause()
            cluster.run(for: .seconds(60))
            return cluster.versions
        }
        #expect(found == ["2", "2", "2"])
    }

    @Test(arguments: ClusterSimulation.seeds) func troubledNodeUpdatesReplicasOneAtATime(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", #""node": "n1""#)
            cluster.hosts[1].faults.broken = [.containers]
            cluster.run(for: .seconds(40))
            try cluster.deploy("2", #""node": "n1""#, seconds: 0)
            let wasShort = cluster.run(within: .seconds(40), every: .milliseconds(20)) { cluster.counts[1] < 2 }
            return (wasShort, cluster.versions)
        }
        #expect(found == (false, ["2", "2", "2"]))
    }

    @Test(arguments: ClusterSimulation.seeds) func aNodeWithoutContainerdRollsNothingBack(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", #""mode": "global""#, replicas: nil)
            cluster.hosts[1].faults.broken = [.containers, .container, .create, .stop]
            cluster.run(for: .seconds(40))
            try cluster.deploy("2", #""mode": "global""#, replicas: nil, seconds: 60)
            let without = (cluster.versions, cluster.rollout)
            cluster.hosts[1].faults.broken = []
            cluster.run(for: .seconds(90))
            return (without, cluster.versions)
        }
        #expect(found.0 == (["1", "2", "2"], nil))
        #expect(found.1 == ["2", "2", "2"])
    }

    @Test(arguments: ClusterSimulation.seeds, [1, 4, 7, 10]) func theNextDriverStartsNoReplicaTwice(
        seed: UInt64,
        moment: Int
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", #""node": "n1""#)
            let before = cluster.hosts[1].lastPID
            try cluster.deploy("2", #""node": "n1""#, seconds: 0)
            _ = cluster.run(within: .seconds(30), every: .milliseconds(20)) { cluster.versions.contains("2") }
            cluster.run(for: .seconds(moment))
            cluster.powerOff(0)
            cluster.run(for: .seconds(90))
            return (cluster.versions, cluster.hosts[1].lastPID - before)
        }
        #expect(found == (["2", "2", "2"], 3))
    }

    @Test(arguments: ClusterSimulation.seeds) func rolloutProceedsIfNoOldReplicaIsReachable(
        seed: UInt64
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            cluster.setSick("2")
            try cluster.deploy("1", Self.checked(), replicas: 1)
            cluster.powerOff(cluster.home)
            cluster.run(for: .seconds(15))
            try cluster.deploy("2", Self.checked(), replicas: 1, on: cluster.up[0], seconds: 90)
            return (cluster.versions, cluster.rollout)
        }
        #expect(found == (["1"], nil))
    }

    @Test(arguments: ClusterSimulation.seeds) func aRollbackSkipsAVersionThatNeverWorked(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            cluster.setSick("2")
            for version in ["1", "2", "3"] {
                try cluster.deploy(version, Self.checked(#", "on_failure": "pause""#), replicas: 1)
            }
            cluster.command { try await $0.rollback("shop", to: "") { _ in } }
            return cluster.versions
        }
        #expect(found == ["1"])
    }
}
