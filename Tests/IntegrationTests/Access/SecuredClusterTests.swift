import FoundationEssentials
import StellarRPC
import StellarTestKit
import Testing

/// Tests access to a cluster, using real daemons on separate hosts.
@Suite(.tags(.full), .requires(.root, .netns), .timeLimit(.minutes(10)))
struct SecuredClusterTests {
    /// The exit code of sctl for a refused call.
    private static let refused: Int32 = 8

    @Test func unauthenticatedClientsAndOtherUsersAreDenied() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, stranger) = (cluster.nodes[0], cluster.nodes[2])
            for node in cluster.nodes.dropLast() {
                node.flags = node === first ? [] : ["--peer", first.address]
                try await node.start()
            }
            try await eventually("two nodes see each other") {
                try await first.listed().filter { $0.node.status == "alive" }.count == 2
            }
            let nodes = [BuiltProduct.path("sctl"), "--addr", "\(first.address):9000", "cluster", "nodes"]
            try await expectStatus(first.inside(nodes), 0)
            try await expectEqual(stranger.inside(nodes).status, Self.refused)
            try await expectEqual(
                first.inside(["setpriv", "--reuid=65534", "--clear-groups"] + nodes).status,
                Self.refused
            )
            // Python's gRPC, for example, connects to IPv4 addresses with a dual-stack socket.
            let dualStack = nodes.map { $0.replacing(first.address, with: "[::ffff:\(first.address)]") }
            try await expectStatus(first.inside(dualStack), 0)
            let nobody = ["setpriv", "--reuid=65534", "--clear-groups"]
            try await expectEqual(first.inside(nobody + dualStack).status, Self.refused)
            // The cluster's keys are readable only by root, and gossip is encrypted.
            try expectEqual(first.gossipKeys().map(\.count), [32])
        }
    }

    /// Uses `games`, a Debian group with no members. One user runs with that group and one without.
    @Test func adminGroupMembersDoNotNeedRoot() async throws {
        try await StellarCluster.with(1) { cluster in
            let node = cluster.nodes[0]
            node.flags = ["--admin-group", "no-such-group"]
            try node.launch()
            try await expectEqual(eventually("it ends") { node.daemon?.status }, 78)
            #expect(node.logs("groupadd no-such-group"))
            node.flags = ["--admin-group", "games"]
            try await node.start()
            // Test directories are accessible only to root.
            try await ChildProcess.check("chmod", ["a+x", node.directory, "\(node.directory)/.."])
            for address in ["\(node.address):9000", node.socket] {
                let nodes = [BuiltProduct.path("sctl"), "--addr", address, "cluster", "nodes"]
                // games is user 5 with group 60, news is user 9 with group 9.
                let member = try await node.inside(["setpriv", "--reuid=5", "--regid=60", "--clear-groups"] + nodes)
                #expect(member.status == 0, "\(address) \(member)")
                let other = try await node.inside(["setpriv", "--reuid=9", "--regid=9", "--clear-groups"] + nodes)
                #expect(other.status != 0, "\(address) \(other)")
                let open = [BuiltProduct.path("sctl"), "--addr", address, "cluster", "admission", "open", "5m"]
                try await expectStatus(node.inside(["setpriv", "--reuid=5", "--regid=60", "--clear-groups"] + open), 0)
            }
            try await eventually("both commands have the name of the user") {
                try await node.sctl("events").ranges(of: "by games").count == 2
            }
        }
    }

    @Test func nodeIsAdmittedByCodeOrToken() async throws {
        try await StellarCluster.with(4) { cluster in
            let (first, second, third, fourth) = (
                cluster.nodes[0], cluster.nodes[1], cluster.nodes[2], cluster.nodes[3]
            )
            try await first.shiftClock(by: .zero)
            try await first.start()
            func window(isClosed: Bool) async throws {
                try await eventually("the window is closed: \(isClosed)") {
                    try await first.sctl("cluster", "admission").contains("closed") == isClosed
                }
            }
            // The window closes after 15 minutes, and setting the clock back does not reopen it.
            for (seconds, isClosed) in [(0, false), (901, true), (-3600, true), (0, false)] {
                try await first.shiftClock(by: .seconds(seconds))
                try await window(isClosed: isClosed)
            }
            let open = try await first.run("cluster", "health").errors
            #expect(open.contains("admission window is open") && first.logs("admission window is open"), "\(open)")
            try await expectValue(first.sctl("cluster", "admission", "close")) { $0.contains("closed") }
            try await expectValue(first.run("cluster", "health").errors) { !$0.contains("admission window") }
            second.flags = ["--peer", first.address]
            try second.launch()
            let code = try await eventually("the host waits") { () -> String? in
                let words = second.logged().split(whereSeparator: \.isWhitespace)
                return words.firstIndex(of: "admit").map { words[$0 + 2].filter { $0 != "\"" } }
            }
            try await expectValue(first.sctl("cluster", "admission")) { $0.contains(code) }
            try await expectValue(first.run("cluster", "admit", second.name, "0000-0000")) { $0.status != 0 }
            try await expectValue(first.run("cluster", "admit", "other", code)) { $0.status != 0 }
            let row = try await first.sctl("cluster", "nodes").split(separator: "\n").last?.split(separator: " ")
            #expect(row?.map(String.init) == [second.name, second.address, "waiting"])
            for answer in ["", "y"] {
                let script = "echo \(answer) | \(BuiltProduct.path("sctl")) --addr \(first.socket) cluster admit"
                let asked = try await ChildProcess.run("sh", ["-c", script])
                try #require(asked.errors.contains(code) && (asked.status == 0) == (answer == "y"), "\(asked)")
            }
            try await second.responds()

            // Any node can create a token, and each token admits one node.
            let token = String(try await second.sctl("cluster", "token").dropLast())
            try await eventually("the first node has the token") {
                try await first.sctl("access", "list", "--tokens").contains(token.dropFirst(5).prefix(8))
            }
            // The first node must learn of the use without gossip, which can be slower than the next join.
            let dropGossip = ["INPUT", "-p", "udp", "--dport", "7946", "-j", "DROP"]
            try await expectStatus(first.inside(["iptables", "-I"] + dropGossip), 0)
            third.flags = ["--peer", second.address, "--join", token]
            try await third.start()
            fourth.flags = ["--peer", first.address, "--join", token]
            try fourth.launch()
            let status = try await eventually("the token is used up") { fourth.daemon?.status }
            #expect(status == 78 && fourth.logs("token"), "\(fourth.tailOfLog())")
            try await expectStatus(first.inside(["iptables", "-D"] + dropGossip), 0)
            // The node waits for approval like any other, and joins when a new window opens.
            fourth.flags = ["--peer", first.address]
            try fourth.launch()
            try await eventually("the host waits again") { fourth.logs("waiting to be admitted") }
            try await first.sctl("cluster", "admission", "open", "5m")
            try await fourth.responds()
            try await cluster.seeEachOther()
            let events = try await first.sctl("events")
            #expect(events.contains("admitted node \(third.name) at \(third.address): token"), "\(events)")
        }
    }

    @Test func loginWorksUntilRevoked() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, laptop) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            try await first.start()
            let home = ["env", "HOME=\(laptop.directory)", "XDG_CONFIG_HOME="]
            func sctl(_ arguments: String...) async throws -> ChildProcess.Result {
                // Hide any daemon on this machine, because sctl would prefer it to the login.
                let hidden = [
                    "unshare", "--mount", "sh", "-c",
                    "mkdir -p /run/stellar && mount -t tmpfs none /run/stellar && exec \"$@\"", "-",
                ]
                return try await laptop.inside(hidden + home + [BuiltProduct.path("sctl")] + arguments)
            }
            let file = try await first.sctl("access", "grant", "alice", "--role", "view")
            let path = try laptop.file("alice", file)
            let login = try await sctl("login", path)
            #expect(login.status == 0, "\(login)")
            try await expectStatus(sctl("login", "--name", "unused", path), 0)
            try await expectStatus(sctl("context", "use", "default"), 0)
            // A failed login leaves the saved one alone.
            try await expectStatus(sctl("login", "--addr", "127.0.0.1:1", path), 5)
            second.flags = ["--peer", first.address]
            try await second.start()
            try await expectValue(sctl("cluster", "nodes").output) { $0.contains(second.name) }
            try await expectEqual(sctl("cluster", "rotate", "--gossip-key").status, Self.refused)
            // The other node accepts the login too.
            await first.stop()
            try await expectStatus(sctl("apps", "list"), 0)
            // A context that never saw the second node needs its address once.
            try await expectStatus(sctl("context", "use", "unused"), 0)
            try await expectValue(sctl("apps", "list").errors) { $0.contains("STELLAR_ADDR") }
            try await expectStatus(sctl("--addr", second.address, "apps", "list"), 0)
            try await second.sctl("access", "revoke", "alice")
            try await expectEqual(sctl("cluster", "nodes").status, Self.refused)
        }
    }

    @Test func offlineNodeRejoinsAfterKeyRotationButRemovedNodeCannot() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            third.kill()
            try await first.sees([(third, "dead")])
            try await second.sctl("cluster", "rotate", "--gossip-key")
            try expectEqual(Set(first.gossipKeys() + second.gossipKeys()).count, 1)
            try await third.start()
            try await cluster.seeEachOther()

            try await expectValue(third.run("node", "remove", "--gone", "--force", third.name)) { $0.status != 0 }
            let call = try second.sctlCommand(certificateIn: third.dataDirectory) + ["cluster", "nodes"]
            try await expectStatus(third.inside(call), 0)
            let removed = try await first.run("node", "remove", "--gone", "--force", third.name)
            #expect(removed.status == 0, "\(removed)")
            try await eventually("another node refuses its certificate") {
                try await third.inside(call).status == Self.refused
            }
            try await expectEqual(second.listed().map(\.node.name).sorted(), [first.name, second.name])
            // The removed node still has its certificate, the old gossip key, and its peers' addresses.
            await third.stop()
            try await third.start()
            try await Task.sleep(for: .seconds(12))
            try await expectValue(third.listed()) {
                $0.allSatisfy { $0.node.name == third.name || $0.node.status != "alive" }
            }
            try await expectEqual(second.listed().count, 2)
            // With an empty disk it can join again under its name, but only with approval.
            try await expectValue(first.sctl("cluster", "admission")) { $0.contains("closed") }
            try await first.sctl("cluster", "admission", "open", "5m")
            await third.stop()
            TemporaryDirectory.remove(third.dataDirectory)
            try await third.start(approvedBy: first)
            try await cluster.seeEachOther()
        }
    }

    /// A stolen copy of a node's files, including the CA key, is useless after a rotation.
    @Test func caRotationInvalidatesOldCertificates() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, second, third) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let copy = "\(cluster.directory)/copy.pem"
            try FileManager.default.copyItem(atPath: "\(second.dataDirectory)/pki/node.pem", toPath: copy)
            func counts() async throws -> Bool {
                let trusted = "\(first.dataDirectory)/pki/authority.pem"
                return try await ChildProcess.run("openssl", ["verify", "-CAfile", trusted, copy]).status == 0
            }
            #expect(try await counts())

            third.kill()
            try await first.sees([(third, "dead")])
            let early = try await first.run("cluster", "rotate")
            #expect(early.status == 7 && early.errors.contains(third.name), "\(early)")
            try await third.start()
            try await cluster.seeEachOther()
            try await second.sctl("cluster", "token")
            let keys = try first.gossipKeys()
            let nodeKeys = {
                try cluster.nodes.map { try Data(contentsOf: URL(filePath: "\($0.dataDirectory)/pki/node.key")) }
            }
            let copied = try nodeKeys()
            try await second.sctl("cluster", "rotate")
            // Every handshake shows a node's new certificate, so the copied key must not fit it.
            try expectValue(nodeKeys()) { Set($0).isDisjoint(with: copied) }
            try expectNotEqual(first.gossipKeys(), keys)
            #expect(try await !counts())
            try await expectOrder(
                first.sctl("access", "list", "--tokens").split(separator: "\n").count,
                <=,
                1
            )
            // New connections, and new processes, use the new certificates.
            for node in cluster.nodes {
                await node.stop()
                try await node.start()
            }
            try await cluster.seeEachOther()
            try await expectEqual(first.sctl("access", "list").split(separator: "\n").count, 4)
        }
    }

    /// After a theft, the operator must be able to rotate without waiting for `node remove --gone` to forget the node.
    @Test func removedNodeDoesNotDelayRotation() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, stolen) = (cluster.nodes[0], cluster.nodes[2])
            let authorities = {
                try cluster.nodes.map { try Data(contentsOf: URL(filePath: "\($0.dataDirectory)/pki/authority.pem")) }
            }
            let before = try authorities()
            let command = ["--addr", first.socket, "node", "remove", "--gone", "--force", stolen.name]
            let removal = try BackgroundProcess(BuiltProduct.path("sctl"), command, log: "\(first.directory)/removal")
            defer { removal.kill() }
            try await eventually("the node is refused") {
                try String(contentsOfFile: removal.log, encoding: .utf8).contains("Removed node")
            }
            removal.kill()
            try await first.sctl("cluster", "rotate")
            let after = try authorities()
            #expect(after[0] != before[0] && after[1] == after[0] && after[2] == before[2])
        }
    }

    /// The daemon dies after it has saved the new CA. Until then, a thief could still grant access.
    @Test func anInterruptedRotationEndsAllAccessAtTheNextStart() async throws {
        try await StellarCluster.with(2) { cluster in
            let (first, host) = (cluster.nodes[0], cluster.nodes[1])
            try await first.start()
            let own = try String(contentsOfFile: "\(first.dataDirectory)/pki/authority.pem", encoding: .utf8)
            let new = try CertificateAuthority.make(name: try #require(Certificate(pem: own)?.commonName))
            try TemporaryDirectory.write(Array(new.file.utf8), to: "\(first.dataDirectory)/pki/next-authority.pem")
            try await first.sctl("access", "grant", "eve", "--role", "admin")
            try await first.sctl("cluster", "token")
            try await first.sctl("cluster", "admission", "open", "1h")
            let keys = try first.gossipKeys()
            first.kill()
            try await first.start()
            try expectValue(first.gossipKeys()) { Set($0).isDisjoint(with: keys) }
            try await expectValue(first.sctl("access", "list")) { !$0.contains("eve") }
            try await expectEqual(first.sctl("access", "list", "--tokens", "-o", "name"), "")
            try await expectValue(first.sctl("cluster", "admission")) { $0.contains("closed") }

            // Only that start ends access.
            try await first.sctl("cluster", "admission", "open", "5m")
            await first.stop()
            try await first.start()
            host.flags = ["--peer", first.address]
            try await host.start()
            try expectEqual(
                String(contentsOfFile: "\(host.dataDirectory)/pki/authority.pem", encoding: .utf8),
                new.file
            )
        }
    }

    /// Gossip takes a few seconds to notice that a node has stopped answering.
    @Test func aNodeThatDoesNotAnswerStopsARotationBeforeItChangesAnything() async throws {
        try await StellarCluster.with(2) { cluster in
            try await cluster.form()
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            let login = try await first.sctl("access", "grant", "alice", "--role", "admin")
            let block = ["INPUT", "-p", "tcp", "--dport", "9000", "-j", "REJECT", "--reject-with", "tcp-reset"]
            try await requireStatus(second.inside(["iptables", "-I"] + block), 0)
            let refusal = try await first.run("cluster", "rotate")
            #expect(refusal.status == 7 && refusal.errors.contains(second.name), "\(refusal)")
            try await expectStatus(second.inside(first.sctlCommand(login: login) + ["ls"]), 0)

            let forced = try await first.run("cluster", "rotate", "--force")
            #expect(forced.status == 0 && forced.errors.contains("their apps and data: \(second.name)"), "\(forced)")
        }
    }
}
