import StellarAPI
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite("sctl top")
struct TopTests {
    private func usage(_ replica: String, time: UInt64, cpu: UInt64, limit: UInt64 = 0) -> ReplicaUsage {
        .with {
            ($0.replica, $0.node, $0.time, $0.cpu) = (replica, "n", time, cpu)
            ($0.memory, $0.memoryLimit, $0.processes) = (61_000_000, limit, 9)
            $0.restarts = 3
        }
    }

    @Test func jsonOutputNamesMissingNodes() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Replicas.usage) { (_: ReplicaUsageRequest) in
                    ReplicaUsageResponse.with { $0.missing = [ClusterMissingNode("n2", reason: "it is down")] }
                }
            ]
        } _: { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "top", "-o", "json"), .partial)
            #expect(
                transcript.error.contains(#""missing_nodes":[{"name":"n2""#)
                    && transcript.out.contains(#""name": "n2""#)
            )
        }
    }

    @Test("Replicas are sorted by CPU usage, and new ones show 0%")
    func busiestFirst() {
        let before = [usage("a.b.0", time: 0, cpu: 0), usage("a.b.1", time: 0, cpu: 900)]
        let now = [
            usage("a.b.0", time: 1000, cpu: 250), usage("a.b.1", time: 1000, cpu: 1900, limit: 512_000_000),
            usage("a.b.2", time: 1000, cpu: 5000),
        ]
        let rows = Top.table(now, since: before).split(separator: "\n").dropFirst().map { line in
            line.split(separator: " ").map(String.init)
        }
        #expect(rows.map { $0[0] } == ["a.b.1", "a.b.0", "a.b.2"])
        #expect(rows.map { $0[2] } == ["100%", "25%", "0%"])
        #expect(rows.allSatisfy { $0.contains("3") })
        #expect(rows[0][3...7].joined(separator: " ") == "61 MB / 512 MB")
    }

    @Test("A restarted container counts from 0 again")
    func restarted() {
        let text = Top.table([usage("a.b.0", time: 1000, cpu: 10)], since: [usage("a.b.0", time: 0, cpu: 900)])
        #expect(text.contains(" 0% "))
    }
}
