import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarTestKit
import Testing

/// Network attacks on real daemons. Every attack must fail.
@Suite(.tags(.full), .requires(.root, .netns), .timeLimit(.minutes(10)))
struct AccessAttackTests {
    /// The exit code of sctl for a refused call.
    private static let refused: Int32 = 8

    private func sctl(on laptop: StellarCluster.Node, _ arguments: String...) async throws -> ChildProcess.Result {
        let environment =
            ["env", "HOME=\(laptop.directory)", "XDG_CONFIG_HOME="]
            + (arguments[0] == "login" ? [] : ["STELLAR_CONTEXT=default"])
        return try await laptop.inside(environment + [BuiltProduct.path("sctl")] + arguments)
    }

    /// Starts following events, and returns after the first event arrives.
    private func followEvents(on laptop: StellarCluster.Node) async throws -> BackgroundProcess {
        let environment = ["env", "HOME=\(laptop.directory)", "XDG_CONFIG_HOME=", "STELLAR_CONTEXT=default"]
        let command = laptop.wrapper + environment + [BuiltProduct.path("sctl"), "events", "-f"]
        let process = try BackgroundProcess(command[0], Array(command.dropFirst()), log: "\(laptop.directory)/events")
        try await eventually("the call is open") {
            try String(contentsOfFile: process.log, encoding: .utf8).contains("granted access")
        }
        return process
    }

    /// Calls each method with an empty request, and returns the status codes.
    private func codes(
        _ methods: [RPCMethod],
        at url: String,
        from host: StellarCluster.Node,
        _ options: [String]
    ) async throws -> [String] {
        let body = try host.file("body", "\0\0\0\0\0")
        let headers = ["-H", "content-type: application/grpc", "-H", "te: trailers"]
        var codes: [String] = []
        for method in methods {
            let result = try await host.inside(
                nghttp + ["-t", "20", "-d", body] + headers + options + [url + method.path]
            )
            let line = result.output.split(separator: "\n").first { $0.contains("grpc-status:") }
            codes.append("\(method.path) \(line?.split(separator: " ").last ?? "")")
        }
        return codes
    }

    @Test func everyMethodRequiresItsRole() async throws {
        try await StellarCluster.with(2) { cluster in
            let (node, stranger) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            let all = try ExtremeRequests().methods.map(\.method).filter { MethodAccess.needed(for: $0) != .everyone }
            let anonymous = try await codes(all, at: "https://\(node.address):9000", from: stranger, [])
            #expect(anonymous.count > 100 && anonymous.filter { !$0.hasSuffix(" 16") } == [])
            // The port serves nothing without TLS.
            let open = StellarMethods.Access.authority
            try await expectEqual(
                codes([open], at: "http://\(node.address):9000", from: stranger, []),
                ["\(open.path) "]
            )
            let login = try stranger.file("ci", await node.sctl("access", "grant", "ci", "--role", "deploy"))
            let higher = all.filter { [.role(.admin), .role(.node)].contains(MethodAccess.needed(for: $0)) }
            let deploy = try await codes(
                higher,
                at: "https://\(node.address):9000",
                from: stranger,
                ["--cert", login, "--key", login]
            )
            #expect(deploy.contains { $0.hasPrefix("/io.stellar.peer") } && deploy.filter { !$0.hasSuffix(" 7") } == [])
            let old = try await stranger.inside(
                "openssl",
                "s_client",
                "-tls1_2",
                "-alpn",
                "h2",
                "-connect",
                "\(node.address):9000"
            )
            #expect(old.status != 0 && old.errors.contains("protocol version"), "\(old)")
        }
    }

    @Test func unauthorizedNodesAreNotAdmitted() async throws {
        try await StellarCluster.with(2) { cluster in
            let (node, host) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            func ask(_ flags: [String], until text: String) async throws {
                host.flags = ["--peer", node.address] + flags
                try host.launch()
                try await eventually(text) { host.logs(text) }
                host.kill()
                try FileManager.default.removeItem(atPath: host.log)
                #expect(!node.logs("admitted a node"))
            }
            let late = try await node.sctl("cluster", "token", "--ttl", "1s")
            try await Task.sleep(for: .seconds(1))
            try await ask(["--join", late], until: "the token is unknown")
            // A node that has a join token does not create its own cluster.
            host.flags = ["--join", late]
            try host.launch()
            try await eventually("it needs a peer") { host.logs("requires --peer") }
            host.kill()
            try await ask(["--node-name", node.name], until: "a live node named")
            for (mode, text) in [
                ("approve", "waiting to be admitted"), ("token", "requires a join token"), ("window", nil),
            ] {
                await node.stop()
                node.flags = ["--admission", mode]
                try await node.start()
                if let text { try await ask([], until: text) }
            }
            // The join window is open, but only for networks that the node is directly connected to.
            try await host.move(to: "10.78.0.2")
            for (side, network) in [(host, "10.77.0.0/24"), (node, "10.78.0.0/24")] {
                _ = try await side.inside("ip", "route", "add", network, "dev", "eth0")
            }
            try await ask([], until: "waiting to be admitted")
            // A token admits the node, even if its clock is wrong by years.
            try await host.shiftClock(by: .seconds(-1000 * 86_400))
            host.useSandbox(["env", "STELLAR_JOIN=\(try await node.sctl("cluster", "token"))"])
            try await host.start()
            try await cluster.seeEachOther()
        }
    }

    @Test func joinFromPublicNetworkWaitsUnlessWindowIsOpenedManually() async throws {
        try await StellarCluster.with(2) { cluster in
            let (node, neighbour) = (cluster.nodes[0], cluster.nodes[1])
            try await node.move(to: "203.0.113.1")
            try await neighbour.move(to: "203.0.113.2")
            try await node.start()
            neighbour.flags = ["--peer", node.address]
            try neighbour.launch()
            try await eventually("it waits") { neighbour.logs("waiting to be admitted") }
            try await expectValue(node.sctl("cluster", "admission")) { $0.contains("closed") }
            try await node.sctl("cluster", "admission", "open", "1m")
            try await neighbour.responds()
        }
    }

    @Test func appScopedLoginCannotAccessOtherApps() async throws {
        try await StellarCluster.with(2) { cluster in
            let (node, laptop) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            let login = try await node.sctl("access", "grant", "ci", "--role", "deploy", "--apps", "shop-*")
            try await expectStatus(sctl(on: laptop, "login", laptop.file("ci", login)), 0)
            for app in ["shop-eu", "bank"] {
                let results = [
                    try await sctl(on: laptop, "apps", "restart", app), try await sctl(on: laptop, "logs", app),
                    try await sctl(on: laptop, "why", app), try await sctl(on: laptop, "apps", "history", app),
                    try await sctl(on: laptop, "jobs", "list", app), try await sctl(on: laptop, "jobs", "run", app),
                    try await sctl(on: laptop, "jobs", "logs", app),
                ]
                for result in results { #expect((result.status == Self.refused) == (app == "bank"), "\(result)") }
                try await expectValue(sctl(on: laptop, "-o", "json", "exec", "\(app).web", "--", "true")) {
                    $0.isDenied == (app == "bank")
                }
            }
            try await expectValue(sctl(on: laptop, "images", "pull", "busybox").errors) { $0.contains("is limited to") }
            try await expectEqual(sctl(on: laptop, "events").status, Self.refused)
        }
    }

    /// Replaces `s` in the first certificate's signature with `n - s`, which is also valid (SEC 1, section 4.1.4).
    private static let rewrite = """
        import base64, re, sys
        text = open(sys.argv[1]).read()
        old = re.search("CERTIFICATE-----\\n([^-]*)", text)[1]
        der = base64.b64decode(old)
        at = 4 + (4 + int.from_bytes(der[6:8]) if der[5] == 0x82 else 3 + der[6]) + 12
        r = der[at + 5:at + 7 + der[at + 6]]
        s = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551 - int.from_bytes(der[at + 7 + len(r):])
        def item(tag, value): return bytes([tag, len(value)]) + value
        body = der[4:at] + item(3, bytes(1) + item(0x30, r + item(2, s.to_bytes(s.bit_length() // 8 + 1))))
        print(text.replace(old, base64.encodebytes(der[:2] + len(body).to_bytes(2) + body).decode()))
        """

    @Test func revocationClosesOpenCallsAndCoversReencodedCertificates() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, laptop) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await first.start()
            second.flags = ["--peer", first.address]
            try await second.start()
            func grant() async throws -> String {
                try laptop.file("eve", await first.sctl("access", "grant", "eve", "--role", "view"))
            }
            let login = try await grant()
            let rewritten = try laptop.file("other", await ChildProcess.check("python3", ["-c", Self.rewrite, login]))
            try await expectEqual(sctl(on: laptop, "login", rewritten).status, Self.refused)
            try await expectStatus(sctl(on: laptop, "login", login), 0)
            let open = try await followEvents(on: laptop)
            defer { open.kill() }
            try await eventually("another node revokes it") {
                try await second.run("access", "revoke", "eve").status == 0
            }
            _ = try await eventually("the call ends") { open.status }
            try expectValue(String(contentsOfFile: open.log, encoding: .utf8)) { $0.contains("may no longer be valid") }
            try await expectEqual(sctl(on: laptop, "cluster", "nodes").status, Self.refused)
            try await expectStatus(sctl(on: laptop, "login", grant()), 0)
        }
    }

    @Test func certificatesSignedByRemovedNodeAreRejected() async throws {
        try await StellarCluster.with(2) { cluster in
            try await cluster.form()
            let (node, thief) = (cluster.nodes[0], cluster.nodes[1])
            let login = try await node.sctl("access", "grant", "alice", "--role", "admin")
            await thief.stop()
            let removal = try await node.run("node", "remove", "--gone", "--force", thief.name)
            #expect(removal.status == 0 && removal.errors.contains("sctl cluster rotate"), "\(removal)")

            let pki = "\(thief.dataDirectory)/pki"
            let authority = try #require(
                CertificateAuthority(file: try String(contentsOfFile: "\(pki)/authority.pem", encoding: .utf8))
            )
            let own = Certificate(pem: try String(contentsOfFile: "\(pki)/node.pem", encoding: .utf8))
            let id = try #require(own?.uris.compactMap(AccessIdentity.init).first).cluster
            for (role, name) in [(AccessRole.admin, "eve"), (.admin, "alice"), (.node, "new"), (.node, node.name)] {
                let key = try KeyPair()
                let forged = try authority.issue(
                    subject: name,
                    uri: AccessIdentity(cluster: id, role: role, name: name).uri,
                    isServer: role == .node,
                    publicKey: key.publicKey,
                    expiry: Int64(Date().timeIntervalSince1970) + 3600
                )
                let sctl = try node.sctlCommand(certificate: forged, key: key.pem)
                let result = try await thief.inside(sctl + ["access", "list"])
                #expect(result.errors.contains("not logged in to this cluster"), "\(role) \(name): \(result)")
            }
            // The rotation invalidates the login that requested it, but still returns its result.
            let rotation = try await thief.inside(node.sctlCommand(login: login) + ["cluster", "rotate"])
            #expect(rotation.status == 0, "\(rotation)")
        }
    }

    @Test func rotationClosesOnlyEarlierConnections() async throws {
        try await StellarCluster.with(1) { cluster in
            let node = cluster.nodes[0]
            try await node.start()
            func waitForEvent(_ name: String, in process: BackgroundProcess) async throws {
                try await node.sctl("access", "grant", name, "--role", "view")
                try await eventually("the event about \(name) arrives") {
                    try String(contentsOfFile: process.log, encoding: .utf8).contains(name)
                }
            }
            func followEvents(as name: String) async throws -> BackgroundProcess {
                let login = try await node.sctl("access", "grant", name, "--role", "admin")
                let command = try [node.wrapper[1]] + node.sctlCommand(login: login) + ["events", "-f"]
                return try BackgroundProcess("nsenter", command, log: "\(node.directory)/\(name).log")
            }
            let earlier = try await followEvents(as: "earlier")
            defer { earlier.kill() }
            try await waitForEvent("alice", in: earlier)
            try await node.sctl("cluster", "rotate")
            let later = try await followEvents(as: "later")
            defer { later.kill() }
            _ = try await eventually("the earlier call ends") { earlier.status }
            try await waitForEvent("carol", in: later)
        }
    }

    @Test func revokingAdminInvalidatesItsTokens() async throws {
        try await StellarCluster.with(2) { cluster in
            let (node, laptop) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            let login = try await node.sctl("access", "grant", "eve", "--role", "admin")
            try await expectStatus(sctl(on: laptop, "login", laptop.file("eve", login)), 0)
            try await expectStatus(sctl(on: laptop, "cluster", "token"), 0)
            try await node.sctl("cluster", "token")
            try await node.sctl("access", "revoke", "eve")
            let tokens = try await node.sctl("access", "list", "--tokens")
            #expect(tokens.contains("root") && !tokens.contains("eve"), "\(tokens)")
            let id = try await node.sctl("access", "list", "--tokens", "-o", "name").dropLast()
            try await node.sctl("access", "revoke", String(id))
            try await expectStatus(node.run("access", "revoke", String(id)), 4)
        }
    }

    /// The attacker has a node's certificate and an open connection, and tries to fetch the new gossip key over it.
    @Test func stolenCertificateCannotFetchRotatedGossipKey() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, laptop) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            second.flags = ["--peer", first.address]
            for node in [first, second] { try await node.start() }
            // Add a key that the node coordinating the rotation does not have.
            await second.stop()
            let keys = try second.gossipKeys() + [Data(repeating: 0xAB, count: 16)]
            try JSONEncoder().encode(keys).write(to: URL(filePath: "\(second.dataDirectory)/gossip-keys.json"))
            try await second.start()
            try expectEqual(second.gossipKeys().count, 2)
            for node in [first, second] { try await node.sees([(first, "alive"), (second, "alive")]) }

            let command = try [laptop.wrapper[1]] + first.sctlCommand(certificateIn: second.dataDirectory)
            let open = try BackgroundProcess("nsenter", command + ["events", "-f"], log: "\(laptop.directory)/events")
            defer { open.kill() }
            func saw(_ call: String) throws -> Bool {
                try String(contentsOfFile: open.log, encoding: .utf8).contains(call)
            }
            try await first.sctl("cluster", "token")
            try await eventually("the call is open") { try saw("created a token") }
            try await first.sctl("cluster", "rotate")
            _ = try await eventually("the call ends") { open.status }
            try expectEqual(Set(first.gossipKeys() + second.gossipKeys()).count, 1)
        }
    }

    /// The two nodes still reach each other, so neither is isolated. The old key must be dropped, because a removed
    /// node has it.
    @Test func twoNodesRejoinAfterMissingKeyRotation() async throws {
        try await StellarCluster.with(4) { cluster in
            try await cluster.form()
            let (first, away) = (cluster.nodes[0], Array(cluster.nodes.suffix(2)))
            try await cluster.split([away])
            try await first.sees(away.map { ($0, "dead") })
            try await first.sctl("cluster", "rotate", "--gossip-key")
            let new = try first.gossipKeys()
            try await cluster.heal()
            try await cluster.seeEachOther()
            #expect(new.count == 1)
            for node in cluster.nodes { try expectEqual(node.gossipKeys(), new) }
        }
    }

    /// A store exchange that a partition delayed can deliver the record of a rotation to nodes that lack its key.
    @Test func twoNodesThatKnowOfKeyRotationFetchItsKey() async throws {
        try await StellarCluster.with(4) { cluster in
            try await cluster.form()
            let (first, away) = (cluster.nodes[0], Array(cluster.nodes.suffix(2)))
            let files = away.map { "\($0.dataDirectory)/gossip-keys.json" }
            let old = try String(contentsOfFile: files[0], encoding: .utf8)
            try await first.sctl("cluster", "rotate", "--gossip-key")
            try await eventually("all nodes have the record") {
                try await first.run("cluster", "health", "--verbose").output.ranges(of: "converged").count == 4
            }
            for node in away { try await node.remembers(cluster.nodes.filter { $0 !== node }) }
            for node in away { await node.stop() }
            for file in files { try old.write(toFile: file, atomically: false, encoding: .utf8) }
            try await cluster.split([away])
            for node in away { try await node.start() }
            for node in away { try await node.sees(away.map { ($0, "alive") }) }
            try await cluster.heal()
            try await cluster.seeEachOther()
            for file in files { try expectNotEqual(String(contentsOfFile: file, encoding: .utf8), old) }
        }
    }

    @Test func openCallClosesWhenLoginExpires() async throws {
        try await StellarCluster.with(2) { cluster in
            let (node, laptop) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            let login = try await node.sctl("access", "grant", "eve", "--role", "view", "--ttl", "15s")
            try await expectStatus(sctl(on: laptop, "login", laptop.file("eve", login)), 0)
            let open = try await followEvents(on: laptop)
            defer { open.kill() }
            _ = try await eventually("the call ends", within: .seconds(90)) { open.status }
        }
    }

    @Test func rotationKeepsNewLoginsRevocableAndPendingNodesJoinable() async throws {
        try await StellarCluster.with(3) { cluster in
            let (node, host, laptop) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await node.start()
            try await node.sctl("cluster", "admission", "close")
            host.flags = ["--peer", node.address]
            try host.launch()
            try await eventually("a host waits") { host.logs("waiting to be admitted") }
            func grant(_ name: String) async throws -> String {
                try laptop.file(name, await node.sctl("access", "grant", name, "--role", "admin"))
            }
            let old = try await grant("alice")
            try await node.sctl("cluster", "rotate")
            try await expectValue(node.sctl("access", "list")) { !$0.contains("alice") }
            let new = try await grant("eve")
            try await node.sctl("access", "revoke", "eve")
            for login in [old, new] { try await expectValue(sctl(on: laptop, "login", login)) { $0.status != 0 } }
            try await node.sctl("cluster", "admission", "open", "1m")
            try await node.sees([(host, "alive")])
        }
    }

    /// A container on the host network looks the same as these callers.
    @Test(arguments: [[], ["--agent-addr", "0.0.0.0"]])
    func localRootIsAStrangerOverTCP(flags: [String]) async throws {
        try await StellarCluster.with(2) { cluster in
            let (node, other) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form(flags)
            let grant = StellarMethods.Access.grant
            try await expectEqual(
                codes([grant], at: "https://\(node.address):9000", from: node, []),
                ["\(grant.path) 16"]
            )
            let sctl = [BuiltProduct.path("sctl"), "cluster", "nodes", "--addr"]
            for host in [node.address] + (flags.isEmpty ? [] : ["localhost"]) {
                try await expectValue(node.inside(sctl + ["\(host):9000"]).output) { $0.contains(other.name) }
            }
        }
    }

    @Test func restoredStateKeepsTheAdmissionWindowClosed() async throws {
        try await StellarCluster.with(2) { cluster in
            let (node, stranger) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            try await eventually("the window opens") {
                try await node.sctl("cluster", "admission").contains("closed") ? nil : true
            }
            await node.stop()
            try await node.shiftClock(by: .seconds(3600))
            try FileManager.default.removeItem(atPath: "\(node.dataDirectory)/pki")
            try await node.start()
            stranger.flags = ["--peer", node.address]
            try stranger.launch()
            try await eventually("it waits") { stranger.logs("waiting to be admitted") }
            try await expectValue(node.sctl("cluster", "admission")) { $0.contains("closed") }
        }
    }

    @Test func idleConnectionsKeepNobodyOut() async throws {
        try await StellarCluster.with(3) { cluster in
            let (node, joiner, stranger) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            // This gives streams the longest timeout.
            node.flags = ["--connection-type", "wan"]
            try await node.start()
            let flood = """
                import socket, time
                def connect(port):
                    client = socket.socket(); client.setblocking(False)
                    client.connect_ex(("\(node.address)", port))
                    return client
                gossip, gateway = [], []
                for turn in range(10**6):
                    gossip = gossip[-450:] + [connect(7946)]
                    if turn < 450: gateway.append(connect(9001))
                    if turn == 450: print("full", flush=True)
                    time.sleep(0.002 if turn < 450 else 0.02)
                """
            let command = Array(stranger.wrapper.dropFirst()) + ["/usr/bin/python3", "-c", flood]
            let attacker = try BackgroundProcess(stranger.wrapper[0], command, log: stranger.log)
            defer { attacker.kill() }
            try await eventually("the listeners are full") { stranger.logs("full") }
            // A listener that has no room closes the connection at once, or never accepts it.
            let ask = "exec 3<>/dev/tcp/\(node.address)/7946; printf '\\xff%099d' 0 >&3; head -c 1 <&3 | wc -c"
            try await expectEqual(joiner.inside("bash", "-c", ask).output, "1\n")
            let curl = [
                "curl", "-sk", "--noproxy", "*", "-m", "60", "-w%{http_code}", "https://\(node.address):9001/v1/apps",
            ]
            try await expectValue(joiner.inside(curl).output) { $0.hasSuffix("401") }
            let open = try await node.inside("ss", "-Htn", "state", "established", "sport", "9001").output
            #expect(open.split(separator: "\n").count < 350, "the oldest of the 450 were closed")
            joiner.flags = ["--peer", node.address]
            try await joiner.start()
            try await eventually("it joins") {
                try await node.sctl("cluster", "nodes").contains(joiner.name)
            }
        }
    }
}

/// An HTTP/2 client that prints the frames and accepts any server. Loading the system's CAs would take most of its time.
let nghttp = ["env", "SSL_CERT_FILE=/dev/null", "nghttp", "-vny"]
