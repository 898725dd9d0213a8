import FoundationEssentials
import Glibc
import StellarTestKit
import Testing

/// Runs the commands from the original Stellar's README, in order, with a real daemon and containerd. They are listed
/// in `Docs/Reference/Compatibility.md`.
@Suite(.tags(.alsoNewest), .requires(.root, .netns, .containerd, .cni, .registry, .redis), .timeLimit(.minutes(20)))
struct CompatibilityTests {
    @Test func originalCommandsWork() async throws {
        try await TestHost.with { host in
            try await ChildProcess.check(
                "\(Checkout.root)/scripts/demo/make-image.sh",
                ["\(host.registry.host)/library/redis:alpine"]
            )
            let before = try await host.leftovers()

            let nodes = try await host.sctl("cluster", "nodes")
            // Columns are as wide as their longest cell: compare the headings without spaces.
            let headings = nodes.prefix { $0 != "\n" }.split(separator: "  ").map { $0.filter { $0 != " " } }
            #expect(headings.prefix(6) == ["NAME", "ADDR", "OS", "UPTIME", "CPUS", "MEMORY(USED)"], "\(nodes)")
            #expect(nodes.contains(host.address) && nodes.contains("Linux ("))

            let file = "\(Checkout.root)/Examples/example.conf"
            try await expectEqual(host.sctl("apps", "create", "-f", file), "")

            let list = try await host.sctl("apps", "list").split(separator: "\n")
            #expect(list.first?.hasPrefix("NAME                SERVICES") == true)
            #expect(list.dropFirst().first?.hasPrefix("example             1") == true)

            let inspect = try await host.sctl("apps", "inspect", "example")
            let readme = """
                Name: example

                Services:
                  Name: example.redis
                  Image: docker.io/library/redis:alpine
                  Runtime: io.containerd.runtime.v1.linux
                  Snapshotter: overlayfs
                  Labels:
                """
            #expect(inspect.hasPrefix(readme), "\(inspect)")
            let labels = [
                "containerd.io/restart.status=running", "stellar.io/application=example", "stellar.io/network=true",
            ]
            let positions = labels.compactMap { inspect.firstRange(of: $0)?.lowerBound }
            #expect(positions.count == labels.count && positions == positions.sorted(), "\(inspect)")

            let records = try await host.sctl("nameserver", "list")
            let row = try #require(
                records.split(separator: "\n").first { $0.hasPrefix("example.redis.stellar") && $0.contains(" A ") },
                "\(records)"
            )
            let cells = row.split(separator: " ")
            #expect(cells.count == 4 && cells[3] == "nil", "\(row)")

            try await resolvesByName(host, address: String(cells[2]))
            try await agreesWithContainerd(host)

            try await expectEqual(host.sctl("apps", "delete", "example"), "example deleted\n")
            let after = try await eventually("nothing is left") { () -> String? in
                let now = try await host.leftovers()
                return now == before ? now : nil
            }
            #expect(after == before)
        }
    }

    /// The README's reader has just started the second node, and names the first one's address on either of them.
    @Test(.requires(.busybox)) func originalCommandsWorkFromBothNodes() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.pushRedis()
            let example = try String(contentsOfFile: "\(Checkout.root)/Examples/example.conf", encoding: .utf8)
            let pushed = try await cluster.randomImage("pushed", bytes: 1000).layout.directory
            for node in cluster.nodes { node.useDefaultOverlay() }
            try await first.start()
            second.flags = ["--peer", "\(first.address):7946"]
            try await second.start()
            for node in [second, first] {
                @discardableResult func sctl(_ command: String) async throws -> String {
                    let result = try await node.asUser("sctl --addr \(first.address):9000 \(command)")
                    try #require(result.status == 0, "on \(node.name): \(command): \(result)")
                    return result.output
                }
                try await sctl("cluster nodes")
                try await cluster.seeEachOther()
                let nodes = try await sctl("cluster nodes")
                #expect(cluster.nodes.allSatisfy { nodes.contains("\($0.address):9000") }, "\(nodes)")
                _ = try node.file("example.conf", example)
                try await expectEqual(sctl("apps create -f ./example.conf"), "")
                try await cluster.settle()
                try await expectValue(sctl("apps list")) { $0.contains("example             1") }
                try await expectValue(sctl("apps inspect example")) { $0.contains("Name: example.redis") }
                try await expectValue(sctl("nameserver list")) { $0.contains("example.redis.stellar") }

                try await sctl("logs example")
                try await expectValue(sctl("exec example.redis -- redis-cli --version")) { $0.hasPrefix("redis-cli ") }
                try await sctl("images push \(pushed) --name pushed:1 --app example")
                try await sctl("apps delete example")
                try await cluster.settle()
            }
            // The node that was named has answered, and knows who called.
            #expect(first.logs("Application/Create", "node \(second.name)"), "\(first.tailOfLog())")
            #expect(!second.logs("Application/Create"))
        }
    }

    @Test func rootMayUseOnlyTheAddressesOfItsOwnCluster() async throws {
        try await StellarCluster.with(3) { cluster in
            let (first, second, foreign) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            second.flags = ["--peer", first.address]
            for node in cluster.nodes { try await node.start() }
            let hosts = try second.file("names", "\(first.address) first.test\n")
            for address in ["first.test", "[::ffff:\(first.address)]:9000"] {
                let script = "mount --bind \(hosts) /etc/hosts; sctl --addr \"\(address)\" cluster nodes"
                try await expectStatus(second.asUser("unshare --mount sh -ec '\(script)'"), 0)
            }

            let nodes = "sctl --addr \(first.address):9000 cluster nodes"
            let other = try await foreign.asUser(nodes)
            #expect(other.status == 8 && other.errors.contains("belongs to another cluster"), "\(other)")
            #expect(!other.errors.contains("root") && !other.errors.contains("sudo"), "\(other)")
            // Other users cannot reach the directory of the build.
            let call = "exec 3< $0; exec setpriv --reuid=65534 /proc/self/fd/3 --addr \(first.address) cluster nodes"
            let user = try await second.inside("sh", "-c", call, BuiltProduct.path("sctl"))
            #expect(user.status == 8 && user.errors.contains("sudo"), "\(user)")

            // This would invalidate the certificate that it uses.
            try await first.sees([(second, "alive")])
            let removal = try await second.asUser("sctl --addr \(first.address) node remove \(second.name)")
            #expect(removal.status == 7 && removal.errors.contains("cannot remove itself"), "\(removal)")

            // A saved login, which may do less or have expired, is used only if it is named.
            let login = try await first.sctl("access", "grant", "eve", "--role", "view")
            try await requireStatus(second.asUser("sctl login --name eve \(second.file("eve", login))"), 0)
            for node in [first, second] {
                try await expectStatus(second.asUser("sctl --addr \(node.address) cluster token"), 0)
            }
            try await expectStatus(second.asUser("sctl --context eve cluster token"), 8)
        }
    }

    /// Checks that the DNS names resolve to the address, and that Redis responds there.
    private func resolvesByName(_ host: TestHost, address: String) async throws {
        let gateway = try await gateway(of: host)
        for name in ["example.redis.0.stellar", "tasks.example.redis.stellar", "Tasks.EXAMPLE.Redis.stellar"] {
            let found = try await ChildProcess.check("dig", ["+short", "+time=20", "@\(gateway)", name])
            #expect(found == "\(address)\n", "\(name)")
        }
        let service = try await ChildProcess.check(
            "dig",
            ["+short", "+time=20", "@\(gateway)", "example.redis.stellar"]
        )
        for address in [address, String(service.dropLast())] {
            try await eventually("redis responds at \(address)") {
                try await ChildProcess.run("redis-cli", ["-h", address, "ping"]).output == "PONG\n"
            }
        }
    }

    /// Checks that `ctr` and the daemon report the same container.
    private func agreesWithContainerd(_ host: TestHost) async throws {
        try await expectValue(host.containerd.ctr("tasks", "ls")) { $0.contains("RUNNING") }
        try await expectValue(host.containerd.ctr("images", "check")) { $0.contains("complete") }
        let information = try await host.containerd.ctr("containers", "info", "example.redis.0")
        #expect(information.contains("stellar.io/extensions/Service"))
        // containerd's restart monitor would restart a container with this label.
        #expect(information.contains("stellar.io/restart") && !information.contains("containerd.io/restart."))
    }

    private func gateway(of host: TestHost) async throws -> String {
        let line = try await ChildProcess.check("ip", ["-o", "-4", "address", "show", "dev", host.bridge])
        let words = line.split(separator: " ")
        let address = try #require(words.firstIndex(of: "inet").map { words[$0 + 1] })
        return String(address.prefix { $0 != "/" })
    }
}
