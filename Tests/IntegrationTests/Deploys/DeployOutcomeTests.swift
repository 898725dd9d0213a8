import StellarTestKit
import Testing

/// Checks a deploy's output and exit status, with real containers and a real proxy.
@Suite(.tags(.soak), .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy), .timeLimit(.minutes(10)))
struct DeployOutcomeTests {
    @Test func renamedServiceServesThroughoutAndWrongFilesAreRefused() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            try await cluster.haveRoutes()
            @Sendable func file(
                _ service: String,
                _ prefix: String = "",
                name: String = "compose.yaml",
                host: String = "shop.test"
            ) throws -> String {
                let text = """
                    name: shop
                    services:
                      \(service):
                        image: \(image)
                        command: sh -c 'echo \(service) > /tmp/index.html; \(prefix) httpd -f -h /tmp; exit 1'
                        stop_grace_period: 1ms
                        ports: [{published: 8080, target: 80, mode: ingress}]
                        x-ports: ["\(host):80/http"]
                        x-stellar: {placement_preference: {node_ids: [\(first.name)]}}
                    """
                return try first.file(name, text)
            }
            func pages() async throws -> Set<String> {
                [try await second.request("http://shop.test"), try await second.request("http://shop.test:8080")]
            }
            try await first.sctl("deploy", "-f", file("web"))
            let dies = try await first.run("-o", "json", "deploy", "--yes", "-f", file("www", "timeout 1"))
            #expect(
                dies.status == 9 && dies.output.contains("rolled_back") && dies.output.contains("shop.www.0"),
                "\(dies)"
            )
            try await expectEqual(pages(), ["web"])

            let other = try await first.run("deploy", "-f", file("www", name: "dev.yaml", host: "dev.test"))
            #expect(
                other.status == 7 && other.errors.contains("--allow removed-host")
                    && other.errors.contains("at shop.test"),
                "\(other)"
            )

            // The old replica stays for a node that cannot learn of the new one.
            await second.stop()
            async let renamed = first.run("deploy", "--yes", "-f", file("www", name: "new.yaml"))
            for _ in 0..<10 {
                try await expectEqual(pages(), ["web"])
                try await Task.sleep(for: .seconds(1))
            }
            try await second.start()
            try await expectStatus(renamed, 0)
            try await eventually("the new version serves") { try await pages() == ["www"] }
        }
    }

    @Test func removalThatBreaksAnotherServiceRollsBack() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await node.start()
            let script = #"printf 'GET / HTTP/1.0\r\n\r\n' | nc -w 2 api 80 || printf 'Status: 500 Error\n\n'"#
            try await ChildProcess.check("chmod", ["+x", node.file("proxy", "#!/bin/sh\n\(script)\n")])
            func deploy(backend: String) async throws -> ChildProcess.Result {
                let text = """
                    name: shop
                    services:
                      web:
                        image: \(image)
                        command: httpd -f -h /site
                        volumes: ["./proxy:/site/cgi-bin/index.cgi:ro"]
                        x-ports: ["shop.test:80/http"]
                      \(backend):
                        image: \(image)
                        command: sh -c 'echo hello > /tmp/index.html; exec httpd -f -h /tmp'
                        stop_grace_period: 1ms
                    """
                return try await node.run("deploy", "-f", node.file("compose.yaml", text))
            }
            let first = try await deploy(backend: "api")
            try #require(first.status == 0, "\(first)")
            let renamed = try await deploy(backend: "backend")
            #expect(renamed.status == 9 && renamed.errors.contains("rolled back"), "\(renamed)")
            try await expectEqual(node.request("http://shop.test"), "hello")
        }
    }

    /// Every other round is a first deploy. Without a watch period, only the nodes' confirmations delay the exit.
    @Test func newVersionServesThroughEveryNodeAtOnce() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            try await cluster.haveRoutes()
            for round in 0..<Soak.either(4, long: 100) {
                let node = cluster.nodes[round % 3]
                let text = """
                    name: shop
                    services:
                      web:
                        image: \(image)
                        command: sh -c 'echo \(round) > /tmp/index.html; exec httpd -f -h /tmp'
                        stop_grace_period: 1ms
                        ports: ["8080:80"]
                        x-ports: ["shop.test:80/http"]
                        x-stellar: {update: {min_healthy_time: 0s}}
                    """
                let urls = cluster.nodes.map { "\($0.address):8080 \($0.address)" }.joined(separator: " ")
                let deploy = "sctl --addr \(node.socket) deploy -f \(try node.file("compose.yaml", text))"
                let result = try await node.asUser("\(deploy) && curl -sSm 30 --noproxy '*' -H Host:shop.test \(urls)")
                #expect(result.output == String(repeating: "\(round)\n", count: 6), "\(result)")
                if round % 2 == 1 { try await node.sctl("rm", "shop") }
            }
        }
    }

    @Test func deployPrintsURLOrExplainsFailure() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let first = cluster.nodes[0]
            try await cluster.form()
            try await cluster.haveRoutes()
            func deploy(_ script: String, deadline: String = "5m") async throws -> ChildProcess.Result {
                let fields = """
                    , "node": "\(cluster.nodes[1].name)", "update": {"order": "stop_first", "progress_deadline": "\(deadline)"},
                    "endpoints": [{"service": "a", "host": "web.test", "port": 8080, "config": {"tls": true}},
                                  {"service": "b", "host": "no-such-name.example.org", "port": 8080}]
                    """
                return try await first.run(
                    "deploy",
                    "-f",
                    first.file("web.json", shellApp("web", image, script, fields))
                )
            }

            let slow = try await deploy(
                "echo version one; sleep 2; echo hi > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"
            )
            #expect(
                slow.status == 0 && slow.errors.contains("Deployed web.main: https://web.test (HTTP 200)"),
                "\(slow)"
            )
            // A busy machine may need the whole watch for the requests, but a name without a DNS record is never live.
            let live = slow.errors.split(separator: "\n").filter { $0.hasPrefix("web is live after") }
            #expect(live.count <= 1 && live.allSatisfy { $0.contains("s: https://web.test (watching") }, "\(slow)")
            #expect(slow.errors.contains("warning: cannot resolve no-such-name.example.org."), "\(slow)")

            let local = try await deploy(
                "seq 101 130; printf unfinished; exec httpd -f -p 127.0.0.1:8080",
                deadline: "10s"
            )
            #expect(local.status == 9 && local.errors.contains("listening on 127.0.0.1:8080"), "\(local)")
            let shown = local.errors.matches(of: /web.main.0 \| (\w+)/).map { String($0.1) }
            #expect(shown == (112...130).map { "\($0)" } + ["unfinished"], "\(local)")
            #expect(local.errors.contains("sctl logs web.main.0"), "\(local)")

            let crash = try await deploy("printf 'no newline'; exit 1")
            #expect(crash.status == 9 && crash.errors.contains("| no newline"), "\(crash)")

            let broken = try await deploy(
                "mkdir -p /tmp/cgi-bin; printf '#!/bin/sh\\\\necho Status: 500 Error; echo' > /tmp/cgi-bin/index.cgi; "
                    + "chmod +x /tmp/cgi-bin/index.cgi; exec httpd -f -p 8080 -h /tmp"
            )
            #expect(broken.status == 9 && broken.errors.contains("responded with status 500"), "\(broken)")
            try await eventually("the old version is back") {
                try await first.request("https://web.test") == "hi"
            }

            let log = try await first.sctl("logs", "web.main.0")
            #expect(log.hasPrefix("version one\n101\n") && log.contains("no newline"), "\(log)")

            let worker = try first.file("worker.json", shellApp("worker", image, "echo bye; sleep 2; exit 1", ""))
            for _ in 0..<2 {
                let looping = try await first.run("deploy", "-f", worker)
                #expect(looping.status == 9 && looping.errors.contains("| bye"), "\(looping)")
            }

            // This host gets no certificate, so the proxy cannot serve it yet.
            let endpoint = #", "endpoints": ["pending.example.org:8080/https"], "health_check": {"command": ["true"]}"#
            let hidden = shellApp("pending", image, "exec httpd -f -p 127.0.0.1:8080", endpoint)
            let pending = try await first.run("deploy", "-f", first.file("pending.json", hidden))
            #expect(pending.status == 9 && pending.errors.contains("cannot reach pending.main"), "\(pending)")

            cluster.nodes[1].kill()
            try await eventually("the node is down") {
                try await first.sctl("cluster", "nodes").contains("dead")
            }
            let stranded = try await deploy("exec httpd -f -p 8080 -h /tmp")
            #expect(stranded.status == 10 && stranded.errors.contains("no replica on a reachable node"), "\(stranded)")
        }
    }
}
