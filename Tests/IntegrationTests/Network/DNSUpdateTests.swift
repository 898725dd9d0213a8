import FoundationEssentials
import StellarTestKit
import Testing

/// Runs `Examples/dns` against Knot.
@Suite(
    .tags(.full),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .knot),
    .timeLimit(.minutes(20))
)
struct DNSUpdateTests {
    @Test func recordsFollowTheLossOfTheJobsOwnNode() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let knot = try Knot.start(in: cluster)
            defer { knot.kill() }
            let programs = try await StandInImages.programs(["/usr/bin/knsupdate"])
            let image = try await cluster.push("knsupdate", .busybox(further: [programs]))
            let first = cluster.nodes[0]
            for node in cluster.nodes {
                node.flags = ["--public-addr", node.address] + (node === first ? [] : ["--peer", first.address])
                try await node.start()
            }
            try await cluster.seeEachOther()

            let variables = ["DNS_SERVER=\(Knot.address)", "DNS_ZONE=example.test", "DNS_NAME=www.example.test"]
            let example = try ComposeDirectory(example: "dns", in: cluster, variables: variables)
            try example.replace("build: .", with: "image: \(image)")
            try await first.sctl(
                "secrets",
                "set",
                "dns.tsig_key",
                "--file",
                first.file("key", "hmac-sha256:stellar:\(Knot.key)")
            )
            try await example.deploy(on: first)
            try await expectValue(first.run("jobs", "run", "dns.update").errors) { $0.contains("no proxy serves") }

            let site = """
                name: site
                services:
                  web:
                    image: \(image)
                    command: sh -c "echo hello > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"
                    x-ports: ["www.example.test:8080/http"]
                """
            try await first.sctl("deploy", "-f", first.file("compose.yaml", site))
            try await expectRecords(of: cluster.nodes)

            let owner = try await first.sctl("jobs", "list", "dns").contains(first.name) ? 0 : 1
            try await cluster.nodes[owner].unplug()
            try await expectRecords(of: [cluster.nodes[1 - owner]])
        }
    }

    private func expectRecords(of nodes: [StellarCluster.Node]) async throws {
        let expected = nodes.map(\.address)
        try await eventually("the name points to \(expected)", every: .milliseconds(500)) {
            let answer = try await nodes[0].inside("kdig", "@\(Knot.address)", "+short", "www.example.test", "A")
            return answer.output.split(separator: "\n").map(String.init).sorted() == expected
        }
    }
}
