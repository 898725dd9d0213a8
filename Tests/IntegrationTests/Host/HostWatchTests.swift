import StellarTestKit
import Testing

/// Faults of a host that begin while its daemon runs.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct HostWatchTests {
    @Test func aFirewallThatBlocksContainersReachesEveryReport() async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.create("web", busybox, replicas: 1)

            try await requireStatus(node.inside("sysctl", "-w", "net.ipv4.ip_forward=0"), 0)
            try await eventually("forwarding is back", every: .milliseconds(500)) {
                try await node.inside("sysctl", "-n", "net.ipv4.ip_forward").output == "1\n"
            }
            try await expectStatus(node.ping("10.77.0.254", from: "web.main.0"), 0)

            let rules = "add table inet own; add chain inet own input { type filter hook input priority 10; }; "
            try await requireStatus(
                node.inside("nft", rules + "add rule inet own input iifname stellar0 udp dport 53 drop"),
                0
            )
            let problem = "DNS does not work in containers"
            try await eventually("an alert is raised", within: .seconds(240), every: .seconds(1)) {
                try await node.sctl("alerts", "list").contains(problem)
            }
            try await expectValue(node.run("cluster", "health")) { $0.status != 0 && $0.errors.contains("port 53") }
            try await expectValue(node.sctl("why", "web")) { $0.contains(problem) }
            try await expectValue(node.run("apps", "scale", "web", "2").errors) { $0.contains(problem) }
            // The owner's rules are not touched.
            try await requireStatus(node.inside("nft", "delete table inet own"), 0)
            try await eventually("the problem clears", every: .seconds(1)) {
                try await node.run("cluster", "health").status == 0
            }
        }
    }

    @Test func aPortOfAKernelTunnelIsNotPublished() async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            let tunnel = "ip link add own type vxlan id 9 dstport 4790 && ip link set own up"
            try await requireStatus(node.inside("sh", "-c", tunnel), 0)
            let app = shellApp("web", busybox, "sleep 600", #", "ports": ["4790:80/udp"]"#)
            let result = try await node.run("apps", "create", "-f", node.file("web.json", app))
            #expect(result.status != 0 && result.errors.contains("the kernel"), "\(result)")
        }
    }
}
