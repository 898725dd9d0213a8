import FoundationEssentials
import StellarCore
import StellarTestKit
import Testing

/// The HTTP API, a real Prometheus, and alerts to a real webhook, on a fourth host that watches three nodes.
@Suite(
    .tags(.full),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .prometheus),
    .timeLimit(.minutes(15))
)
struct MonitoringTests {
    private typealias Node = StellarCluster.Node

    private static let examples = Checkout.path("Examples/prometheus")
    private static let app = """
        name: shop
        services:
          - name: web
            image: busybox
            node: node-0
            stop_grace_period: 1ms
            endpoints: ["shop.test:80/http"]
            process: {args: [sh, -c, 'echo hello > /index.html; exec httpd -f -h /']}
        """
    /// Prints one line for each request.
    static let webhook = """
        from http.server import *
        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                print(self.command, self.path, self.rfile.read(int(self.headers["Content-Length"] or 0)), flush=True)
                self.send_response(302 if self.path == "/moved" else 204)
                self.send_header("Location", "/followed")
                self.end_headers()
            do_GET = do_POST
            def log_message(*arguments): pass
        ThreadingHTTPServer(("", 8000), Handler).serve_forever()
        """

    @Test func externalHostMonitorsCluster() async throws {
        try await StellarCluster.with(4, containerd: .shared) { cluster in
            let (nodes, watcher) = (Array(cluster.nodes.prefix(3)), cluster.nodes[3])
            _ = try await cluster.push("library/busybox", .busybox())
            for node in nodes {
                node.flags = node === nodes[0] ? [] : ["--peer", nodes[0].address]
                try await node.start()
            }
            for node in nodes { try await node.sees(nodes.map { ($0, "alive") }) }
            try await nodes[0].sctl("deploy", "-f", nodes[0].file("shop.yaml", Self.app))
            _ = try watcher.file("stellar-ca.pem", await nodes[0].sctl("access", "list", "--ca"))

            try await useAPI(of: nodes[0], from: watcher)
            try await scrape(nodes, from: watcher)
            try await receiveAlerts(of: cluster, on: watcher)
            try await keepGraphs(of: nodes[0], readFrom: watcher)

            // An app may publish the same port as the gateway.
            let console = Self.app + "\n    ports: [\"9001:80\"]"
            try await nodes[0].refuses("deploy", "-f", nodes[0].file("shop.yaml", console), saying: "control its node")
            try await nodes[0].sctl("deploy", "--allow", "privileges", "-f", nodes[0].file("shop.yaml", console))
            try await eventually("the app answers on port 9001", every: .milliseconds(300)) {
                let page = try await watcher.inside("curl", "-s", "--noproxy", "*", "http://\(nodes[0].address):9001/")
                return page.output == "hello\n"
            }
            try await expectValue(nodes[0].run("cluster", "health", "-o", "json").output) {
                $0.contains("hides the HTTP gateway")
            }
        }
    }

    private func start(_ command: [String], on host: Node, log: String) throws -> BackgroundProcess {
        try BackgroundProcess(host.wrapper[0], Array(host.wrapper.dropFirst()) + command, log: host.file(log, ""))
    }

    private func useAPI(of node: Node, from client: Node) async throws {
        func grant(_ arguments: String) async throws -> String {
            try await node.asUser("sctl --addr \(node.socket) access grant --token \(arguments)").output.filter {
                !$0.isNewline
            }
        }
        /// Returns the body, followed by the status.
        func call(_ path: String, token: String, _ options: String...) async throws -> String {
            let command = [
                "curl", "-sS", "--noproxy", "*", "--cacert", "\(client.directory)/stellar-ca.pem", "-w", "%{http_code}",
            ]
            let url = "https://\(node.address):9001\(path)"
            let result = try await client.inside(command + ["-H", "Authorization: Bearer \(token)", url] + options)
            return result.output + result.errors
        }
        let admin = try await grant("ops --role admin")
        for path in ["/v1/nodes", "/metrics", "/v1/watch", "/v1/openapi.json"] {
            try await expectValue(call(path, token: "")) { $0.hasSuffix("\"code\": 16\n}\n401") }
        }
        try await expectValue(call("/v1/nodes", token: admin)) {
            $0.contains(#""address": "\#(node.address):9000""#)
        }
        try await expectEqual(
            call("/v1/apps/shop/history", token: admin),
            node.sctl("history", "shop", "-o", "json") + "200"
        )
        try await expectValue(call("/v1/apps/none", token: admin)) { $0.hasSuffix("\"code\": 5\n}\n404") }
        try await expectEqual(call("/v1/apps", token: admin, "-X", "PUT"), "Method Not Allowed\n405")
        try await expectEqual(call("/v1/none", token: admin), "Not Found\n404")
        try await expectValue(call("/v1/login", token: "", "-d", String(repeating: "x", count: 5000))) {
            $0.hasSuffix("413")
        }
        try await expectValue(call("/v1/apps/shop/scale", token: admin, "-d", #"{"replicas": -1}"#)) {
            $0.hasSuffix("400")
        }

        // App-scoped logins are restricted as they are over gRPC, and the log names the caller.
        let other = try await grant("ci --role deploy --apps blog")
        for path in ["/v1/apps/shop/logs", "/v1/apps/shop/metrics", "/v1/events", "/metrics"] {
            try await expectValue(call(path, token: other), "\(path)") { $0.hasSuffix("403") }
        }
        try await expectValue(call("/v1/apps/shop/restart", token: other, "-X", "POST")) { $0.hasSuffix("403") }
        try await expectValue(call("/v1/apps/shop/restart", token: admin, "-X", "POST")) { $0.hasSuffix("200") }
        try await eventually("the call is logged") { node.logs("Restart", "admin ops") }

        // Revoking a token also ends its streams.
        try await expectValue(node.sctl("access", "list")) { $0.contains("ops") }
        let output = try client.file("stream", "")
        async let stream = call("/v1/watch", token: admin, "--no-buffer", "-o", output)
        try await eventually("the stream runs") {
            try String(contentsOfFile: output, encoding: .utf8).contains("event: apps")
        }
        try await node.sctl("access", "revoke", "ops")
        try await expectEqual(stream, "200")
        try await expectValue(call("/v1/apps", token: admin)) { $0.hasSuffix("401") }
    }

    private func scrape(_ nodes: [Node], from host: Node) async throws {
        _ = try host.file(
            "stellar.token",
            await nodes[0].sctl("access", "grant", "prometheus", "--role", "view", "--token")
        )
        for name in ["prometheus.yml", "rules.yml"] {
            let text = try String(contentsOfFile: "\(Self.examples)/\(name)", encoding: .utf8)
            _ = try host.file(name, text.replacing("10.0.1.33", with: nodes[1].address))
        }
        let checks = try await host.asUser(
            """
            promtool check config prometheus.yml
            sctl --addr \(nodes[1].socket) metrics --node node-0 > metrics; promtool check metrics < metrics; grep shop.web.0 metrics
            sed -i 's/15s/2s/; s|^ *- url: .*|&\\n        refresh_interval: 2s|' prometheus.yml
            """
        )
        try #require(checks.status == 0, "\(checks)")
        let flags = ["--config.file=\(host.directory)/prometheus.yml", "--storage.tsdb.path=\(host.directory)/tsdb"]
        let prometheus = try start(["prometheus"] + flags, on: host, log: "prometheus.log")
        defer { prometheus.kill() }

        for node in nodes {
            try await eventually("\(node.name) serves the app", every: .milliseconds(300)) {
                try await node.request("http://shop.test/") == "hello"
            }
            _ = try await node.request("http://shop.test/missing[1-7]")
        }
        for (query, value) in [
            ("sum(up)", "3"), (#"sum(stellar_http_requests_total{app="shop",code="4xx"})"#, "21"),
            (#"count(container_memory_working_set_bytes{name="shop.web.0",node="node-0"} > 0)"#, "1"),
            (#"min(stellar_service_replicas_ready{app="shop",service="web"})"#, "1"),
            (#"count(histogram_quantile(0.5, stellar_http_request_duration_seconds_bucket{app="shop"}) > 0)"#, "3"),
        ] {
            try await eventually("\(query) is \(value)", every: .milliseconds(500)) {
                let url = "http://127.0.0.1:9090/api/v1/query"
                let answer = try await host.inside(
                    "curl",
                    "-s",
                    "--noproxy",
                    "*",
                    "--data-urlencode",
                    "query=\(query)",
                    url
                )
                return answer.output.contains(",\"\(value)\"]")
            }
        }
    }

    /// - Parameter node: The only node with a replica, and so the only one that reports memory use.
    private func keepGraphs(of node: Node, readFrom host: Node) async throws {
        let script = """
            curl -s --noproxy '*' --cacert stellar-ca.pem --oauth2-bearer "$(cat stellar.token)" \
                https://\(node.address):9001/v1/apps/shop/metrics |
                python3 -c 'import json, sys; print(next(p["time"] for p in json.load(sys.stdin)["points"] if p.get("memory")))'
            """
        let firstSample = try await host.asUser(script).output
        try #require(!firstSample.isEmpty)
        node.kill()
        try await node.start()
        try await eventually("the graph still starts at \(firstSample)", every: .milliseconds(500)) {
            try await host.asUser(script).output == firstSample
        }
    }

    private func receiveAlerts(of cluster: StellarCluster, on host: Node) async throws {
        let nodes = Array(cluster.nodes.prefix(3))
        let server = try start(["python3", "-c", Self.webhook], on: host, log: "webhook.log")
        defer { server.kill() }
        func requests(_ texts: String...) throws -> [Substring] {
            try String(contentsOfFile: server.log, encoding: .utf8).split(separator: "\n").filter {
                texts.allSatisfy($0.contains)
            }
        }
        func waitFor(_ text: String) async throws {
            try await eventually(text, within: .seconds(300), every: .seconds(1)) { try requests(text).first }
        }
        let url = "http://\(host.address):8000"
        try await nodes[0].sctl("alerts", "add", "\(url)/secret-path")
        try await nodes[0].sctl("alerts", "add", "\(url)/beat", "--format", "heartbeat")
        try await waitFor("GET /beat")
        try await nodes[0].sctl("alerts", "test", host.address)
        try expectEqual(requests("POST /secret-path", "This is a test.").count, 1)
        try await expectValue(nodes[0].sctl("alerts", "list", "-o", "json")) { !$0.contains("secret-path") }

        // Neither a redirect nor another spelling of 127.0.0.1 leads to the node's own services.
        for (target, error) in [("\(url)/moved", "status 302"), ("http://anything.localhost:80/", "loopback")] {
            let name = try await nodes[0].sctl("alerts", "add", target, "-o", "name").filter { !$0.isNewline }
            try await expectValue(nodes[0].run("alerts", "test", name).errors) { $0.contains(error) }
            try await nodes[0].sctl("alerts", "rm", name)
        }
        try expectEmpty(requests("/followed"))

        // Cut off the node that sends, so that another has to take over. Both sides still reach the webhook.
        let lone = try #require(
            nodes.min { fingerprint(of: "alerts \($0.name)") < fingerprint(of: "alerts \($1.name)") }
        )
        for other in nodes where other !== lone {
            try await cluster.drop(from: lone, to: other)
            try await cluster.drop(from: other, to: lone)
        }
        let expected = ["Node \(lone.name) is down or unreachable.", "\(lone.name) can reach only 1 of 3 nodes."]
        for text in expected { try await waitFor("CRITICAL: \(text)") }
        try await cluster.heal()
        for text in expected { try await waitFor("RESOLVED (was: \(text)") }
        let events = try await nodes[0].sctl("events")
        for text in ["started", "is down", "is back"] {
            #expect(events.contains("node \(lone.name) \(text)"), "\(events)")
        }
        for text in expected {
            try expectEqual(requests("CRITICAL: \(text)").count, 1)
            try expectEqual(requests("RESOLVED (was: \(text)").count, 1)
        }
    }
}
