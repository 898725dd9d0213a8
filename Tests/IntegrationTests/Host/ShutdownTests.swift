import FoundationEssentials
import Glibc
import StellarTestKit
import Testing

@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ShutdownTests {
    /// Each service records its stop after a delay. `front` is slower, so it comes first only if `back` waits for it.
    private static func project(image: String, records: String) -> String {
        func service(_ name: String, signal: String, delay: Int, _ more: String = "") -> String {
            """
              \(name):
                image: \(image)
                command: [sh, -c, "trap 'sleep \(delay); echo \(name) >> /r/stops; exit' \(signal); echo \(name) >> /r/starts; sleep 600 & wait"]
                stop_signal: SIG\(signal)
                stop_grace_period: 2m
                volumes: ["\(records):/r"]
                \(more)

            """
        }
        return "name: shop\nservices:\n" + service("front", signal: "USR1", delay: 3, "depends_on: [back]")
            + service("back", signal: "USR2", delay: 0)
    }

    /// The node has nothing but the single binary of a release.
    @Test func containersStopInOrderWithTheirOwnSignalsAndStartAgain() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            try await BuiltProduct.installDaemon(in: node.directory)
            node.usePrograms(in: node.directory)
            try await cluster.form()
            try FileManager.default.createDirectory(atPath: "\(node.directory)/shop", withIntermediateDirectories: true)
            let project = Self.project(image: try await cluster.push("busybox", .busybox()), records: node.directory)
            try await node.sctl("deploy", "--allow", "privileges", "-f", node.file("shop/compose.yaml", project))
            try await node.sctl("cluster", "health")
            func lines(of name: String) -> [Substring] {
                ((try? String(contentsOfFile: "\(node.directory)/\(name)", encoding: .utf8)) ?? "").split(
                    separator: "\n"
                )
            }
            try await eventually("both have set their traps") { lines(of: "starts").count == 2 }

            let daemon = try #require(node.daemon)
            kill(daemon.pid, SIGUSR1)
            try await expectEqual(eventually("the daemon exits") { daemon.status }, 0)
            #expect(lines(of: "stops") == ["front", "back"])
            #expect(!node.logs("CancellationError"))
            try await expectValue(node.ctr("tasks", "ls")) { !$0.contains("RUNNING") }
            expectEqual(lines(of: "starts").count, 2)

            try await node.losePower()
            try await node.boot()
            try await eventually("both start again") { lines(of: "starts").count == 4 }
        }
    }
}
