import FoundationEssentials
import StellarTestKit
import Testing

/// Runs `Examples/dns` against Knot.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .knot), .timeLimit(.minutes(20)))
struct DNSUpdateTests {
    /// The hub's address.
    private static let server = "10.77.0.254"
    private static let key = "c3RlbGxhci10ZXN0LWtleS1zdGVsbGFyLXRlc3Qta2V5"

    @Test func recordsFollowTheLossOfTheJobsOwnNode() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let knot = try startKnot(in: cluster)
            defer { knot.kill() }
            let programs = try await StandInImages.programs(["/usr/bin/knsupdate"])
            let image = try await cluster.push("knsupdate", .busybox(further: [programs]))
            let first = cluster.nodes[0]
            for node in cluster.nodes {
                node.flags = ["--public-addr", node.address] + (node === first ? [] : ["--peer", first.address])
                try await node.start()
            }
            try await cluster.seeEachOther()

            let variables = ["DNS_SERVER=\(Self.server)", "DNS_ZONE=example.test", "DNS_NAME=www.example.test"]
            let example = try ComposeDirectory(example: "dns", in: cluster, variables: variables)
            try example.replace("build: .", with: "image: \(image)")
            try await first.sctl(
                "secrets",
                "set",
                "dns.tsig_key",
                "--file",
                first.file("key", "hmac-sha256:stellar:\(Self.key)")
            )
            try await example.deploy(on: first)
            #expect(try await first.run("jobs", "run", "dns.update").errors.contains("no proxy serves"))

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
        try await eventually("the name points to \(expected)", every: .milliseconds(500)) { () -> Bool? in
            let answer = try await nodes[0].inside("kdig", "@\(Self.server)", "+short", "www.example.test", "A")
            return answer.output.split(separator: "\n").map(String.init).sorted() == expected ? true : nil
        }
    }

    private func startKnot(in cluster: StellarCluster) throws -> BackgroundProcess {
        let directory = cluster.directory
        let configuration = """
            server:
              listen: \(Self.server)@53
              rundir: \(directory)
            database:
              storage: \(directory)
            key:
              - id: stellar
                algorithm: hmac-sha256
                secret: \(Self.key)
            acl:
              - id: update
                key: stellar
                action: update
            zone:
              - domain: example.test
                file: \(directory)/zone
                acl: update

            """
        let zone = "@ 60 SOA ns.test. admin.test. 1 60 60 60 60\n@ 60 NS ns.test.\n"
        try TemporaryDirectory.write(configuration.utf8, to: "\(directory)/knot.conf")
        try TemporaryDirectory.write(zone.utf8, to: "\(directory)/zone")
        return try BackgroundProcess(
            "nsenter",
            ["--net=/run/netns/\(cluster.hub)", "/usr/sbin/knotd", "-c", "\(directory)/knot.conf"],
            log: "\(directory)/knot.log"
        )
    }
}
