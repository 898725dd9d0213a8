import StellarTestKit
import Testing

/// Published ports on nodes with a network namespace each; a third host is the client.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct PortTests {
    @Test(arguments: ["wireguard", "routes"])
    func publishedPortsReachReplicas(_ overlay: String) async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second, client) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            for node in [first, second] {
                node.flags = ["--overlay", overlay] + (node === first ? [] : ["--peer", first.address])
                try await node.start()
            }
            try await first.sees([(first, "alive"), (second, "alive")])
            try await eventually("both reach each other's containers") {
                let routes = try await [first.routes(), second.routes()]
                return routes.allSatisfy { table in table.count(where: { !$0.hasPrefix("unreachable") }) == 1 }
            }
            let before = try await [first.steadyLeftovers(), second.steadyLeftovers()]

            // Mesh mode: both nodes serve a single replica, over every route.
            let mesh = try first.file("mesh.json", Self.app("mesh", image, #""8080:80""#))
            try await first.sctl("apps", "create", "-f", mesh)
            let replica =
                try await first.sctl("apps", "inspect", "mesh").contains("Node: \(first.name)") ? first : second
            let other = replica === first ? second : first
            for node in [first, second] {
                try await client.reads("\(node.address):8080", "mesh.page.0")
                try await node.reads("\(node.address):8080", "mesh.page.0")
            }
            for node in [replica, other] { try await node.reads("127.0.0.1:8080", "mesh.page.0") }
            // A container can reach itself through its own host's published port.
            let namespace = "--net=\(replica.stateDirectory)/ns/mesh.page.0/net"
            let own = try await replica.inside("nsenter", namespace, "curl", "-sSm", "5", "\(replica.address):8080")
            #expect(own.output == "mesh.page.0\n", "\(own)")
            // The host's services on 127.0.0.1 are not exposed.
            try await expectEqual(replica.routesLoopback(), "1")
            let local = try await replica.inside("sh", "-c", Self.guardCheck)
            #expect(local.output.contains("-d 127.0.0.0/8 ! -i lo") && local.output.contains("-j DROP"), "\(local)")

            // Keep a request open while the firewall rules change.
            let (log, end) = ("\(client.directory)/slow", "\(client.directory)/end")
            let request = """
                exec 3<>/dev/tcp/\(first.address)/8080; printf 'GET / HTTP/1.0\\r\\n' >&3; echo open
                until [ -e \(end) ]; do sleep 0.1; done; printf '\\r\\n' >&3; cat <&3
                """
            let slow = try BackgroundProcess("nsenter", [client.wrapper[1], "bash", "-c", request], log: log)
            defer { slow.kill() }
            func prints(_ text: String) async throws {
                try await eventually("the slow client prints \(text)") {
                    try await ChildProcess.check("cat", [log]).contains(text)
                }
            }
            try await prints("open")

            // Host mode: the container sees the client's address.
            let host = try first.file(
                "host.json",
                Self.app("host", image, #"{"port": "81:80", "mode": "host"}"#, node: second.name)
            )
            try await first.sctl("apps", "create", "-f", host)
            try await client.reads("\(second.address):81", "host.page.0")
            let seen = try await client.read("\(second.address):81/cgi-bin/who")
            #expect(seen?.contains(client.address) == true, "\(seen ?? "no response")")
            try await expectNil(client.read("\(first.address):81"))
            let table = try await second.sctl("ports")
            #expect(table.contains("8080:80") && table.contains("81:80"), "\(table)")

            // If another process flushes the firewall, the ports are restored promptly.
            _ = try await first.inside("iptables", "-t", "nat", "-F")
            try await eventually("the port is back") {
                try await client.read("\(first.address):8080") == "mesh.page.0"
            }
            _ = try client.file("end", "")
            try await prints("mesh.page.0")
            // Killing and restarting the daemon does not affect the ports.
            replica.kill()
            try await client.reads("\(replica.address):8080", "mesh.page.0")
            try await replica.start()
            try await client.reads("\(replica.address):8080", "mesh.page.0")

            for name in ["mesh", "host"] { try await second.sctl("apps", "delete", name) }
            try await expectNil(client.read("\(first.address):8080"))
            var after = before
            do {
                try await eventually("nothing is left", every: .milliseconds(200)) {
                    after = try await [first.leftovers(), second.leftovers()]
                    return after == before
                }
            } catch {
                Issue.record("\(after) instead of \(before)")
            }
        }
    }

    /// The FORWARD policy is DROP, as on a host that runs Docker.
    @Test func portBindingsAndRangesWorkBehindFirewall() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (node, client) = (cluster.nodes[0], cluster.nodes[1])
            try await expectStatus(node.inside("iptables", "-P", "FORWARD", "DROP"), 0)
            try await node.start()
            let ports = #""eth0:81:80", "\#(node.address)/32:82:80", "127.0.0.1:83:80", "90-91:79-80""#
            try await node.sctl("apps", "create", "-f", node.file("app.json", Self.app("app", image, ports)))
            for port in [81, 82, 91] { try await client.reads("\(node.address):\(port)", "app.page.0") }
            try await node.reads("127.0.0.1:83", "app.page.0")
            for port in [83, 90] { try await expectNil(client.read("\(node.address):\(port)")) }
            for port in [81, 82] { try await expectNil(node.read("127.0.0.1:\(port)")) }
        }
    }

    @Test func portsOpenAndConflictWhereTheirServicesMayRun() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            let server = try BackgroundProcess(
                second.wrapper[0],
                Array(second.wrapper.dropFirst()) + ["busybox", "httpd", "-f", "-p", "8080", "-h", second.directory],
                log: "\(second.directory)/httpd.log"
            )
            defer { server.kill() }
            second.flags = ["--public-addr", second.address, "--peer", first.address]
            for node in [first, second] { try await node.start() }
            try await cluster.seeEachOther()
            try await cluster.settle()
            try await cluster.haveRoutes()
            func refusal(_ name: String, _ port: String) async throws -> String {
                let file = try first.file("\(name).json", Self.app(name, image, port))
                let refused = try await first.run("apps", "create", "-f", file)
                #expect(refused.status != 0)
                return refused.errors
            }
            let program = try await refusal("a", #""8080:80""#)
            #expect(program.contains("busybox (process") && program.contains(second.name), "\(program)")
            let daemon = try await refusal("a", #""9000:80""#)
            #expect(
                daemon.contains("Stellar's API; publish another port") && daemon.contains("0.0.0.0:7950"),
                "\(daemon)"
            )
            try await first.sctl("apps", "create", "-f", try first.file("b.json", Self.app("b", image, #""81:80""#)))
            let app = try await refusal("a", #""81:80""#)
            #expect(app.contains("b.page"), "\(app)")
            try await expectEqual(first.sctl("apps", "list").contains("a "), false)
            try await checkScope(home: first, server: second, image: image)
        }
    }

    /// - Parameter server: A public node, on which a process has port 8080 and an app has port 81.
    private func checkScope(home: StellarCluster.Node, server: StellarCluster.Node, image: String) async throws {
        try await eventually("the server is known to be public") { try await home.sctl("ports").contains(server.name) }
        try await home.sctl("node", "label", home.name, "site=home")
        func file(_ ports: String) throws -> String {
            let rule = #""placement_preference": {"labels": {"site": "home"}}"#
            return try home.file("lan.json", Self.app("lan", image, ports).replacing(#""node": """#, with: rule))
        }
        let ports = #""8080:80", "82:80", {"port": "83:80", "mode": "mesh"}"#
        let plan = try await home.sctl("deploy", "--dry-run", "-f", file(ports))
        let created = try await home.run("apps", "create", "-f", file(ports))
        #expect(created.status == 0, "\(created)")
        #expect(created.errors.contains("warning: Port 83 of lan.page becomes public"), "\(created)")
        for text in [plan, created.errors] {
            #expect(text.contains("Port 83 of lan.page becomes public on \(server.name)."), "\(text)")
            #expect(!text.contains("Port 82"), "\(text)")
        }
        for typo in ["lam", "lan.pgae"] { try await home.refuses("port", typo, saying: "not found") }
        try await server.reads("\(home.address):82", "lan.page.0")
        try await home.reads("\(server.address):83", "lan.page.0")
        try await expectNil(home.read("\(server.address):82"))
        let token = try await home.run("cluster", "token").errors
        #expect(token.contains("Port 83 of lan.page") && !token.contains("Port 82"), "\(token)")

        let refused = try await home.run("node", "label", server.name, "site=home")
        #expect(refused.status != 0 && refused.errors.contains("--yes"), "\(refused)")
        let added = try await home.run("node", "label", "--yes", server.name, "site=home").errors
        #expect(added.contains("Port 82 of lan.page becomes public on \(server.name)."), "\(added)")
        try await home.reads("\(server.address):82", "lan.page.0")
        let removed = try await home.run("node", "label", server.name, "site-").errors
        #expect(removed.contains("Port 82 of lan.page closes on \(server.name)"), "\(removed)")
        try await eventually("the port closes") { try await home.read("\(server.address):82") == nil }
    }

    /// Connection tracking would otherwise keep a continuously sending client on the old container.
    @Test func udpFlowSwitchesToNewReplica() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (node, client) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            // The client keeps its source port, so the kernel sees a single flow.
            let question = """
                import socket
                s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
                s.bind(("", 4000)); s.settimeout(1)
                s.sendto(b"x", ("\(node.address)", 5353)); print(s.recv(100).decode(), end="")
                """
            for name in ["one", "two"] {
                let file = try node.file(
                    "\(name).json",
                    """
                    {"name": "\(name)", "services": [{"name": "dns", "image": "\(image)", "stop_grace_period": "100ms",
                        "process": {"args": ["sleep", "1000"]}, "ports": ["5353:53/udp"]}]}
                    """
                )
                try await node.sctl("apps", "create", "-f", file)
                // Busybox has no UDP server, so run one from this machine in the container's network namespace.
                let server = """
                    import socket
                    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
                    s.bind(("0.0.0.0", 53))
                    while True: s.sendto(b"\(name)", s.recvfrom(100)[1])
                    """
                let network = "--net=\(node.stateDirectory)/ns/\(name).dns.0/net"
                let process = try BackgroundProcess(
                    "nsenter",
                    [network, "/usr/bin/python3", "-c", server],
                    log: "\(node.directory)/\(name).log"
                )
                defer { process.kill() }
                try await eventually("\(name) responds to the same client port") {
                    try await client.inside("/usr/bin/python3", "-c", question).output == name
                }
                try await node.sctl("apps", "delete", name)
                // Occupy the freed address, so that the next replica gets a different one.
                let next = try node.file("next.json", Self.app("next-\(name)", image, ""))
                try await node.sctl("apps", "create", "-f", next)
            }
        }
    }

    @Test func portWorksOnEveryNodeAsSoonAsDeployExits() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            try await cluster.haveRoutes()
            for round in 0..<6 {
                let front = cluster.nodes[round % 3]
                let port = 8080 + round
                let published = #"{"port": "\#(port):80", "mode": "mesh"}"#
                let app = Self.app("app\(round)", image, published, node: cluster.nodes[round / 2].name)
                try await front.sctl("deploy", "-f", front.file("app.json", app))
                for node in cluster.nodes {
                    try await expectEqual(node.read("\(node.address):\(port)"), "app\(round).page.0", "\(node.name)")
                }
            }
        }
    }

    private static let guardCheck = "iptables-save -t mangle | grep 'STELLAR-[^ ]*-lo'"

    /// An app that serves the replica's name, and the client's address at `/cgi-bin/who`.
    private static func app(_ name: String, _ image: String, _ port: String, node: String = "") -> String {
        let who = #"printf '%s\\n' '#!/bin/sh' 'echo Content-Type: text/plain' echo 'echo $REMOTE_ADDR' > who"#
        let commands = [
            "mkdir -p /tmp/www/cgi-bin", "echo $HOSTNAME > /tmp/www/index.html", "cd /tmp/www/cgi-bin", who,
            "chmod +x who",
            "exec httpd -f -p 80 -h /tmp/www",
        ]
        return """
            {"name": "\(name)", "services": [{
                "name": "page", "image": "\(image)", "stop_grace_period": "200ms", "ports": [\(port)], "node": "\(node)",
                "process": {"args": ["sh", "-c", "\(commands.joined(separator: " && "))"]}
            }]}
            """
    }
}

extension StellarCluster.Node {
    /// Fetches `ADDRESS:PORT[/PATH]` from this host. Returns nil if there is no response.
    fileprivate func read(_ place: String) async throws -> String? {
        let response = try await inside("curl", "-s", "-m", "5", "http://\(place)")
        return response.status == 0 ? String(response.output.filter { !$0.isNewline }) : nil
    }

    fileprivate func routesLoopback() async throws -> String {
        let file = "/proc/sys/net/ipv4/conf/\(bridge)/route_localnet"
        return try await inside("cat", file).output.filter { !$0.isNewline }
    }

    fileprivate func reads(_ place: String, _ text: String) async throws {
        try await eventually("\(name) reads \(text) at \(place)") { try await self.read(place) == text }
    }
}
