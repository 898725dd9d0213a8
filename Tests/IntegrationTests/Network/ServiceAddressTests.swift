import FoundationEssentials
import Glibc
import StellarTestKit
import Testing

/// Service names resolve to stable addresses, and keep working without the daemon.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ServiceAddressTests {
    /// `client` resolves `api` once at startup, as nginx does. It logs each request that fails.
    private func shop(_ image: String, version: Int, replicas: Int, order: String = "start_first") -> String {
        """
        {"name": "shop", "services": [
            {"name": "client", "image": "\(image)", "node": "node-0", "restart": false, "stop_grace_period": "200ms",
             "process": {"args": ["/webapp", "hold", "api:8080"]}},
            {"name": "api", "image": "\(image)", "replicas": \(replicas), "stop_grace_period": "200ms",
             "update": {"min_healthy_time": "0s", "order": "\(order)"},
             "health_check": {"type": "tcp", "port": 8080, "start_interval": "100ms"},
             "process": {"args": ["sh", "-c", "V=\(version) exec /webapp serve 8080"]}}]}
        """
    }

    @Test func serviceAddressSurvivesDeploysAndDaemonRestarts() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let (image, first) = (try await cluster.push("webapp", WebApp.image()), cluster.nodes[0])
            try await cluster.form()
            try await cluster.haveRoutes()
            func deploy(_ app: String) async throws {
                try await first.sctl("apps", "create", "-f", first.file("shop.json", app))
            }
            try await deploy(shop(image, version: 1, replicas: 0))
            let address = try #require(try await first.lookUp("shop.api.stellar").first)
            // curl exits with 7 if the connection is refused.
            try await expectStatus(first.inside(curl("\(address):8080")), 7)
            try await deploy(shop(image, version: 1, replicas: 2))
            try await eventually("the client reaches api") {
                try await first.sctl("logs", "shop.client").contains("ready")
            }

            try await deploy(shop(image, version: 2, replicas: 2))
            for node in cluster.nodes {
                await node.stop()
                try await node.start()
                try await cluster.seeEachOther()
            }
            try await deploy(shop(image, version: 2, replicas: 1))
            // Connections wait while no replica serves.
            try await deploy(shop(image, version: 3, replicas: 1, order: "stop_first"))

            let log = try await first.sctl("logs", "shop.client")
            #expect(log.split(separator: "\n").count == 1, "\(log.prefix(2000))")
            try await expectEqual(first.lookUp("shop.api.stellar"), [address])
            for node in cluster.nodes {
                let own = try #require(try await node.lookUp("shop.api.stellar").first)
                try await expectStatus(node.inside(curl("\(own):8080")), 0)
            }

            try await first.sctl("apps", "delete", "shop")
            try await eventually("the address is removed") {
                let rules = try await first.inside("iptables-save").output
                return try await first.lookUp("shop.api.stellar").isEmpty && !rules.contains("-svc")
            }
        }
    }

    @Test func namesResolveWhileTheDaemonIsDown() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            try await node.start()
            try await node.create("web", image, replicas: 1)
            try await node.sctl("nameserver", "create", "printer.internal", "10.0.1.9")
            let address = try #require(try await node.lookUp("web.main.stellar").first)
            func resolves() async throws -> Bool {
                let dig = ["dig", "+short", "+tries=1", "+time=20", "@127.0.0.11", "main", "printer.internal"]
                return try await inNetwork(of: "web.main.0", on: node, dig).output == "\(address)\n10.0.1.9\n"
            }
            func nameserver() throws -> Int32 {
                let text = try String(contentsOfFile: "\(node.stateDirectory)/nameserver/pid", encoding: .utf8)
                return try #require(Int32(text.prefix { $0 != " " }))
            }
            let original = try nameserver()
            node.kill()
            #expect(try await resolves())
            try await node.start()
            #expect(try await resolves())
            await node.stop()
            #expect(try await resolves())
            try expectEqual(nameserver(), original)

            // New settings need a new process, as an upgrade does.
            node.flags += ["--domain", "apps.test"]
            try await node.start()
            try await eventually("the old nameserver has exited") {
                let isResolved = try await resolves()
                #expect(isResolved)
                return access("/proc/\(original)/ns/net", F_OK) != 0
            }
            try await expectEqual(node.lookUp("web.main.apps.test"), [address])

            for signal in [SIGKILL, SIGSTOP] {
                kill(try nameserver(), signal)
                try await eventually("the daemon replaces the nameserver") { try await resolves() }
            }

            let last = try nameserver()
            try await node.sctl("apps", "delete", "web")
            await node.stop()
            #expect(access("/proc/\(last)/ns/net", F_OK) != 0, "without containers, it stops with the daemon")
        }
    }

    @Test func replicaReachesItselfByServiceNameBeforeHealthy() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("webapp", WebApp.image()), cluster.nodes[0])
            try await node.start()
            let check = #"""
                , "health_check": {"command": ["/webapp", "get", "http://main:8080"], "start_interval": "200ms"}
                """#
            let app = shellApp("web", image, "exec /webapp serve 8080", check)
            try await node.sctl("apps", "create", "-f", node.file("web.json", app))
            try await eventually("it is healthy") {
                try await node.lookUp("tasks.web.main.stellar").isEmpty ? nil : true
            }
            // The container of `sctl run` is not a replica, so the name must lead to the service.
            try await node.sctl("run", "--rm", "web.main", "--", "/webapp", "get", "http://main:8080")
        }
    }

    /// The published port adds a masquerading rule, which must not make another app look like the trusted gateway.
    @Test func isolationHoldsThroughAServiceAddress() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            try await node.start()
            let servers = "httpd -p 80 -h /etc; httpd -f -p 8080 -h /etc"
            let app = shellApp("safe", image, servers, #", "networks": ["own"], "ports": ["81:80"]"#)
            try await node.sctl("apps", "create", "-f", node.file("safe.json", app))
            try await node.create("other", image, replicas: 1)
            let address = try #require(try await node.lookUp("safe.main.stellar").first)
            func reaches(_ port: Int, from container: String) async throws -> Bool {
                try await inNetwork(of: container, on: node, curl("\(address):\(port)/passwd", seconds: 3)).status == 0
            }
            // With and without br_netfilter.
            for setting in ["1", "0"] {
                _ = try await node.inside("sysctl", "--ignore", "net.bridge.bridge-nf-call-iptables=\(setting)")
                try await eventually("the published port works") {
                    let request = curl("\(node.address):81/passwd", seconds: 3)
                    return try await inNetwork(of: "other.main.0", on: node, request).status == 0
                }
                try await eventually("it reaches itself") { try await reaches(8080, from: "safe.main.0") }
                #expect(try await !reaches(80, from: "other.main.0"))
                // The address is not one of the host's, so it does not lead to the host's published ports.
                #expect(try await !reaches(81, from: "other.main.0"))
            }
        }
    }

    private func curl(_ url: String, seconds: Int = 20) -> [String] {
        ["curl", "-s", "--noproxy", "*", "-m", "\(seconds)", "http://\(url)"]
    }

    private func inNetwork(
        of container: String,
        on node: StellarCluster.Node,
        _ command: [String]
    ) async throws -> ChildProcess.Result {
        try await ChildProcess.run("nsenter", ["--net=\(node.stateDirectory)/ns/\(container)/net"] + command)
    }
}
