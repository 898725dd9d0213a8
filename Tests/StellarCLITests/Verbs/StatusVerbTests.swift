import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite("The state of all nodes", .timeLimit(.minutes(10)))
struct StatusVerbTests {
    private static let nodes: [ClusterNodeStatus] = [
        .with {
            ($0.node.id, $0.node.status) = ("a", "alive")
            $0.node.lastSeen.seconds = 1000
            ($0.store.entries, $0.store.synced) = (12, true)
        },
        .with {
            ($0.node.id, $0.node.status) = ("b", "alive")
            $0.node.lastSeen.seconds = 1000
            ($0.store.entries, $0.store.clockProblem) = (10, "this node's clock is 2 minutes behind that of a")
            $0.store.syncError = "cannot sync the store"
            $0.store.quarantined = [
                .with {
                    ($0.bucket, $0.key, $0.origin) = ("records", "x.example", "c")
                    ($0.written.seconds, $0.reason) = (900, "its node was away for too long")
                }
            ]
            $0.behind = [
                .with {
                    $0.origin = "a"
                    ($0.received.seconds, $0.newest.seconds) = (990, 994)
                },
                .with {
                    $0.origin = "c"
                    $0.newest.seconds = 994
                },
            ]
        },
        .with {
            ($0.node.id, $0.node.status, $0.node.reason) = ("c", "dead", "it does not respond to pings")
            $0.node.lastSeen.seconds = 700
        },
    ]

    @Test("status: nodes in sync, behind and unresponsive, and quarantined writes")
    func status() async throws {
        let lines = ClusterStatus.table(Self.nodes, now: 1000).split(separator: "\n").map { line in
            line.split(separator: " ").joined(separator: " ")
        }
        #expect(
            lines == [
                "NAME STATUS STATE ENTRIES QUARANTINED LAST SEEN", "a alive converged 12 0 now",
                "b alive behind a (4s), c (all writes) 10 1 now", "c dead unknown 5 minutes ago",
            ]
        )
        #expect(
            ClusterStatus.notes(Self.nodes) == [
                "b: this node's clock is 2 minutes behind that of a", "b: cannot sync the store",
                "b has quarantined x.example in records from c: its node was away for too long",
                "no results from c (dead): it does not respond to pings",
            ]
        )
        try await ScriptedDaemon.with { daemon in
            [
                daemon.accepts(StellarMethods.Cluster.health, ClusterHealthRequest.self),
                daemon.accepts(StellarMethods.Cluster.peers, ClusterPeersRequest.self),
                daemon.accepts(StellarMethods.Cluster.roundTrips, ClusterRoundTripsRequest.self),
                daemon.unary(StellarMethods.Cluster.status) { (_: ClusterStatusRequest) -> ClusterStatusResponse in
                    .with { $0.nodes = Self.nodes.reversed() }
                },
            ]
        } _: { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "cluster", "health", "--verbose", "-o", "json"), .ok)
            #expect(transcript.out.contains(#""quarantined": ["#) && transcript.out.contains(#""origin": "c""#))
            #expect(transcript.error.contains("no results from c (dead): it does not respond to pings\n"))
        }
    }

    @Test("status: invalid data from a daemon does not crash sctl")
    func nonsense() {
        let node = ClusterNodeStatus.with {
            $0.store.entries = .max
            $0.behind = [
                .with { ($0.received.seconds, $0.newest.seconds) = (.min, .max) },
                .with { ($0.received.seconds, $0.newest.seconds) = (.max, .min) },
            ]
        }
        #expect(!ClusterStatus.table([node], now: .max).isEmpty)
        #expect(node.jsonText().contains("behind"))
    }
}
