import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// Tests for a node that is absent until the other nodes have purged a delete's tombstone.
@Suite(.tags(.full))
struct LongAbsenceTests {
    /// The state of a returning node whose app was deleted in its absence.
    private struct Outcome: Sendable {
        var isPurged = false
        var violations: [CommandLedger.Violation] = []
    }

    /// - Parameter isCutOff: Whether the node is partitioned with its daemon still running. Otherwise, the daemon is
    ///   down.
    private func outcome(isCutOff: Bool) async throws -> Outcome {
        try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 5, directory: directory)
            for _ in 0..<3 { cluster.add() }
            cluster.run(for: .seconds(3))
            DaemonChecksTests.create(cluster)
            cluster.converge()
            if isCutOff { cluster.gossip.network.groups[2] = 1 } else { cluster.crash(2) }
            cluster.run(for: .seconds(30))
            guard let life = cluster.lives[0], let daemon = life.daemon else { return Outcome() }
            let number = cluster.ledger.begin(CommandLedger.Command(app: "shop", kind: .delete, node: 0, time: 0))
            cluster.task(life) {
                if let version = try? await daemon.apps.delete("shop", { _ in }) {
                    cluster.ledger.end(number, .acknowledged(version))
                }
            }
            cluster.run(for: .seconds(60))
            cluster.passMonths()
            var outcome = Outcome(isPurged: daemon.store.entry(StoreBucket.apps, "shop") == nil)
            cluster.gossip.network.groups = [:]
            cluster.restart(2)
            _ = cluster.run(within: ClusterSimulation.convergenceLimit) { cluster.hosts[2].containers.isEmpty }
            cluster.run(for: .seconds(30))
            outcome.violations = cluster.differences()
            cluster.end()
            return outcome
        }
    }

    @Test(arguments: [true, false]) func purgedDeleteStillRemovesTheApp(isCutOff: Bool) async throws {
        let outcome = try await outcome(isCutOff: isCutOff)
        #expect(outcome.isPurged, "otherwise nothing is shown")
        #expect(outcome.violations.isEmpty)
    }

    // MARK: Regressions found by random seeds

    /// Ends all faults, checks every invariant, and returns the violations with the versions that run.
    private static func settle(_ cluster: ClusterSimulation) -> ([String], [String]) {
        cluster.recover(SimulatedNetwork())
        cluster.converge()
        return (cluster.ledger.violations.map(\.description), cluster.versions)
    }

    /// The store drops the placements that only the absent node has, while the command stays.
    @Test func droppedPlacementsLeaveTheCache() async throws {
        let (moved, found) = try await ClusterSimulation.with(1) { cluster in
            cluster.give(.create(try ClusterSimulation.shop("1")), about: "shop", on: 0)
            cluster.run(for: .seconds(20))
            cluster.cutOff(2)
            cluster.run(for: .seconds(90))
            let moved = cluster.counts[2]
            cluster.crash(2)
            cluster.passMonths()
            return (moved, Self.settle(cluster))
        }
        #expect(moved == 3 && found == ([], ["1", "1", "1"]), "\(moved) \(found)")
    }

    /// The returning node resumes its rollout after the others have purged the app's tombstone.
    @Test func aRolloutOfADeletedAppLeavesNoRecords() async throws {
        let (rollout, found) = try await ClusterSimulation.with(1) { cluster in
            cluster.give(.create(try ClusterSimulation.shop("1")), about: "shop", on: 0)
            cluster.run(for: .seconds(20))
            cluster.give(.create(try ClusterSimulation.shop("2")), about: "shop", on: 2)
            cluster.run(for: .seconds(3))
            let rollout = cluster.shop(on: 2)?.rollout?.update
            cluster.crash(2)
            cluster.give(.delete, about: "shop", on: 0)
            cluster.run(for: .seconds(60))
            cluster.passMonths()
            return (rollout, Self.settle(cluster))
        }
        #expect(rollout != nil && found == ([], []), "\(found)")
    }

    @Test func aCommandFromAPartitionOfMonthsIsQuarantined() async throws {
        let (isQuarantined, found) = try await ClusterSimulation.with(1) { cluster in
            cluster.cutOff(2)
            cluster.run(for: .seconds(20))
            var app = try ClusterSimulation.shop("1")
            cluster.give(.create(app), about: "shop", on: 2)
            // Once the majority has purged a later tombstone, it cannot tell whether `shop` was deleted too.
            app.name = "other"
            for kind in [CommandLedger.Command.Kind.create(app), .delete] {
                cluster.run(for: .seconds(20))
                cluster.give(kind, about: "other", on: 0)
            }
            cluster.run(for: .seconds(60))
            cluster.passMonths()
            let found = Self.settle(cluster)
            let quarantined = cluster.lives.flatMap { $0?.daemon?.store.snapshot().quarantined ?? [] }
            return (quarantined.contains { $0.entry.key == StoreKey(StoreBucket.apps, "shop") }, found)
        }
        #expect(isQuarantined && found.0.isEmpty, "\(found)")
    }

    /// Daemons that have just started grant no leases, so the replica stops for a while.
    @Test func aReplicaBecomesOnceInANewCluster() async throws {
        let apps = try ["", #""availability": "once""#].map { try ClusterSimulation.shop("1", $0, replicas: 1) }
        let found = try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 1, directory: directory)
            defer { cluster.end() }
            for _ in 0..<3 { cluster.add() }
            for app in apps {
                cluster.run(for: .seconds(3))
                cluster.give(.create(app), about: "shop", on: 0)
            }
            return Self.settle(cluster)
        }
        #expect(found == ([], ["1"]), "\(found)")
    }
}
