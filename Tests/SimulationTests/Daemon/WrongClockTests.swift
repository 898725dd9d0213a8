import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit
import Synchronization
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// Tests how commands are ordered after a node's clock was wrong.
@Suite(.tags(.full))
struct WrongClockTests {
    private static let days: Int64 = 24 * 3600

    private static func scale(_ cluster: ClusterSimulation, to replicas: Int, on node: Int) {
        guard let life = cluster.lives[node], let daemon = life.daemon else { return }
        let hasReturned = Atomic(false)
        cluster.task(life) {
            _ = try? await daemon.apps.scale("shop", to: replicas) { _ in }
            hasReturned.store(true, ordering: .relaxed)
        }
        // Just after a partition, a command waits for its witnesses. The next one is "later" only if this one has returned.
        _ = cluster.run(within: .seconds(60)) { hasReturned.load(ordering: .relaxed) }
        cluster.run(for: .seconds(2))
    }

    /// The replica counts that the nodes report.
    private static func replicas(_ cluster: ClusterSimulation) -> Set<Int> {
        Set(
            cluster.lives.map { life in
                life?.daemon?.reconciler.cache.current.apps["shop"]?.app.service(named: "web")?.replicas ?? -1
            }
        )
    }

    /// An isolated node with a clock 800 days ahead spreads its timestamps to all nodes. Once the clocks are correct, a
    /// new epoch begins, and the later of two commands across a network partition wins again.
    @Test func laterCommandWinsAfterClockIsCorrected() async throws {
        let (lead, left) = try await ClusterSimulation.inOwnThread { directory -> (Duration, Set<Int>) in
            let cluster = ClusterSimulation(seed: 7, directory: directory)
            for _ in 0..<4 { cluster.add() }
            cluster.run(for: .seconds(3))
            DaemonChecksTests.create(cluster)
            cluster.gossip.network.groups[3] = 1
            cluster.run(for: .seconds(60))
            cluster.clockErrors[3] = 800 * Self.days
            Self.scale(cluster, to: 2, on: 3)
            cluster.clockErrors = [:]
            cluster.gossip.network.groups = [:]
            // Until the nodes have compared their clocks twice.
            cluster.run(for: ClusterSimulation.storeConfiguration.purgeInterval * 4 + .seconds(60))
            let lead = cluster.lives[0]?.daemon?.store.stampLead ?? .seconds(1_000_000)
            cluster.gossip.network.groups = [2: 1, 3: 1]
            for replicas in 3...7 { Self.scale(cluster, to: replicas, on: 0) }
            cluster.run(for: .seconds(6))
            Self.scale(cluster, to: 1, on: 2)
            cluster.run(for: .seconds(30))
            cluster.gossip.network.groups = [:]
            cluster.run(for: .seconds(30))
            let left = Self.replicas(cluster)
            cluster.end()
            return (lead, left)
        }
        #expect(lead < .seconds(5) && left == [1])
    }

    /// All clocks jump together, as after a suspend. No write may be treated as coming from a long-absent node.
    @Test func clusterWideClockJumpQuarantinesNothing() async throws {
        let (quarantined, containers) = try await ClusterSimulation.inOwnThread { directory -> (Int, Int) in
            let cluster = ClusterSimulation(seed: 8, directory: directory)
            for _ in 0..<3 { cluster.add() }
            cluster.run(for: .seconds(3))
            DaemonChecksTests.create(cluster)
            cluster.gossip.network.groups[2] = 1
            Self.scale(cluster, to: 5, on: 2)
            cluster.run(for: .seconds(30))
            for node in 0..<3 { cluster.clockErrors[node] = 400 * Self.days }
            guard let life = cluster.lives[0], let daemon = life.daemon else { return (-1, -1) }
            cluster.task(life) { _ = try? await daemon.apps.delete("shop") { _ in } }
            cluster.run(for: .seconds(120))
            cluster.gossip.network.groups = [:]
            _ = cluster.run(within: ClusterSimulation.convergenceLimit) {
                cluster.hosts.allSatisfy(\.containers.isEmpty)
            }
            let quarantined = cluster.lives.reduce(0) { $0 + ($1?.daemon?.store.snapshot().quarantined.count ?? 1) }
            let containers = cluster.hosts.reduce(0) { $0 + $1.containers.count }
            cluster.end()
            return (quarantined, containers)
        }
        #expect(quarantined == 0 && containers == 0)
    }
}
