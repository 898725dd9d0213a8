import StellarTestKit
import Testing

/// Real traffic on hosts with firewalls, network managers, untrusted neighbours and failed peers.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct HostNetworkTests {
    @Test func containersResolveNamesBehindAHostFirewall() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let node = cluster.nodes[0]
            // ufw's defaults.
            try await node.shell(
                """
                iptables -P INPUT DROP; iptables -P FORWARD DROP; iptables -A INPUT -i lo -j ACCEPT
                iptables -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
                """
            )
            try await node.start()
            try await node.create("web", cluster.push("busybox", .busybox()), replicas: 1)
            let address = try await node.address(of: "web.main.0")
            let gateway = try #require(try await node.gateway()).prefix { $0 != "/" }
            for transport in ["+notcp", "+tcp"] {
                let dig = ["dig", "+short", transport, "@\(gateway)", "web.main.0.stellar"]
                try await expectEqual(node.inNetwork(of: "web.main.0", dig).output, "\(address)\n")
            }
            let service = try #require(try await node.lookUp("web.main.stellar").first)
            try await eventually("the service address works") {
                try await node.inNetwork(of: "web.main.0", curl("\(service):8080/passwd")).status == 0
            }

            let settings = try node.file("stellar.json", #"{"StateDir": "\#(node.stateDirectory)"}"#)
            let doctor = [BuiltProduct.path("stellar"), "doctor", "--config", settings]
            let healthy = try await node.inside(doctor).output
            for text in ["DNS works", "9000/tcp", "7946/tcp and udp"] { #expect(healthy.contains(text), "\(healthy)") }
            // iptables rules cannot override a separate nftables table.
            try await node.shell(
                """
                nft add table inet host; nft add chain inet host input '{ type filter hook input priority 0; }'
                nft add rule inet host input iifname stellar0 drop
                """
            )
            let blocked = try await node.inside(doctor).output
            #expect(blocked.contains("problem  DNS does not work in containers"), "\(blocked)")
        }
    }

    /// The periodic repair runs every 30 seconds, so it cannot restore the routes this many times within the limit.
    @Test(arguments: ["routes", "wireguard"])
    func deletedRoutesAreRestoredWithoutWaitingForTheRepair(overlay: String) async throws {
        try await StellarCluster.with(2) { cluster in
            try await cluster.form(["--overlay", overlay])
            try await cluster.haveRoutes()
            let node = cluster.nodes[0]
            let remote = try #require(try await cluster.nodes[1].gateway()).prefix { $0 != "/" }
            let device = overlay == "wireguard" ? "wg-\(node.tunnelBridge)" : "eth0"
            // The kernel does not report the routes that the second command removes.
            let faults = ["ip route flush proto 83", "ip link set \(device) down; ip link set \(device) up"]
            var remaining = faults.flatMap { Array(repeating: $0, count: 4) }
            try await eventually("the routes are restored after each fault", within: .seconds(60)) { () -> Bool? in
                guard try await node.pings(String(remote)) else { return nil }
                guard let fault = remaining.popLast() else { return true }
                try await node.shell(fault)
                return nil
            }
        }
    }

    @Test func reusedAddressIsReachableWithStaleARPEntry() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let node = cluster.nodes[0]
            let image = try await cluster.push("busybox", .busybox())
            try await node.start()
            try await node.create("web", image, replicas: 1)
            let address = try await node.address(of: "web.main.0")
            let mac = try await node.exec("web.main.0", "cat", "/sys/class/net/eth0/address").output.dropLast()
            try await node.sctl("apps", "delete", "web")
            try await node.restartWithoutAddressHistory()
            try await node.create("web", image, replicas: 1)
            try await requireEqual(node.address(of: "web.main.0"), address)
            // Permanent, so that the test does not depend on when the entry expires.
            try await node.shell("ip neighbour replace \(address) lladdr \(mac) dev stellar0 nud permanent")
            try await expectValue(node.inside(curl("\(address):8080/passwd")).output) { $0.hasPrefix("root:") }
        }
    }

    /// Only the first host runs a daemon. The second is its neighbour, and the third is on its private network.
    @Test(arguments: [false, true])
    func onlyClusterTrafficIsForwarded(isRouter: Bool) async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let (node, neighbour, inner) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await node.shell("echo \(isRouter ? 1 : 0) > /proc/sys/net/ipv4/ip_forward")
            try await node.connect(to: inner, interface: "lan0", network: "192.168.9")
            try await inner.shell("ip link delete eth0; ip route add default via 192.168.9.1")
            try await neighbour.shell("ip route add default via \(node.address)")
            node.flags = ["--overlay", "wireguard"]
            try await node.start()
            let image = try await cluster.push("busybox", .busybox())
            let servers = "httpd -p 81 -h /etc; httpd -f -p 80 -h /etc"
            let app = shellApp("web", image, servers, #", "ports": ["8080:80"]"#)
            try await node.sctl("apps", "create", "-f", node.file("web.json", app))
            let address = try await node.address(of: "web.main.0")

            try await eventually("the published port works") {
                try await neighbour.inside(curl("\(node.address):8080/passwd")).status == 0
            }
            try await expectStatus(node.inside(curl("\(address):81/passwd")), 0)
            try await expectValue(neighbour.inside(curl("\(address):81/passwd", seconds: 2))) { $0.status != 0 }
            try await expectEqual(neighbour.pings("192.168.9.2"), isRouter)
            try await expectStatus(node.ping("192.168.9.2", from: "web.main.0"), 0)
            guard !isRouter else { return }

            try await inner.shell("ip address add 169.254.169.254/32 dev lan0")
            try await node.shell("ip route add 169.254.169.254 dev lan0")
            try await expectValue(node.ping("169.254.169.254", from: "web.main.0")) { $0.status != 0 }
            try await node.shell("iptables -I FORWARD -d 169.254.0.0/16 -j ACCEPT")
            try await eventually("a later rule does not lift the block") {
                try await node.ping("169.254.169.254", from: "web.main.0").status != 0
            }
            await node.stop()
            node.flags += ["--metadata-access"]
            try await node.start()
            try await expectStatus(node.ping("169.254.169.254", from: "web.main.0"), 0)
            // The new daemon finds forwarding enabled, but knows that the host is not a router.
            #expect(try await !neighbour.pings("192.168.9.2"))

            // A VPN that starts later works without rules of its own.
            try await node.connect(to: neighbour, interface: "vpn0", network: "192.168.8")
            try await neighbour.shell("ip route add 192.168.9.0/24 via 192.168.8.1")
            #expect(try await neighbour.pings("192.168.9.2"))
            // The host's own rules decide what it routes, even if they are appended later. They do not open containers.
            try await neighbour.shell("ip route delete 192.168.9.0/24")
            try await node.shell("iptables -A FORWARD -s \(neighbour.address) -j ACCEPT")
            try await eventually("the host's rule lets the neighbour through") {
                try await neighbour.pings("192.168.9.2")
            }
            try await expectValue(neighbour.inside(curl("\(address):81/passwd", seconds: 2))) { $0.status != 0 }
            try await onlyLANBridgesAreOpen(on: node, to: inner)

            try await node.shell("ip link delete vm0")
            node.flags += ["--trusted-interface", "br0", "--trusted-interface", "eth0"]
            try await node.start()
            try await eventually("the host's rule lets the neighbour in through a trusted interface") {
                try await neighbour.inside(curl("\(address):81/passwd", seconds: 2)).status == 0
            }
            try await expectStatus(node.ping("192.168.9.2", from: "web.main.0"), 0)
            // No rule of the host accepts this client.
            try await expectValue(inner.inside(curl("\(address):81/passwd", seconds: 2))) { $0.status != 0 }
        }
    }

    /// Moves the node's private network to a bridge, which at first looks like that of a container engine.
    private func onlyLANBridgesAreOpen(on node: StellarCluster.Node, to inner: StellarCluster.Node) async throws {
        await node.stop()
        try await node.shell(
            """
            ip link add br0 up type bridge; ip address flush dev lan0; ip link set lan0 master br0
            ip address add 192.168.9.1/24 dev br0
            """
        )
        try await inner.shell("ip neighbour flush dev lan0")
        try await eventually("the bridge works") { try await node.pings("192.168.9.2") }
        try await expectValue(node.ping("192.168.9.2", from: "web.main.0")) { $0.status != 0 }
        let changes = [
            "ip route add default via 192.168.9.2",
            "ip route delete default; ip tuntap add vm0 mode tap; ip link set vm0 address fe:ff:ff:ff:ff:ff master br0",
        ]
        for change in changes {
            try await node.shell(
                "\(change); nft delete element inet stellar-\(node.bridge) open-bridges '{ br0 }' || true"
            )
            try await node.start()
            try await eventually("the container reaches the LAN") {
                try await node.ping("192.168.9.2", from: "web.main.0").status == 0
            }
            await node.stop()
        }
    }

    @Test(.requires(.caddy, .memberlist))
    func lastReplicasServeWithoutDaemonAndFailWhenHostIsDown() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            let image = try await cluster.push("webapp", WebApp.image())
            try await cluster.form()
            try await cluster.haveRoutes()
            let pinned = #", "placement_preference": {"node_ids": ["\#(second.name)"]}, "endpoints": "#
            let apps = [
                "both": #", "replicas": 2"#,
                "crash": pinned + #"[{"service": "db", "protocol": "tcp", "port": 80}]"#,
                "web": pinned + #"[{"service": "web", "protocol": "http", "host": "web.test", "port": 80}]"#
                    + #", "ports": [{"port": "8080:80", "mode": "mesh"}]"#,
            ]
            for (name, more) in apps.sorted(by: { $0.key < $1.key }) {
                let app = shellApp(name, image, "exec /webapp serve 80", #", "lost_after": "0s""# + more)
                try await first.sctl("apps", "create", "-f", first.file("\(name).json", app))
            }
            let address = try await second.address(of: "web.main.0")
            let client = try #require(try await cluster.places(of: "both", among: [first]).first?.id)
            let page = "HTTP/1.1 false"
            try await eventually("the proxy serves") { try await first.request("http://web.test") == page }
            try await first.resolves("both", count: 2)

            second.kill()
            // The grace period is over when the service with a replica on each node has lost one.
            try await first.resolves("both", count: 1)
            try await expectEqual(first.lookUp("tasks.web.main.stellar"), [address])
            try await expectEqual(first.request("http://web.test"), page)
            try await expectEqual(first.inside(curl("\(first.address):8080")).output, page + "\n")
            try await expectEqual(first.lookUp("tasks.crash.main.stellar").count, 1)
            try await second.ctr("tasks", "kill", "--signal", "SIGKILL", "crash.main.0")
            try await first.resolves("crash", count: 0)

            try await cutOff(second, serving: address, from: first, client: client)
            try await second.replug()
            try await eventually("the replica is reachable again") {
                guard try await first.inNetwork(of: client, curl(address)).status == 0 else { return Bool?.none }
                return try await first.request("http://web.test") == page
            }
        }
    }

    /// Pulls the cable during a request. To other nodes this looks like a power cut: no connection is closed.
    private func cutOff(
        _ lost: StellarCluster.Node,
        serving address: String,
        from node: StellarCluster.Node,
        client: String
    ) async throws {
        // As behind a router, where no failed ARP request reports that the machine is gone.
        try await node.shell("ip neighbour change \(lost.address) dev eth0 nud permanent")
        let headers = ["-H", "Host: web.test", "-H", "X-Padding: " + String(repeating: "x", count: 9000)]
        async let request = node.inside(curl("127.0.0.1/silent", seconds: 45) + headers + ["-w", "%{http_code}"])
        try await eventually("the replica has the request") {
            let sockets = try await node.inside("ss", "-Htni", "dst", address).output
            let sizes = sockets.split(separator: "bytes_acked:").compactMap { Int($0.prefix { $0.isNumber }) }
            return sizes.contains { $0 > 9000 }
        }
        try await lost.unplug()
        let response = try await request
        #expect(response.output.hasSuffix("502") || response.output.hasSuffix("503"), "\(response)")
        // curl exits with 7 if the connection is refused, and with 28 if it times out.
        try await expectStatus(node.inNetwork(of: client, curl(address)), 7)
        try await expectStatus(node.inside(curl(address)), 7)
        try await expectEmpty(node.lookUp("tasks.web.main.stellar"))
    }

    private func curl(_ url: String, seconds: Int = 20) -> [String] {
        ["curl", "-s", "--noproxy", "*", "-m", "\(seconds)", "http://\(url)"]
    }
}

extension StellarCluster.Node {
    /// Runs a script in the host's network namespace. It must succeed.
    fileprivate func shell(_ script: String) async throws {
        let result = try await inside("sh", "-ec", script)
        try #require(result.status == 0, "\(script): \(result)")
    }

    /// Runs one of this machine's programs in a container's network namespace.
    fileprivate func inNetwork(of container: String, _ command: [String]) async throws -> ChildProcess.Result {
        try await ChildProcess.run("nsenter", ["--net=\(stateDirectory)/ns/\(container)/net"] + command)
    }

    fileprivate func pings(_ address: String) async throws -> Bool {
        try await inside("busybox", "ping", "-c", "1", "-W", "2", address).status == 0
    }

    /// Adds a direct link with the addresses `network`.1 on this host and `network`.2 on the other.
    fileprivate func connect(to other: StellarCluster.Node, interface: String, network: String) async throws {
        try await shell("ip link add \(interface) type veth peer name \(interface) netns \(other.namespace)")
        for (host, number) in [(self, 1), (other, 2)] {
            try await host.shell("ip address add \(network).\(number)/24 dev \(interface); ip link set \(interface) up")
        }
    }

    fileprivate func resolves(_ app: String, count: Int) async throws {
        try await eventually("\(app) has \(count) addresses", every: .milliseconds(200)) {
            try await lookUp("tasks.\(app).main.stellar").count == count
        }
    }
}
