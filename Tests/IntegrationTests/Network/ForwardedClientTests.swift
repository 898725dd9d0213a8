import StellarTestKit
import Testing

/// A client with public and private addresses calls a port on two nodes, of which one has the replica.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ForwardedClientTests {
    /// Answers with the client's address, which it pads to 300 kB over TCP.
    private static let server = """
        import socketserver as s, threading
        def udp(request, client, _): request[1].sendto(client[0].encode(), client)
        def tcp(request, client, _): request.sendall(client[0].encode().ljust(300000))
        threading.Thread(target=s.UDPServer(('', 80), udp).serve_forever).start()
        s.ThreadingTCPServer(('', 80), tcp).serve_forever()
        """

    /// Prints the answers over TCP and UDP.
    private static let client = """
        import socket, sys
        source, host = sys.argv[1:]
        tcp = socket.create_connection((host, 8080), 2, (source, 0))
        answer = tcp.makefile().read(); assert len(answer) == 300000
        udp = socket.socket(tcp.family, socket.SOCK_DGRAM); udp.settimeout(2)
        udp.bind((source, 0)); udp.sendto(b'x', (host, 8080))
        print(answer.strip(), udp.recv(99).decode(), end='')
        """

    /// Leaves a half-open connection from a forged address, which only the first node forgets, because the RST expires there.
    /// Then connects from the same port, and prints the answer.
    private static let impostor = """
        import socket, struct, sys, time
        host, forged = socket.inet_aton(sys.argv[1]), socket.inet_aton('203.0.113.8')
        for flags, sequence, ttl in (2, 1, 64), (4, 2, 1):
            tcp = struct.pack('!HHIIBBH', 4444, 8080, sequence, 0, 80, flags, 9999)
            checksum = -(sum(struct.unpack('!12H', forged + host + tcp)) + 26) % 65535
            packet = struct.pack('!BBHIBBH', 69, 0, 40, 0, ttl, 6, 0) + forged + host + tcp + struct.pack('!HH', checksum, 0)
            socket.socket(type=socket.SOCK_RAW, proto=255).sendto(packet, (sys.argv[1], 0)); time.sleep(0.3)
        s = socket.socket(); s.settimeout(30); s.bind(('203.0.113.9', 4444))
        # TCP_REPAIR, to use the same sequence number.
        for option, value in (19, 1), (20, 2), (21, 1), (19, 0): s.setsockopt(6, option, value)
        s.connect((sys.argv[1], 8080)); print(s.recv(15).decode().strip())
        """

    /// The link between the nodes silently drops large packets, and the client tries to pass for 10.0.0.1.
    private func prepare(_ nodes: [StellarCluster.Node], client: StellarCluster.Node) async throws {
        for (index, node) in nodes.enumerated() {
            let script = """
                ip address add 2001:db8::\(index + 1)/64 dev eth0 nodad
                ip route add 203.0.113.0/24 via \(client.address)
                ip route add fd00::9 dev eth0
                nft 'add table ip narrow; add chain ip narrow in { type filter hook prerouting priority -450; }
                    add rule ip narrow in iifname eth0 meta l4proto { udp, icmp } ip length > 1460 drop'
                iptables -t nat -A POSTROUTING -s 203.0.113.0/24 -j MASQUERADE
                """
            try await expectStatus(node.inside("sh", "-ec", script), 0)
        }
        let script = """
            ip address add 203.0.113.9/32 dev eth0
            for address in 2001:db8::9 fd00::9; do ip address add $address/64 dev eth0 nodad; done
            nft 'add table ip forge; add chain ip forge out { type filter hook output priority 0; }
                add rule ip forge out tcp sport != 4444 tcp flags == syn tcp ackseq set 0x0a000001'
            """
        try await expectStatus(client.inside("sh", "-ec", script), 0)
    }

    @Test(arguments: ["wireguard", "routes"])
    func publicClientsStayPublicAndLargeResponsesArrive(_ overlay: String) async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (front, back, client) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await prepare([front, back], client: client)
            for node in [front, back] {
                node.flags = ["--overlay", overlay] + (node === front ? [] : ["--peer", front.address])
                try await node.start()
            }
            for node in [front, back] {
                try await eventually("\(node.name) has measured the path", within: .seconds(120)) {
                    let routes = try await node.inside("ip", "route", "show", "root", "172.16.0.0/12").output
                    return routes.contains(overlay == "routes" ? "mtu 1460" : "mtu 1392")
                }
                try await node.sees([(front, "alive"), (back, "alive")])
            }
            // The deploy waits for the first port, and the server on the others starts afterwards.
            let ports = #""8081:81", {"port": "8080:80", "mode": "mesh"}, {"port": "8080:80/udp", "mode": "mesh"}"#
            let fields = #", "node": "\#(back.name)", "update": {"min_healthy_time": "0s"}, "ports": [\#(ports)]"#
            try await back.sctl("deploy", "-f", back.file("app.json", shellApp("web", image, "httpd -f -p 81", fields)))
            let server = try BackgroundProcess(
                "nsenter",
                ["--net=\(back.stateDirectory)/ns/web.main.0/net", "/usr/bin/python3", "-c", Self.server],
                log: "\(back.directory)/server.log"
            )
            defer { server.kill() }

            let cases = [
                ("203.0.113.9", back.address, "203.0.113.9 203.0.113.9"),
                ("203.0.113.9", front.address, "203.0.113.9 192.88.99.1"),
                (client.address, front.address, "172."),
                ("2001:db8::9", "2001:db8::1", "192.88.99.1 192.88.99.1"),
                ("2001:db8::9", "2001:db8::2", "192.88.99.1 192.88.99.1"),
                ("fd00::9", "2001:db8::1", "172."),
            ]
            for (source, host, expected) in cases {
                var seen = ""
                try await eventually("\(host) answers \(source)") {
                    seen = try await client.inside("/usr/bin/python3", "-c", Self.client, source, host).output
                    return !seen.isEmpty
                }
                #expect(seen.hasPrefix(expected), "from \(source) to \(host)")
            }
            // Otherwise the impostor would have to wait ten seconds.
            try await expectStatus(front.inside("sysctl", "net.netfilter.nf_conntrack_tcp_timeout_close=0"), 0)
            let stolen = try await client.inside("/usr/bin/python3", "-c", Self.impostor, front.address)
            #expect(stolen.output == "203.0.113.9\n", "\(stolen)")
            // Users save their firewall this way.
            let reload = "nft list table inet stellar-\(front.bridge) > $0; unshare --net nft -f $0"
            try await expectStatus(front.inside("sh", "-ec", reload, "\(front.directory)/saved.nft"), 0)
        }
    }
}
