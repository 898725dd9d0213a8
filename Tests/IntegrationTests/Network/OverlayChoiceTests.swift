import FoundationEssentials
import StellarTestKit
import Testing

/// Tests which overlay a cluster and its nodes get if their configuration names none.
@Suite(.tags(.full), .requires(.root, .netns, .busybox), .timeLimit(.minutes(10)))
struct OverlayChoiceTests {
    private static let withoutWireGuard = [
        "unshare", "--mount", "sh", "-c", "mount --bind /dev/null /usr/bin/wg && exec \"$@\"", "-",
    ]

    private func overlay(of node: StellarCluster.Node) async throws -> String {
        try await node.inside("ip", "link", "show", "wg-\(node.bridge)").status == 0 ? "wireguard" : "routes"
    }

    private func warns(_ node: StellarCluster.Node) async throws -> Bool {
        try await node.run("cluster", "health").errors.contains("not encrypted")
    }

    private func refusesToStart(_ node: StellarCluster.Node, saying text: String) async throws {
        let error = await #expect(throws: TestHost.DaemonEnded.self) { try await node.start() }
        #expect(error?.status == 78 && node.tailOfLog(lines: 1).contains(text), "\(node.tailOfLog())")
        #expect(!FileManager.default.fileExists(atPath: "\(node.dataDirectory)/pki"))
    }

    @Test func aNewClusterUsesWireGuardAndNodesFollowOrAreRefused() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, other) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            for node in cluster.nodes { node.useDefaultOverlay() }
            second.flags = ["--peer", first.address]
            for node in [first, second] { try await node.start() }
            for node in [first, second] { try await expectEqual(overlay(of: node), "wireguard") }
            try await second.exchangesPackets(with: first)
            try await expectEqual(warns(second), false)

            other.flags = second.flags + ["--overlay", "routes"]
            try await refusesToStart(other, saying: "the cluster uses WireGuard")
            other.useSandbox(Self.withoutWireGuard)
            other.flags = second.flags
            try await refusesToStart(other, saying: "install wireguard-tools")
            other.flags = ["--overlay", "wireguard"]
            try await refusesToStart(other, saying: "this host cannot use WireGuard")

            // A member that loses WireGuard does not fall back to sending in the clear.
            await second.stop()
            second.useSandbox(Self.withoutWireGuard)
            await #expect(throws: TestHost.DaemonEnded.self) { try await second.start() }
            #expect(second.tailOfLog(lines: 1).contains("wireguard-tools"), "\(second.tailOfLog())")
        }
    }

    @Test func aFirstHostWithoutWireGuardGetsRoutesAndAWarning() async throws {
        try await StellarCluster.with(2) { cluster in
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            for node in cluster.nodes { node.useDefaultOverlay() }
            first.useSandbox(Self.withoutWireGuard)
            try await first.start()
            try await expectEqual(warns(first), false)

            // Installing WireGuard does not change the network.
            await first.stop()
            first.useSandbox([])
            second.flags = ["--peer", first.address]
            for node in cluster.nodes { try await node.start() }
            try await cluster.seeEachOther()
            for node in cluster.nodes {
                try await expectEqual(overlay(of: node), "routes")
                try await expectEqual(warns(node), true)
            }
        }
    }

    @Test(.requires(.containerd, .cni, .registry)) func aClusterWithRoutesIsRestoredWithWireGuard() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let (old, new, added) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let location = "\(cluster.directory)/offsite"
            let password = try old.file("password", ClusterRestoreTests.password)
            try await old.start()
            try await old.create("web", cluster.push("busybox", .busybox()), replicas: 1)
            try await old.sctl("backups", "setup", location, "--password-file", password, "--schedule", distantSchedule)
            try await old.sctl("backups", "run")
            await old.stop()

            for node in [new, added] { node.useDefaultOverlay() }
            try await new.start()
            try await expectEqual(ClusterRestoreTests().restore(location, on: new), "")
            try await new.sctl("exec", "web.main", "--", "true")
            try await expectValue(new.sctl("cluster", "admission")) { $0.contains("closed") }
            added.flags = ["--peer", new.address]
            try await added.start(approvedBy: new)
            for node in [new, added] { try await expectEqual(overlay(of: node), "wireguard") }
            try await added.exchangesPackets(with: new)
        }
    }

    @Test func routesThatWereChosenCauseNoWarning() async throws {
        try await StellarCluster.with(2) { cluster in
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            second.useDefaultOverlay()
            try await cluster.form()
            try await expectEqual(overlay(of: second), "routes")
            for node in [first, second] { try await expectEqual(warns(node), false) }
        }
    }
}
