import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarStore
import Testing

@testable import StellarAgent
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Tests how long a node waits when replicas stop and start. The times are simulated.
struct WaitingTests {
    private static let replica = ContainerID(app: "shop", service: "web", replica: 0)

    /// A container with `privileged` may forward packets, so its sockets say nothing about its clients.
    @Test(
        arguments: [
            ("", 0, 25..<120), ("", 120, 120..<250), ("", 60_000, 250..<400), (#", "privileged": true"#, 0, 250..<400),
        ] as [(String, Int64, Range<Int64>)]
    )
    func aReplicaStopsOnceItsDirectClientsHaveLeft(fields: String, stay: Int64, expected: Range<Int64>) async throws {
        let waited = try await ClusterSimulation.with(1) { cluster in
            try cluster.deploy("1", #""node": "n1""# + fields, replicas: 1)
            let (host, directory) = (cluster.hosts[1], cluster.lives[1]?.daemon?.directory)
            host.clientsLeaveAt = .max
            cluster.command(seconds: 0) { try await $0.restarts.restart("shop") { _ in } }
            _ = cluster.milliseconds { directory?.replica(Self.replica, on: "n1") == nil }
            host.clientsLeaveAt = cluster.time + stay * 1_000_000
            return cluster.milliseconds { host.running.isEmpty }
        }
        #expect(expected.contains(waited))
    }

    @Test func aStatusIsWrittenAtOnceIfNoOtherChangeIsDue() async throws {
        let waited = try await ClusterSimulation.with(1) { cluster in
            try cluster.deploy("1", #""node": "n1""#, replicas: 1)
            let daemon = cluster.lives[1]?.daemon
            cluster.endProcess("\(Self.replica)", on: 1, status: 1)
            _ = cluster.milliseconds { daemon?.directory.replica(Self.replica, on: "n1") == nil }
            return cluster.milliseconds { daemon?.store.status(of: Self.replica, on: "n1")?.pid == 0 }
        }
        #expect(waited < 50)
    }

    @Test func aSlowServiceHoldsUpOnlyItsDependentsInARestart() async throws {
        let app = try AppFile.parse(
            """
            {"name": "shop", "services": [
             {"name": "db", "image": "db", "process": {"args": ["starts-in=10"]}, "health_check": {"command": ["true"]}},
             {"name": "cache", "image": "db"},
             {"name": "worker", "image": "shop", "depends_on": {"cache": "service_started"}},
             {"name": "web", "image": "shop", "depends_on": {"db": "service_healthy"}}]}
            """
        )
        let (first, late) = try await ClusterSimulation.with(1) { cluster in
            cluster.command { try await $0.create(app) { _ in } }
            let start = cluster.time
            cluster.command { try await $0.restarts.restart("shop") { _ in } }
            let starts = cluster.hosts.flatMap { $0.starts }.filter { $0.time > start }
            let limit = start + 10_000_000_000
            let before = starts.filter { $0.time < limit }.map(\.id.service).sorted()
            return (before, starts.filter { $0.time >= limit }.map(\.id.service))
        }
        #expect(first == ["cache", "db", "worker"])
        #expect(late == ["web"])
    }
}

extension ClusterSimulation {
    /// Runs until a condition holds, for at most 30 simulated seconds, and returns how long that took.
    fileprivate func milliseconds(until condition: () -> Bool) -> Int64 {
        let start = time
        _ = run(within: .seconds(30), every: .milliseconds(1), until: condition)
        return (time - start) / 1_000_000
    }
}
