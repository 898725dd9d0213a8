import SimulatedGossip
import StellarCore
import StellarPlanning
import Synchronization
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Draining and port checks, which both involve the other nodes.
struct TrafficTests {
    private static let replica = ContainerID(app: "shop", service: "web", replica: 0)

    /// Deletes an app whose replica runs on node 1, while node 2's proxy has a request in flight. The drain timeout is
    /// one minute.
    @Test(arguments: ClusterSimulation.seeds, [(request: 30, stop: 30), (request: 600, stop: 60)])
    func aReplicaRunsUntilRequestsFinishOrTimeOut(seed: UInt64, seconds: (request: Int, stop: Int)) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            let endpoint = #"{"service": "http", "protocol": "http", "host": "shop.test", "port": 80}"#
            try cluster.deploy("1", #""node": "n1", "drain_timeout": "60s", "endpoints": [\#(endpoint)]"#, replicas: 1)
            // Simulated directories do not follow the replicas of other nodes.
            let directory = cluster.lives[2]?.daemon?.directory
            directory?.set(Self.replica, on: "n1", cluster.lives[1]?.daemon?.directory.replica(Self.replica, on: "n1"))
            let servedBefore = directory?.serving()["shop.web"]?.count ?? 0
            cluster.hosts[2].requestDuration = .seconds(seconds.request)
            cluster.command(seconds: seconds.stop - 5) { try await $0.delete("shop") { _ in } }
            let servedWhileDraining = directory?.serving()["shop.web"]?.count ?? 0
            let draining = cluster.counts
            cluster.run(for: .seconds(10))
            return (served: [servedBefore, servedWhileDraining], running: [draining, cluster.counts])
        }
        #expect(found.served == [1, 0])
        #expect(found.running == [[0, 1, 0], [0, 0, 0]])
    }

    @Test(arguments: ClusterSimulation.seeds) func anUnresponsiveNodeDoesNotHoldUpADrain(seed: UInt64) async throws {
        let running = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", #""node": "n1", "drain_timeout": "60s""#, replicas: 1)
            let before = cluster.counts
            cluster.pause(2, for: .seconds(120))
            cluster.command(seconds: 15) { try await $0.delete("shop") { _ in } }
            return [before, cluster.counts]
        }
        #expect(running == [[0, 1, 0], [0, 0, 0]])
    }

    @Test(arguments: ClusterSimulation.seeds, [0, 2])
    func aDeployFailsWhileAnotherProcessHoldsItsPort(seed: UInt64, node: Int) async throws {
        let app = try ClusterSimulation.shop("1", #""ports": ["8080:80"]"#)
        let found = try await ClusterSimulation.with(seed) { cluster in
            let message = Mutex("")
            cluster.hosts[node].listeners = [8080: "nginx"]
            cluster.command { apps in
                do {
                    try await apps.create(app) { _ in }
                } catch {
                    message.withLock { $0 = StellarError(of: error).message }
                }
            }
            let refused = cluster.versions
            cluster.hosts[node].listeners = [8081: "nginx"]
            cluster.command { try await $0.create(app) { _ in } }
            return (message: message.withLock { $0 }, versions: [refused, cluster.versions])
        }
        #expect(found.message.contains("on node n\(node) is in use by nginx"))
        #expect(found.versions == [[], ["1", "1", "1"]])
    }
}
