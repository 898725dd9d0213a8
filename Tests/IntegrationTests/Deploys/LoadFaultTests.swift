import StellarTestKit
import Testing

/// Load may make a node slower, but must not make a command fail.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(20)))
struct LoadFaultTests {
    private static let replicas = 200

    @Test func manyReplicasStartAndSurviveAPowerCut() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            try await cluster.form()
            let node = cluster.nodes[0]
            let image = try await cluster.push("busybox", .busybox())
            let app = shellApp("many", image, "exec sleep 100000", #", "replicas": \#(Self.replicas)"#)
            func running() async throws -> Int {
                try await node.ctr("tasks", "list").split(separator: "\n").count { $0.contains("RUNNING") }
            }

            try await node.sctl("deploy", "-f", node.file("many.json", app))
            try await expectEqual(running(), Self.replicas)

            try await node.losePower()
            try await node.boot()
            try await eventually("all replicas run again", within: .seconds(600)) {
                try await running() == Self.replicas
            }
            let events = try await node.sctl("events", "many")
            #expect(!events.contains("failed"), "\(events)")

            try await node.sctl("rm", "many")
            try await expectEqual(running(), 0)
        }
    }
}
