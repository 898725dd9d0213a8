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
