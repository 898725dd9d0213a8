import FoundationEssentials
import StellarTestKit
import Testing

/// Sends streaming traffic and malicious requests through a real Caddy.
@Suite(
    .tags(.full, .soak, .soakNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .memberlist),
    .timeLimit(.minutes(15))
)
struct ProxyProtocolTests {
    private static func endpoint(_ host: String, _ port: Int = 8080, _ config: String = #""tls": true"#) -> String {
        #"{"service": "http", "protocol": "http", "host": "\#(host)", "port": \#(port), "config": {\#(config)}}"#
    }

    private func create(
        _ name: String,
        _ image: String,
        _ endpoints: [String],
        port: Int = 8080,
        replicas: Int = 1,
        on node: StellarCluster.Node
    ) async throws {
        let more = """
            , "replicas": \(replicas), "update": {"min_healthy_time": "1s"}, "drain_timeout": "3s",
            "endpoints": [\(endpoints.joined(separator: ","))]
            """
        let app = shellApp(name, image, "exec /webapp serve \(port)", more)
        try await node.sctl("apps", "create", "-f", node.file("\(name).json", app))
    }

    private func serves(_ url: String, _ text: String = "HTTP/1.1 false", on node: StellarCluster.Node) async throws {
        try await eventually("\(node.name) serves \(url)") { try await node.request(url) == text }
    }

    @Test func proxyForwardsStreamsAndBlocksAttacks() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, program) = (try await cluster.push("webapp", WebApp.image()), try await WebApp.program())
            let node = cluster.nodes[0]
            try await node.start()
            let endpoints = [
                Self.endpoint("web.test"), Self.endpoint("h2c.test", 8080, #""upstream": "h2c""#),
                Self.endpoint("https.test", 8443, #""upstream": "https", "insecure_skip_verify": true"#),
            ]
            try await create("web", image, endpoints, on: node)
            try await serves("https://web.test/", on: node)
            try await serves("http://h2c.test/", "HTTP/2.0 false", on: node)
            try await serves("http://https.test/", "HTTP/1.1 true", on: node)
            try await expectEqual(node.request("http://https.test/forwarded"), "https.test http 127.0.0.1")

            let size = Soak.either(100_000_000, long: 5_000_000_000)
            let streams = try await node.inside(program, "streams", "web.test", "\(size)")
            #expect(streams.output == "echo\ndata: first\n\(size)\n", "\(streams)")
            let attacks = try await node.inside(program, "attack", "web.test")
            let statuses = attacks.output.split(separator: "\n").compactMap { Int($0) }
            #expect(attacks.status == 0 && statuses == [400, 404, 404, 404, 400, 431, 400, 200], "\(attacks)")
            try await expectValue(node.sctl("logs", "web")) { !$0.contains("smuggled") }
            let log = try String(contentsOfFile: "\(node.dataDirectory)/proxy/logs/caddy.log", encoding: .utf8)
            #expect(!log.contains("tls.obtain"), "nothing is ordered for a name that is a path")

            // Adding a thousand host names does not change Caddy's configuration.
            let configuration = try await node.sctl("proxy", "config")
            try await create("many", image, (1...1000).map { Self.endpoint("h\($0).test") }, on: node)
            for number in [1, 500, 1000] { try await serves("https://h\(number).test/", on: node) }
            try await expectEqual(node.sctl("proxy", "config"), configuration)
        }
    }

    @Test func endpointSettingsTakeEffect() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("webapp", WebApp.image()), cluster.nodes[0])
            node.flags = ["--proxy-acme-directory", "https://127.0.0.1:1/directory"]
            try await node.start()
            let settings = """
                "limits": "1KB", "timeouts": "1s", "compress": true, "headers": {"X-Part": "page"},
                "proxy_upstream_headers": {"X-Echo": "\(String(repeating: "echo", count: 200))"}
                """
            // No public CA issues certificates for these names.
            let names = ["nas", "a.b.c.d.e.f.test"]
            try await create(
                "web",
                image,
                [Self.endpoint("web.test", 8080, settings)] + names.map { Self.endpoint($0) },
                on: node
            )
            for name in names { try await serves("https://\(name)/", on: node) }
            try await serves("http://web.test/", on: node)
            let page = try await node.request("http://web.test/echo", "-i", "--compressed")
            for part in ["X-Part: page", "Content-Encoding: ", "echoecho"] { #expect(page.contains(part), "\(page)") }
            for chunked in [[], ["-H", "Transfer-Encoding: chunked"]] {
                for (bytes, expected) in [(900, "900 200"), (1100, " 413")] {
                    let options = [
                        "-s", "-H", "Host: web.test", "-w", " %{http_code}", "-d", String(repeating: "x", count: bytes),
                    ]
                    let answer = try await node.inside(["curl", "http://127.0.0.1/upload"] + options + chunked).output
                    #expect(answer.hasSuffix(expected), "\(bytes) bytes \(chunked): \(answer)")
                }
            }
            try await expectValue(node.request("http://web.test/silent", "-d", "", "-w", "%{http_code}")) {
                $0.hasSuffix("504")
            }
        }
    }

    /// Clients in the cluster resolve the name of a service for each request.
    @Test func requestsByDNSNameSucceedDuringRollout() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let (image, first) = (try await cluster.push("webapp", WebApp.image()), cluster.nodes[0])
            try await cluster.form()
            try await cluster.haveRoutes()
            func deploy(_ name: String, _ command: String, _ more: String = "") async throws {
                try await first.sctl(
                    "apps",
                    "create",
                    "-f",
                    first.file("app.json", shellApp(name, image, command, more))
                )
            }
            let more = #", "replicas": 4, "update": {"min_healthy_time": "1s", "max_parallel": 2}"#
            let check = #", "health_check": {"type": "tcp", "port": 8080, "interval": "200ms"}"#
            try await deploy("web", "V=1 exec /webapp serve 8080", more + check)
            try await deploy("client", "exec /webapp resolve web.main.stellar:8080", #", "restart": false"#)
            try await eventually("the clients run") {
                try await first.sctl("logs", "client").contains("ready")
            }
            try await deploy("web", "V=2 exec /webapp serve 8080", more + check)
            try await first.sctl("apps", "restart", "web")
            try await first.sctl("apps", "scale", "web", "1")
            let output = try await first.sctl("logs", "client")
            #expect(output.split(separator: "\n").count == 1, "\(output.prefix(2000))")
        }
    }

    @Test func connectionsSurviveDeployThatChangesPort() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("webapp", WebApp.image())
            let (first, front) = (cluster.nodes[0], cluster.nodes[2])
            try await cluster.form()
            try await cluster.haveRoutes()
            try await create("chat", image, [Self.endpoint("chat.test")], on: first)
            try await create("web", image, [Self.endpoint("web.test")], replicas: 2, on: first)
            for host in ["web", "chat"] { try await serves("https://\(host).test/", on: front) }
            let load = try await WebApp.load("web.test", socketsTo: "chat.test", from: front) {
                try await create("web", image, [Self.endpoint("web.test", 9090)], port: 9090, replicas: 2, on: first)
                try await first.sctl("apps", "restart", "web")
                try await first.sctl("apps", "scale", "web", "1")
                try await first.sctl("apps", "scale", "chat", "2")
            }
            #expect(load.requests > 20 && load.failed == 0 && load.closed == 0, "\(load)")
        }
    }

    /// A package manager replaces the binary some time before it restarts the daemon.
    @Test func brokenBinaryOnDiskDoesNotAffectRunningProxy() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("webapp", WebApp.image())
            let node = cluster.nodes[0]
            try await BuiltProduct.installDaemon(in: node.directory)
            node.usePrograms(in: node.directory)
            try await cluster.form()
            try await create("web", image, [Self.endpoint("web.test")], replicas: 1, on: node)
            try await serves("https://web.test/", on: node)
            let load = try await WebApp.load("web.test", socketsTo: "web.test", from: node) {
                try await ChildProcess.check("install", ["/bin/false", "\(node.directory)/stellar"])
                // Long enough for the daemon to check its processes, and for Caddy's DNS cache to expire.
                try await Task.sleep(for: .seconds(8))
            }
            #expect(load.requests > 0 && load.failed == 0, "\(load)")
        }
    }

    /// The nodes start from a copy of the binaries, so that the restart is also an upgrade.
    @Test func upgradeUnderLoadKeepsProxiesAndContainers() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("webapp", WebApp.image())
            let (first, late) = (cluster.nodes[0], cluster.nodes[2])
            try await BuiltProduct.installDaemon(in: first.directory)
            for node in cluster.nodes { node.usePrograms(in: first.directory) }
            try await cluster.form()
            try await cluster.haveRoutes()
            try await create("web", image, [Self.endpoint("web.test")], replicas: 3, on: first)
            for node in cluster.nodes { try await serves("https://web.test/", on: node) }
            // A proxy restarts when it adopts the cluster's CA for private names.
            let root = "\(first.dataDirectory)/proxy/storage/pki/authorities/local/root.crt"
            let curl = [
                "curl", "-s", "-m", "5", "--noproxy", "*", "--cacert", root, "--resolve", "web.test:443:127.0.0.1",
            ]
            try await cluster.settle()
            for node in cluster.nodes {
                try await eventually("the proxies share a CA") {
                    try await node.inside(curl + ["https://web.test/"]).status == 0
                }
            }
            func proxies() throws -> [String] {
                try cluster.nodes.map {
                    try String(contentsOfFile: "\($0.stateDirectory)/proxy/caddy.pid", encoding: .utf8)
                }
            }
            func tasks() async throws -> [String] {
                [try await first.ctr("tasks", "ls"), try await late.ctr("tasks", "ls")]
            }
            let before = try await tasks()
            let caddies = try proxies()
            let upgrade = try await WebApp.load("web.test", socketsTo: "web.test", from: first) {
                for node in cluster.nodes {
                    await node.stop()
                    node.usePrograms(in: nil)
                    try await node.start()
                    try await cluster.seeEachOther()
                }
            }
            #expect(upgrade.failed + upgrade.closed == 0, "\(upgrade)")
            try await eventually("each node has the new nameserver alone") {
                let found = try await ChildProcess.run(
                    "pgrep",
                    ["-af", "nameserver --directory \(cluster.directory)/"]
                )
                let commands = found.output.split(separator: "\n")
                let upgraded = BuiltProduct.path("stellar")
                return commands.count == 3 && commands.allSatisfy { $0.contains(upgraded) }
            }
            try await expectEqual(tasks(), before)
            try expectEqual(proxies(), caddies)

        }
    }

    @Test func removingANodeWithARotationReplacesTheCAOfAllProxies() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("webapp", WebApp.image())
            let (first, removed) = (cluster.nodes[0], cluster.nodes[2])
            try await cluster.form()
            try await cluster.haveRoutes()
            try await create("web", image, [Self.endpoint("web.test")], replicas: 3, on: first)
            func isTrusted(_ node: StellarCluster.Node, byRootOf holder: StellarCluster.Node) async throws -> Bool {
                let root = "\(holder.dataDirectory)/proxy/storage/pki/authorities/local/root.crt"
                let options = [
                    "-s", "-m", "5", "--noproxy", "*", "--cacert", root, "--resolve", "web.test:443:127.0.0.1",
                ]
                return try await node.inside(["curl"] + options + ["https://web.test/"]).status == 0
            }
            for node in cluster.nodes {
                try await eventually("the proxies share a CA") {
                    try await isTrusted(node, byRootOf: removed)
                }
            }
            await removed.stop()
            try await first.sctl("node", "remove", "--gone", "--force", "--rotate", removed.name)
            for node in cluster.nodes.dropLast() {
                try await eventually("\(node.name) uses the new CA") {
                    guard try await !isTrusted(node, byRootOf: removed) else { return false }
                    return try await isTrusted(node, byRootOf: first)
                }
            }
        }
    }

    /// Caddy finds replicas through SRV records. An attacker who could forge them would receive the requests for any
    /// host.
    @Test func proxyDNSRecordsCannotBeForged() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("webapp", WebApp.image())
            let (node, stranger) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            try await create("web", image, [Self.endpoint("web.test")], on: node)
            try await serves("https://web.test/", on: node)
            let port = try String(contentsOfFile: "\(node.stateDirectory)/proxy/port", encoding: .utf8)
            let connect = "from socket import *; socket(AF_UNIX, SOCK_SEQPACKET).connect('names.sock')"
            let asUser = ["env", "-C", "\(node.stateDirectory)/proxy", "setpriv", "--reuid=65534"]
            try await expectValue(node.inside(asUser + ["/usr/bin/python3", "-c", connect]).errors) {
                $0.contains("Permission denied")
            }
            // A local user cannot bind the port of the proxy's internal servers, even on an address on which it is free.
            let bind = "import socket; socket.socket().bind(('127.0.0.9', \(port)))"
            try await expectValue(node.inside("setpriv", "--reuid=65534", "/usr/bin/python3", "-c", bind).errors) {
                $0.contains(
                    "Permission denied"
                )
            }
            // An app cannot publish it.
            let thief = shellApp("thief", image, "sleep 600", #", "ports": ["127.0.0.1:\#(port):80"]"#)
            let refused = try await node.run("apps", "create", "-f", node.file("thief.json", thief))
            #expect(refused.status != 0 && refused.errors.contains(port), "\(refused)")
            // A neighbour's packets do not reach the node's loopback.
            let route = """
                echo 1 > /proc/sys/net/ipv4/conf/eth0/route_localnet; ip address flush dev lo
                ip route add 127.0.0.1 via \(node.address)
                """
            try await requireStatus(stranger.inside("sh", "-ec", route), 0)
            let query = [
                "/usr/bin/python3", "-c", "import socket; socket.create_connection(('127.0.0.1', \(port)), 2)",
            ]
            try await expectStatus(node.inside(query), 0)
            try await expectValue(stranger.inside(query).errors) { $0.contains("timed out") }
        }
    }

    @Test func nodeFollowsTheInstalledCaddy() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("webapp", WebApp.image()), cluster.nodes[0])
            // Debian installs Caddy in /usr/bin, so leave that out of PATH.
            node.useSandbox(["env", "PATH=\(node.directory):/usr/sbin"])
            node.flags += ["--public-addr", node.address]
            try await node.start()
            func says(_ text: String) async throws {
                try await eventually(text) {
                    try await "\(node.run("proxy", "list", "--status"))".contains(text)
                }
            }
            let app = shellApp("web", image, "exec /webapp serve 8080", #", "endpoints": ["web.test:8080/https"]"#)
            let deploy = try await node.run("deploy", "-f", node.file("web.json", app))
            #expect(deploy.status == 10 && deploy.errors.contains("the proxy is not running"), "\(deploy)")
            try await says("apt install caddy")
            try await ChildProcess.check("chmod", ["+x", node.file("caddy", "#!/bin/sh\necho v2.5.0\n")])
            try await expectStatus(node.run("apps", "scale", "web", "2"), 10)
            try await says("2.5.0 is too old")

            // The second copy has the same version number, like a distribution's security update.
            let pidFile = "\(node.stateDirectory)/proxy/caddy.pid"
            for _ in 0..<2 {
                let before = try? String(contentsOfFile: pidFile, encoding: .utf8)
                let install = #"cp "$(command -v caddy)" "$0.new" && mv "$0.new" "$0""#
                try await ChildProcess.check("sh", ["-c", install, "\(node.directory)/stellar-caddy"])
                try await eventually("a new Caddy runs", within: .seconds(120)) {
                    (try? String(contentsOfFile: pidFile, encoding: .utf8)) != before
                }
                try await serves("https://web.test/", on: node)
            }
            let isOutdated = try await ChildProcess.check("caddy", ["version"]).contains("2.6.")
            try await expectEqual(node.request("https://web.test/", "-I").contains("h3="), !isOutdated)
            try await eventually("only an outdated Caddy causes a warning") {
                try await "\(node.run("cluster", "health"))".contains("lacks security fixes") == isOutdated
            }
            try await ChildProcess.check("install", ["/bin/false", "\(node.directory)/stellar-caddy"])
            try await eventually("a broken binary causes a warning") {
                try await "\(node.run("cluster", "health"))".contains("cannot restart")
            }
            try await serves("https://web.test/", on: node)
        }
    }
}
