import StellarTestKit
import Testing

/// Tests node keys and certificates with real daemons.
@Suite(.tags(.full), .requires(.root, .netns), .timeLimit(.minutes(10)))
struct NodeKeyTests {
    private static let year = Duration.seconds(365 * 86_400)

    /// Waits until every node can call the API of every other node.
    private func call(_ nodes: [StellarCluster.Node]) async throws {
        for node in nodes {
            try await eventually("\(node.name) calls all nodes") {
                // A node has a store state only if it responded.
                let table = try await node.run("cluster", "health", "--verbose").output
                return table.matches(of: #/ (converged|behind) /#).count == nodes.count
            }
        }
    }

    @Test func nodesRenewCertificatesAfterYearOffline() async throws {
        try await StellarCluster.with(2) { cluster in
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            for node in cluster.nodes { try await node.shiftClock(by: .zero) }
            try await cluster.form()
            for (days, status) in [(29, 0), (31, 1)] {
                let check = ["x509", "-in", "\(second.dataDirectory)/pki/node.pem", "-checkend", "\(days * 86_400)"]
                try await expectEqual(ChildProcess.run("openssl", check).status, Int32(status))
            }
            await second.stop()
            for node in cluster.nodes { try await node.shiftClock(by: Self.year) }
            try await eventually("the other node goes on") {
                first.logs("rotated the gossip key") && first.logs("node's expired certificate")
            }
            // The node missed the new gossip key, so it cannot learn the date from its peers.
            try await second.shiftClock(by: .zero)
            try await second.start()
            try await eventually("it names the cause") { second.logs("check this node's date") }
            await second.stop()
            try await second.shiftClock(by: Self.year)
            try await second.start()
            #expect(second.logs("node's expired certificate"))
            try await call(cluster.nodes)
        }
    }

    @Test func nodesConnectDespiteYearsOfClockSkew() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.nodes[1].shiftClock(by: Self.year * 3)
            try await cluster.nodes[2].shiftClock(by: Self.year * -3)
            try await cluster.form()
            try await call(cluster.nodes)
            // A slow clock does not keep an expired login valid.
            let (first, laptop) = (cluster.nodes[0], cluster.nodes[1])
            let login = try await first.sctl("access", "grant", "eve", "--role", "view", "--ttl", "1s")
            let sctl = try first.sctlCommand(login: login)
            try await eventually("the login expires") {
                try await laptop.inside(sctl + ["apps", "list"]).status == 8
            }
        }
    }

    @Test func nodeBehindNATIsAdmitted() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, router, host) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await host.move(to: "192.168.7.2")
            let rules = """
                ip address add 192.168.7.1/24 dev eth0
                echo 1 > /proc/sys/net/ipv4/ip_forward
                iptables -t nat -A POSTROUTING -s \(host.address) -j SNAT --to \(router.address)
                iptables -t nat -A PREROUTING -d \(router.address) -j DNAT --to \(host.address)
                """
            try await requireStatus(router.inside("sh", "-ec", rules), 0)
            _ = try await host.inside("ip", "route", "add", "default", "via", "192.168.7.1")
            first.flags = ["--overlay", "wireguard"]
            try await first.start()
            let token = try await first.sctl("cluster", "token")
            host.flags = first.flags + ["--peer", first.address, "--advertise-addr", router.address, "--join", token]
            try await host.start()
            #expect(first.logs("admitted a node", router.address))
            try await call([first, host])
            try await eventually("the tunnel leads through the NAT") {
                let shown = try await host.inside("ip", "-4", "-brief", "address", "show", host.tunnelBridge).output
                let gateway = String(shown.split(whereSeparator: \.isWhitespace).last?.prefix { $0 != "/" } ?? "")
                return try await first.inside("busybox", "ping", "-c", "1", "-W", "1", gateway).status == 0
            }
        }
    }

    @Test func gossipKeyAloneCannotImpersonateNode() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, thief) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            second.flags = ["--peer", first.address]
            for node in [first, second] { try await node.start() }
            try await eventually("its key is known") {
                try await first.sctl("access", "list").contains(second.name)
            }
            await second.stop()
            // The thief has a key of its own under the node's name, and the cluster's gossip key.
            thief.flags = ["--node-name", second.name]
            try await thief.start()
            await thief.stop()
            try await ChildProcess.check("cp", [first.keyringPath, thief.keyringPath])
            thief.flags += second.flags
            try await thief.start()
            try await eventually("the claim is dropped") { first.logs("version range or key proof") }
            try await expectEqual(first.listed().count { $0.node.status == "alive" }, 1)
            await thief.stop()
            // An admitted node can take over the name with a new key.
            let lost = "\(second.directory)/lost"
            try await ChildProcess.check("mv", [second.dataDirectory, lost])
            try await second.start(approvedBy: first)
            try await call([first, second])
            let sctl = try first.sctlCommand(certificateIn: lost)
            // Each change to the credentials closes the connections of revoked keys, possibly before the call is denied.
            try await eventually("the old key is denied") {
                let result = try await thief.inside(sctl + ["cluster", "nodes"])
                #expect([5, 8].contains(result.status), "\(result)")
                return result.status == 8
            }
            let current = try first.sctlCommand(certificateIn: second.dataDirectory)
            try await expectStatus(thief.inside(current + ["cluster", "nodes"]), 0)
        }
    }

    /// Prints the gossip datagrams that a host receives.
    private static let record = """
        import socket
        tap = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)
        for _ in range(2000):
            packet = tap.recv(2000)
            if int.from_bytes(packet[22:24]) == 7946: print(packet[28:].hex(), flush=True)
        """
    /// Replays the datagrams in reverse order, and then again with one bit flipped.
    private static let replay = """
        import socket, sys, time
        out = socket.socket(type=socket.SOCK_DGRAM)
        old = [bytes.fromhex(line) for line in open(sys.argv[1])]
        assert len(old) > 3
        for packet in old[::-1] + [p[:-1] + bytes([p[-1] ^ 1]) for p in old]:
            out.sendto(packet, (sys.argv[2], 7946))
            time.sleep(0.005)
        """

    @Test func replayedAndForgedGossipChangesNothing() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let file = "\(cluster.directory)/recorded"
            let tap = try BackgroundProcess("nsenter", [first.wrapper[1], "python3", "-c", Self.record], log: file)
            defer { tap.kill() }
            try await cluster.form()
            // The recording contains a write that is later deleted, a leave of a live node, and a join of a node that
            // is gone.
            try await second.write("old", "value")
            try await cluster.agree(on: ["old": ["value"]])
            await second.stop()
            try await second.start()
            try await cluster.seeEachOther()
            try await first.write("old", nil)
            await third.stop()
            try await first.sees([(third, "left")])
            tap.kill()
            let before = first.logged().count
            try await requireStatus(third.inside("python3", "-c", Self.replay, file, first.address), 0)
            try await eventually("forged ones are dropped") { first.logs("dropped", third.address) }
            try await expectEqual(first.listed().map(\.node.status), ["alive", "alive", "left"])
            try await expectEmpty(first.records())
            #expect(!first.logged().dropFirst(before).contains("left"))
        }
    }
}
