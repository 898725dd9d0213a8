import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Replicas that have, or had, `availability: once`, on a node that is cut off by a network partition.
@Suite(.tags(.full, .soak))
struct LeaseFaultTests {
    private static let once = #""availability": "once""#

    @Test(arguments: ClusterSimulation.seeds) func aReplicaThatIsBeingRemovedIsKilled(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", Self.once)
            cluster.hosts[1].faults.delays[.stop] = .seconds(100)
            cluster.command(seconds: 5) { try await $0.delete("shop") { _ in } }
            let before = cluster.counts[1]
            cluster.cutOff(1)
            cluster.run(for: .seconds(25))
            return [before, cluster.counts[1]]
        }
        #expect(found == [1, 0])
    }

    @Test(arguments: ClusterSimulation.seeds, [false, true]) func startingAnEarlierVersionNeedsALease(
        seed: UInt64,
        isCutOff: Bool
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1")
            cluster.hosts[1].faults.delays[.makeNamespace] = .seconds(60)
            for id in cluster.hosts[1].running { cluster.endProcess(id, on: 1, status: 1) }
            cluster.run(for: .seconds(10))
            try cluster.deploy("1", Self.once, seconds: 10)
            if isCutOff { cluster.cutOff(1) }
            return cluster.run(within: .seconds(60), every: .milliseconds(100)) { cluster.counts[1] > 0 }
        }
        #expect(found != isCutOff)
    }

    @Test(arguments: ClusterSimulation.seeds, [["30s", "10m"], ["10m", "30s"]])
    func aChangedLostAfterChangesTheLease(seed: UInt64, times: [String]) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            // A node grants leases only after it has been up for a full lease term.
            cluster.run(for: .seconds(600))
            for time in times { try cluster.deploy("1", Self.once + #", "lost_after": "\#(time)""#) }
            cluster.cutOff(1)
            cluster.run(for: .seconds(90))
            return (cluster.counts[1], cluster.versions.count)
        }
        #expect(found == (times.last == "10m" ? 1 : 0, 3))
    }

    @Test(arguments: ClusterSimulation.seeds) func aReplicaThatWaitsForItsLeaseMovesOnce(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", Self.once, replicas: 1)
            cluster.hosts[cluster.home].faults.broken = [.containers, .container, .stop, .delete]
            cluster.run(for: .seconds(200))
            let moves = cluster.lives[0]?.daemon?.apps.context.cache.current.apps["shop"]?.moves.values.map(\.tried)
            return (cluster.versions, moves)
        }
        #expect(found == (["1"], [[]]))
    }

    /// The new revision's `lost_after` moves the replica long before the lease of its own revision ends. That wait is not a fault
    /// of the new node. Found by seed 904068.
    @Test(arguments: ClusterSimulation.seeds) func aLongLeaseOfTheOldRevisionCausesNoSecondMove(
        seed: UInt64
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", Self.once + #", "lost_after": "90s""#)
            try cluster.deploy("2", #""lost_after": "5s", "update": {"min_healthy_time": "5m"}"#, seconds: 10)
            let lost = cluster.hosts.firstIndex { host in
                host.running.contains { host.containers[$0]?.service.runsOnce == true }
            }
            cluster.powerOff(try #require(lost))
            cluster.run(for: .seconds(150))
            let moves = cluster.lives[cluster.up[0]]?.daemon?.apps.context.cache.current.apps["shop"]?.moves.values.map(
                \.tried
            )
            return (cluster.versions.count, moves)
        }
        #expect(found == (4, [[]]))
    }

    @Test(arguments: ClusterSimulation.seeds) func replicaKeepsRunningAfterOnceIsRemoved(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", Self.once)
            try cluster.deploy("1")
            cluster.cutOff(1)
            return cluster.run(within: .seconds(30), every: .milliseconds(20)) { cluster.counts[1] == 0 }
        }
        #expect(!found)
    }
}
