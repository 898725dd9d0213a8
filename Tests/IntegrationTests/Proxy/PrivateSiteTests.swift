import StellarTestKit
import Testing

/// The ways around a site's restrictions: other containers, the nameserver, published ports and a node that missed a deploy.
@Suite(
    .tags(.full, .soakNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .dig),
    .timeLimit(.minutes(10))
)
struct PrivateSiteTests {
    private typealias Node = StellarCluster.Node

    private static let password =
        #""basic_auth": {"me": "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"}"#

    /// Answers every query with 192.0.2.9. For a name that starts with `tcp`, it does so only over TCP.
    private static let nameserver = """
        import socket, threading
        def answer(query):
            question = query[12:query.index(0, 12) + 5]
            return query[:2] + bytes.fromhex('81800001000100000000') + question + bytes.fromhex('c00c000100010000003c0004c0000209')
        def streams(listener):
            while True:
                client = listener.accept()[0]
                reply = answer(client.recv(512)[2:])
                client.sendall(len(reply).to_bytes(2, 'big') + reply)
        threading.Thread(target=streams, args=[socket.create_server(('', 53))]).start()
        datagrams = socket.socket(type=socket.SOCK_DGRAM)
        datagrams.bind(('', 53))
        while True:
            query, client = datagrams.recvfrom(512)
            reply = bytearray(answer(query))
            reply[2] |= 2 * (query[13:16] == b'tcp')
            datagrams.sendto(reply, client)
        """

    /// - Parameter endpoints: Each host name with the members of its `config`.
    private func file(
        _ app: String,
        on node: Node,
        image: String,
        _ endpoints: [String: String] = [:],
        _ more: String
    ) throws -> String {
        let list = endpoints.sorted(by: <).map {
            #"{"service": "http", "protocol": "http", "host": "\#($0)", "port": 80, "config": {\#($1)}}"#
        }
        let fields = """
            , "node": "\(node.name)", "update": {"min_healthy_time": "0s"}, "endpoints": [\(list.joined(separator: ","))], \(more)
            """
        return try node.file("\(app).json", shellApp(app, image, "echo > /tmp/index.html; httpd -f -h /tmp", fields))
    }

    private func request(_ host: String, at address: String, _ options: [String] = []) -> [String] {
        [
            "curl", "-sg", "-m", "20", "-o", "/dev/null", "-w", "%{http_code}", "-H", "Host: \(host)",
            "http://\(address)/",
        ]
            + ["--noproxy", "*"] + options
    }

    @Test func nothingLeadsAroundASitesRestrictions() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (near, far) = (cluster.nodes[0], cluster.nodes[1])
            try await requireStatus(near.inside("sh", "-c", "ip address add fd00:77::1/64 dev eth0 nodad"), 0)
            try await requireStatus(far.inside("sh", "-c", "ip address add fd00:77::2/64 dev eth0 nodad"), 0)
            try await cluster.form()
            try await cluster.haveRoutes()

            var hosts = [
                "site.test": "", "*.site.test": "", "packed.test": #""compress": true"#, "www.example.com": "",
                "staff.example.com": #""allow": ["\#(near.address)/32", "\#(far.address)/32"]"#,
                "listed.example.com": #""allow": ["172.16.0.0/12", "fd73::/16"]"#,
            ]
            let closed = #""networks": [{"name": "own", "internal": true}]"#
            try await near.sctl("deploy", "-f", file("site", on: near, image: image, hosts, closed))
            let dns = #""dns": ["\#(try await near.address(of: "site.main.0"))"]"#
            let shared = #""networks": ["own", {"name": "site_own", "external": true}], \#(dns)"#
            try await far.sctl("deploy", "-f", file("friend", on: far, image: image, [:], shared))

            // A port that the host's firewall drops needs consent, and only once.
            try await requireStatus(far.inside("sh", "-c", "iptables -A INPUT -p tcp --dport 8203 -j DROP"), 0)
            let separate = #""networks": ["own"], "ports": ["8203:80", "8204:80"], \#(dns)"#
            let other = try file("other", on: far, image: image, ["other.site.test": ""], separate)
            let refusal = try await near.run("deploy", "--yes", "-f", other)
            #expect(refusal.status != 0 && refusal.errors.contains("--allow unguarded-port"), "\(refusal)")
            #expect(refusal.errors.contains("port 8203") && !refusal.errors.contains("port 8204"), "\(refusal)")
            try await near.sctl("deploy", "--allow", "unguarded-port", "-f", other)
            try await near.sctl("deploy", "-f", other)

            func status(of app: String, _ command: [String]) async throws -> String {
                let namespace = "--net=\(far.stateDirectory)/ns/\(app).main.0/net"
                return try await ChildProcess.run("nsenter", [namespace] + command).output
            }
            for address in [far.address, near.address, "[fd00:77::2]", "[fd00:77::1]"] {
                for (host, friend, stranger) in [
                    ("site.test", "200", "403"), ("a.site.test", "200", "403"), ("packed.test", "200", "403"),
                    ("staff.example.com", "200", "403"), ("listed.example.com", "200", "200"),
                    ("www.example.com", "200", "200"), ("other.site.test", "403", "200"),
                    ("OTHER.site.test", "403", "403"),
                ] {
                    try await expectEqual(
                        status(of: "friend", request(host, at: address)),
                        friend,
                        "\(host) \(address)"
                    )
                    try await expectEqual(
                        status(of: "other", request(host, at: address)),
                        stranger,
                        "\(host) \(address)"
                    )
                }
            }
            let relayed = request("staff.example.com", at: near.address, ["-H", "X-Forwarded-For: 203.0.113.7"])
            try await expectEqual(status(of: "friend", relayed), "403")
            for host in ["site.test", "staff.example.com"] {
                try await expectEqual(far.inside(request(host, at: near.address)).output, "200", "the node, at \(host)")
            }

            let server = try BackgroundProcess(
                "nsenter",
                ["--net=\(near.stateDirectory)/ns/site.main.0/net", "/usr/bin/python3", "-c", Self.nameserver],
                log: "\(near.directory)/dns.log"
            )
            defer { _ = server.kill() }
            let gateway = try #require(try await far.gateway()).prefix { $0 != "/" }
            func dig(_ name: String) -> [String] { ["dig", "+tries=1", "+time=20", "@\(gateway)", name] }
            for name in ["udp.example.org", "tcp.example.org"] {
                try await eventually("a member of the network resolves \(name)") {
                    try await status(of: "friend", dig(name)).contains("192.0.2.9")
                }
            }
            try await expectValue(status(of: "other", dig("udp.example.org"))) { $0.contains("SERVFAIL") }

            // The proxy of a stopped daemon keeps serving.
            await far.stop()
            hosts["www.example.com"] = Self.password
            let protected = try file("site", on: near, image: image, hosts, closed)
            for _ in 1...2 {
                let result = try await near.run("deploy", "-f", protected)
                #expect(result.status == 10 && result.errors.contains("without its new password"), "\(result)")
            }
            try await expectEqual(near.inside(request("www.example.com", at: far.address)).output, "200")
            try await far.start()
            try await cluster.seeEachOther()
            try await near.sctl("deploy", "-f", protected)
            try await expectEqual(near.inside(request("www.example.com", at: far.address)).output, "401")
            try await expectEqual(status(of: "other", request("site.test", at: near.address)), "403")

            // A node that has confirmed the password may be away, even if nobody remembers when it left.
            await far.stop()
            await near.stop()
            try await near.start()
            try await near.sctl("deploy", "-f", protected)
        }
    }
}
