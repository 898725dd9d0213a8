import StellarCore
import StellarPlanning
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Rescheduling tests on simulated daemons, with one fault each.
@Suite(.tags(.full, .soak))
struct HealingFaultTests {
    @Test(arguments: [false, true]) func theReschedulerSleepsUntilANodeChanges(isGlobal: Bool) async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            try cluster.deploy("1", isGlobal ? #""mode": "global""# : "", replicas: isGlobal ? nil : 3)
            func runs() -> Int? { cluster.lives[0]?.daemon?.apps.rescheduler.controller.runs }
            let before = runs()
            cluster.run(for: .seconds(300))
            let after = runs()
            if isGlobal { cluster.add() } else { cluster.powerOff(2) }
            cluster.run(for: .seconds(120))
            return (before: before, after: after, replicas: cluster.versions.count)
        }
        #expect(found.before != nil && found.after == found.before)
        #expect(found.replicas == (isGlobal ? 4 : 3))
    }

    @Test(arguments: ClusterSimulation.seeds, 0..<3) func replicasReturnAfterPartitionOfLongRunningCluster(
        seed: UInt64,
        side: Int
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", seconds: 600)
            cluster.cutOff(side)
            // So its decision is the later one.
            cluster.pause(side, for: .seconds(35))
            cluster.run(for: .seconds(100))
            cluster.reconnect()
            cluster.run(for: .seconds(120))
            return cluster.counts
        }
        #expect(found == [1, 1, 1])
    }

    @Test(arguments: ClusterSimulation.seeds, [1, 2]) func aReplicaLeavesANodeThatCannotStartIt(
        seed: UInt64,
        full: Int
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", replicas: 1)
            cluster.hosts[(cluster.home + full) % 3].faults.broken = [.pull]
            cluster.powerOff(cluster.home)
            cluster.run(for: .seconds(90))
            return cluster.versions
        }
        #expect(found == ["1"])
    }

    @Test(arguments: ClusterSimulation.seeds) func uncordonReturnsReplicaThatCannotStartElsewhere(
        seed: UInt64
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", #""update": {"order": "stop_first"}"#, replicas: 1)
            let home = cluster.home
            for host in cluster.hosts { host.faults.broken = [.pull] }
            return [NodeSchedule.draining, nil].map { schedule in
                cluster.schedule(home, schedule)
                cluster.run(for: .seconds(80))
                return cluster.counts[home]
            }
        }
        #expect(found == [0, 1])
    }

    @Test(arguments: ClusterSimulation.seeds, ["start_first", "stop_first"])
    func uncordonReturnsReplicaThatIsNeverReadyElsewhere(seed: UInt64, order: String) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            let fields = """
                "health_check": {"command": ["check"], "interval": "1s", "start_period": "1h"},
                "update": {"order": "\(order)", "progress_deadline": "60s"}
                """
            try cluster.deploy("1", fields, replicas: 1)
            let home = cluster.home
            cluster.setSick("1")
            cluster.hosts[home].faults.sickArgument = nil
            cluster.schedule(home, .draining)
            cluster.run(for: .seconds(30))
            cluster.schedule(home, nil)
            let ranTwice = cluster.run(within: .seconds(90), every: .milliseconds(20)) {
                order == "stop_first" && cluster.versions.count > 1
            }
            return (ranTwice, cluster.counts[home], cluster.versions, cluster.moves)
        }
        #expect(found == (false, 1, ["1"], 0))
    }

    @Test(arguments: ClusterSimulation.seeds, [0, 1]) func userCommandRacesWithRescheduler(
        seed: UInt64,
        node: Int
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1")
            cluster.powerOff(2)
            // Run until one node has received the rescheduler's decision.
            _ = cluster.run(within: .seconds(60), every: .milliseconds(1)) {
                cluster.lives.contains { $0?.daemon?.apps.context.cache.current.apps["shop"]?.moves.isEmpty == false }
            }
            try cluster.deploy("2", replicas: 4, on: node, seconds: 90)
            return cluster.versions
        }
        #expect(found == ["2", "2", "2", "2"])
    }

    @Test(arguments: ClusterSimulation.seeds) func clockSkewDoesNotAffectReschedulingTime(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            cluster.clockErrors = [0: 3600, 1: -3600]
            try cluster.deploy("1")
            try cluster.deploy("2", on: 1)
            cluster.powerOff(2)
            return (0..<2).map { _ in
                cluster.run(for: .seconds(22))
                return cluster.versions
            }
        }
        #expect(found == [["2", "2"], ["2", "2", "2"]])
    }

    @Test(arguments: ClusterSimulation.seeds) func aNodeReturnsAfterAnHourWithAnOldVersion(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1")
            cluster.crash(2)
            cluster.run(for: .seconds(60))
            try cluster.deploy("2", seconds: 3600)
            let before = cluster.versions
            cluster.restart(2)
            cluster.run(for: .seconds(60))
            return [before, cluster.versions]
        }
        #expect(found == [["1", "2", "2", "2"], ["2", "2", "2"]])
    }
}
