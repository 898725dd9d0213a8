import FoundationEssentials
import StellarTestKit
import Testing

/// The proxy with a real Caddy, on nodes with a network namespace each.
@Suite(
    .tags(.full, .soakNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy),
    .timeLimit(.minutes(15))
)
struct ProxyTests {
    @Test func everyNodeServesTheReplicasOfAllNodes() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            try await cluster.haveRoutes()
            let before = try await [first.steadyLeftovers(), second.steadyLeftovers()]
            try await expectValue(first.sctl("proxy", "list", "--status")) {
                $0.contains("no app has an http endpoint")
            }
            let app = try first.file("web.json", Self.app("web", image, host: "plain.test", replicas: 2))
            let safe = try first.file("safe.json", Self.app("safe", image, host: "*.safe.test", isSecure: true))
            try await first.sctl("apps", "create", "-f", app)
            try await first.sctl("apps", "create", "-f", safe)

            for node in cluster.nodes {
                try await node.serves("http://plain.test/", ["web.page.0", "web.page.1"])
                try await node.serves("https://www.safe.test/", ["safe.page.0"])
                let redirect = try await node.visit("http://www.safe.test/a?b=c")
                #expect(redirect == .init(status: 308, body: "https://www.safe.test/a?b=c"))
                try await expectEqual(node.visit("http://other.test/").status, 404)
                try await expectEqual(node.visit("http://\(node.address)/healthz"), .init(status: 200, body: "ok"))
                let list = try await node.sctl("proxy", "list").split(separator: "\n")
                #expect(list.count == 3 && list[2].hasPrefix("plain.test"), "\(list)")
                #expect(list[2].matches(of: /http:[^ ]*:8080 \(up: [0-9.]+[mµ]s\)/).count == 2, "\(list)")
            }

            // Changing an endpoint's options reloads Caddy.
            let changed = Self.app("web", image, host: "plain.test", replicas: 2)
                .replacing(#""tls": false"#, with: #""compress": true"#)
            try await first.sctl("apps", "create", "-f", first.file("web.json", changed))
            try await expectValue(first.unprotectedProxyAddresses()) { !$0.contains("refusing") }

            // A host belongs to one app.
            let thief = try second.file("thief.json", Self.app("thief", image, host: "plain.test"))
            let refused = try await second.run("apps", "create", "-f", thief)
            #expect(refused.status != 0 && refused.errors.contains("plain.test"), "\(refused)")
            #expect(refused.errors.contains("web"), "\(refused)")

            try await second.sctl("apps", "scale", "web.page", "0")
            try await eventually("nobody serves") {
                try await first.visit("http://plain.test/").status == 503
            }
            for name in ["web", "safe"] { try await first.sctl("apps", "delete", name) }
            try await eventually("nothing is left", every: .milliseconds(200)) {
                try await [first.leftovers(), second.leftovers()] == before
            }
            try await expectStatus(first.inside("curl", "-s", "http://127.0.0.1/"), 7, "the port is closed")
        }
    }

    /// Several services share a host name by path, and one of them requires a password.
    @Test func pathsOfOneHostHaveSeparateSettings() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await node.start()
            let hash = try await ChildProcess.check("caddy", ["hash-password", "--plaintext", "secret"])
            let settings = """
                "path": "/admin", "strip_path": true, "compress": true, "headers": {"X-Part": "admin"},
                "basic_auth": {"me": "\(hash.filter { !$0.isNewline })"}
                """
            let page = Self.app("web", image, host: "plain.test")
            let start = page.firstRange(of: "[{")?.upperBound ?? page.startIndex
            let end = page.ranges(of: "}]").last?.lowerBound ?? page.endIndex
            let admin = page[start..<end].replacing(#""page""#, with: #""admin""#)
                .replacing(#""tls": false"#, with: settings)
            let both = page.replacing("[{", with: "[{\(admin)}, {", maxReplacements: 1)
            try await node.sctl("apps", "create", "-f", try node.file("web.json", both))
            try await node.serves("http://plain.test/", ["web.page.0"])
            try await node.serves("http://me:secret@plain.test/admin/", ["web.admin.0"])
            for place in ["/admin", "/admin/", "/ADMIN/", "//admin/", "/%61dmin/", "/x/../admin/"] {
                try await expectValue(node.visit("http://plain.test\(place)"), "\(place)") { $0.status != 200 }
            }
            try await expectEqual(node.visit("http://plain.test/administration").status, 404, "the page's own")
            let list = try await node.sctl("proxy", "list", "--status")
            #expect(list.contains("plain.test/admin "), "\(list)")

            // Raw Caddy directives cover settings that have no field in the app file.
            func app(_ directives: String) throws -> String {
                let page = Self.app("free", image, host: "free.test")
                return try node.file("free.json", page.replacing(#""tls": false"#, with: #""caddy": [\#(directives)]"#))
            }
            let refused = try await node.run("apps", "create", "-f", try app(#""redirr /a /b""#))
            #expect(
                refused.status != 0 && refused.errors.contains("redirr") && refused.errors.contains("free.test"),
                "\(refused)"
            )
            let other = try await node.run("apps", "create", "-f", try app(#""}", ":81 {", "respond x""#))
            #expect(other.errors.contains("only directives that handle requests"), "\(other)")
            try await node.sctl("apps", "create", "-f", try app(#""respond /teapot 418", "rewrite /other/* /""#))
            for path in ["", "other/x"] { try await node.serves("http://free.test/\(path)", ["free.page.0"]) }
            try await expectEqual(node.visit("http://free.test/teapot").status, 418)

            // The page of an app without replicas speaks neither TLS nor HTTP/2 by itself.
            for upstream in ["https", "h2c"] {
                let app = Self.app(upstream, image, host: "\(upstream).test")
                    .replacing(#""tls": false"#, with: #""upstream": "\#(upstream)""#)
                // This server does not speak that protocol either, so the deploy fails, but the app stays.
                let deploy = try await node.run("apps", "create", "-f", try node.file("\(upstream).json", app))
                #expect(deploy.status == 9 && deploy.errors.contains("the proxy cannot reach"), "\(deploy)")
                try await node.sctl("apps", "scale", "\(upstream).page", "0")
                try await eventually("\(upstream): 503, and when to try again") {
                    let answer = try await node.inside(
                        ["curl", "-s", "-i", "-m", "9", "-H", "Host: \(upstream).test", "http://127.0.0.1/"]
                    )
                    return answer.output.contains(" 503 ") && answer.output.contains("Retry-After")
                }
            }
        }
    }

    /// An invalid certificate is reported, and does not affect other apps.
    @Test func userProvidedCertificatesAreServed() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await node.start()
            let authority = try await TestAuthority(directory: node.directory)
            let own = try await authority.issue(
                "own",
                names: ["DNS:own.org", "DNS:*.own.test", "DNS:listed.test"],
                for: .server
            )
            func tls(_ key: String) -> String { #""tls": {"certificate": "\#(own.certificate)", "key": "\#(key)"}"# }
            for (name, key) in [("own", own.key), ("bad", own.certificate)] {
                let app = Self.app(name, image, host: "\(name).org").replacing(#""tls": false"#, with: tls(key))
                try await node.sctl("apps", "create", "-f", try node.file("\(name).json", app))
            }
            let options = ["-s", "-m", "5", "--connect-to", "::127.0.0.1", "--cacert", authority.certificate]
            let request = ["curl"] + options + ["https://own.org/"]
            try await eventually("it is served with its certificate") {
                let page = try await ChildProcess.run(node.wrapper[0], Array(node.wrapper.dropFirst()) + request)
                return page.output == "own.page.0\n"
            }
            let health = try await node.run("cluster", "health")
            #expect(health.errors.contains("bad.org has no certificate"), "\(health)")
            try await node.serves("https://bad.org/", ["bad.page.0"])

            // The first certificate also matches the hosts of these apps.
            func deploy(_ name: String, host: String, tls: String) async throws -> ChildProcess.Result {
                let app = Self.app(name, image, host: host).replacing(#""tls": false"#, with: tls)
                return try await node.run("apps", "create", "-f", node.file("\(name).json", app))
            }
            let second = try await authority.issue("second", names: ["DNS:*.own.test"], for: .server)
            let files = tls(second.key).replacing(own.certificate, with: second.certificate)
            for (name, setting, expected) in [("files", files, "CN=second"), ("auto", #""tls": true"#, "CN=Stellar")] {
                try await expectStatus(deploy(name, host: "\(name).own.test", tls: setting), 0)
                try await eventually("\(name) has its own certificate") {
                    try await node.inside(["curl", "-kv"] + options + ["https://\(name).own.test/"]).errors.contains(
                        expected
                    )
                }
            }
            try await expectValue(deploy("listed", host: "listed.test", tls: #""tls": true"#)) {
                $0.status != 0 && $0.errors.contains("also lists listed.test")
            }
        }
    }

    @Test func noRequestFailsWhileDaemonsAndReplicasChange() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            try await cluster.haveRoutes()
            let app = try first.file("web.json", Self.app("web", image, host: "plain.test", replicas: 3))
            try await first.sctl("apps", "create", "-f", app)
            for node in cluster.nodes {
                try await node.serves("http://plain.test/", ["web.page.0", "web.page.1", "web.page.2"])
            }
            let visitors = try cluster.nodes.map { try Visitor($0, "http://plain.test/") }

            // The two-second request finishes before its replica is stopped.
            async let slow = first.visit("http://plain.test/cgi-bin/slow")
            try await Task.sleep(for: .milliseconds(300))
            try await second.sctl("apps", "restart", "web")
            try await expectEqual(slow, .init(status: 200, body: "slow"))

            // Deploy a new version of the app.
            let changed = Self.app("web", image, host: "plain.test", replicas: 3, version: 2)
            try await second.sctl("apps", "create", "-f", second.file("web2.json", changed))

            first.kill()
            try await Task.sleep(for: .seconds(1))
            try await first.start()
            try await first.sctl("apps", "scale", "web.page", "1")
            await second.stop()
            try await second.start()
            try await first.sctl("apps", "scale", "web.page", "4")

            for visitor in visitors {
                let (count, failures) = try await visitor.stop()
                #expect(count > 50 && failures == [], "\(visitor.node.name): \(count) requests: \(failures)")
            }

            // A proxy without its daemon cannot get new settings, and the deploy says so.
            second.kill()
            let compressed = Self.app("other", image, host: "other.test", replicas: 0)
                .replacing(#""tls": false"#, with: #""compress": true"#)
            let deploy = try await first.run("apps", "create", "-f", first.file("other.json", compressed))
            #expect(deploy.errors.contains("warning: \(second.name): no response"), "\(deploy)")
        }
    }

    @Test func proxyRecoversFromFailures() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            // Another web server is using the port.
            let other = try BackgroundProcess(
                node.wrapper[0],
                Array(node.wrapper.dropFirst()) + ["busybox", "httpd", "-f", "-p", "80", "-h", node.directory],
                log: "\(node.directory)/httpd.log"
            )
            try await node.start()
            let app = try node.file("web.json", Self.app("web", image, host: "plain.test"))
            let deploy = try await node.run("apps", "create", "-f", app)
            #expect(deploy.errors.contains("port 80 is in use by busybox"), "\(deploy)")
            try await eventually("the status names the other server") {
                try await node.sctl("proxy", "list", "--status").contains("port 80 is in use by busybox")
            }
            let health = try await node.run("cluster", "health")
            #expect(health.status != 0 && health.errors.contains("port 80 is in use by busybox"), "\(health)")

            // The daemon cannot name the owner of a socket that does not listen, so it reports the failure to bind.
            let hold =
                "import socket, time; s = socket.socket(); s.bind(('', 443)); print('held', flush=True); time.sleep(600)"
            let holder = try BackgroundProcess(
                node.wrapper[0],
                Array(node.wrapper.dropFirst()) + ["/usr/bin/python3", "-c", hold],
                log: "\(node.directory)/holder.log"
            )
            try await eventually("the port is held") {
                try String(contentsOfFile: "\(node.directory)/holder.log", encoding: .utf8).contains("held")
            }
            other.kill()
            try await eventually("the status has Caddy's error") {
                try await node.sctl("proxy", "list", "--status").contains("address already in use")
            }
            for command in [try await node.run("cluster", "health"), try await node.run("apps", "create", "-f", app)] {
                #expect(command.errors.contains("address already in use"), "\(command)")
            }
            #expect(!node.logs("proxy started"))
            holder.kill()
            try await node.serves("http://plain.test/", ["web.page.0"])

            // In the last two cases, Caddy hangs or loses its socket.
            for (program, fault) in [
                ("caddy", "kill -9"), ("stellar", "kill -9"), ("caddy", "kill -STOP"), ("caddy", "rm"),
            ] {
                let process = try #require(try await node.proxyProcess(program))
                let argument = fault == "rm" ? "\(node.stateDirectory)/proxy/admin/admin.sock" : "\(process)"
                _ = try await ChildProcess.check("sh", ["-c", "\(fault) \(argument)"])
                try await eventually("another \(program) runs") {
                    let new = try await node.proxyProcess(program)
                    return new != nil && new != process
                }
                try await node.serves("http://plain.test/", ["web.page.0"])
            }
            try await eventually("the proxy is stable", every: .milliseconds(500)) {
                try await !"\(node.run("proxy", "list", "--status"))".contains("keeps restarting")
            }

            // Requests wait while the nameserver restarts. Caddy's cached replicas expire during the pause.
            let patient = Self.app("patient", image, host: "patient.test")
                .replacing(#""tls": false"#, with: #""proxy_try_duration": "20s""#)
            try await node.sctl("apps", "create", "-f", try node.file("patient.json", patient))
            let nameserver = try #require(try await node.proxyProcess("stellar"))
            try await ChildProcess.check("kill", ["-KILL", "\(nameserver)"])
            try await Task.sleep(for: .milliseconds(150))
            try await expectEqual(node.visit("http://patient.test/").status, 200)
        }
    }

    /// An app whose replicas respond with their name, and slowly at `/cgi-bin/slow`.
    private static func app(
        _ name: String,
        _ image: String,
        host: String,
        replicas: Int = 1,
        isSecure: Bool = false,
        version: Int = 1
    ) -> String {
        let slow =
            #"printf '%s\\n' '#!/bin/sh' 'head -c ${CONTENT_LENGTH:-0} >/dev/null' 'sleep 2' 'echo Content-Type: text/plain' echo 'echo slow' > slow"#
        let commands = [
            "mkdir -p /tmp/www/cgi-bin", "echo $HOSTNAME > /tmp/www/index.html", "cd /tmp/www/cgi-bin", slow,
            "sed /sleep/d slow > post", "chmod +x slow post", "exec httpd -f -p 8080 -h /tmp/www",
        ]
        return """
            {"name": "\(name)", "services": [{
                "name": "page", "image": "\(image)", "replicas": \(replicas), "stop_grace_period": "200ms",
                "process": {"args": ["sh", "-c", "\(commands.joined(separator: " && "))"], "env": ["VERSION=\(version)"]},
                "update": {"min_healthy_time": "1s"},
                "endpoints": [{"service": "http", "protocol": "http", "host": "\(host)", "port": 8080,
                               "config": {"tls": \(isSecure)}}]
            }]}
            """
    }
}

/// Sends requests in two loops: one with GET and one with POST.
private struct Visitor {
    let node: StellarCluster.Node
    /// The loops stop when this value is released.
    private let loops: [BackgroundProcess]
    private var file: String { "\(node.directory)/visits" }

    init(_ node: StellarCluster.Node, _ url: String) throws {
        self.node = node
        let file = "\(node.directory)/visits"
        // Starting curl for each request would keep two cores busy.
        let script = #"""
            import http.client, os, sys, time
            file, url, body = sys.argv[1:]
            _, _, host, path = url.split('/', 3)
            while not os.path.exists(file + '.end'):
                connection = http.client.HTTPConnection('127.0.0.1', timeout=20)
                try:
                    connection.request('POST' if body else 'GET', '/' + path, body or None, {'Host': host})
                    response = connection.getresponse()
                    response.read()
                    result = response.status
                except Exception as error:
                    result = repr(error)
                connection.close()
                with open(file, 'a') as visits:
                    visits.write(f'{result}\n')
                time.sleep(0.05)
            """#
        let requests: [[String]] = [[url, ""], ["\(url)cgi-bin/post", "body"]]
        loops = try requests.map { request in
            let command = node.wrapper + ["/usr/bin/python3", "-c", script, file] + request
            return try BackgroundProcess(command[0], Array(command.dropFirst()), log: "\(file).log")
        }
    }

    /// The number of requests, and the lines of those that failed.
    func stop() async throws -> (Int, [String]) {
        try TemporaryDirectory.write([], to: "\(file).end")
        try await Task.sleep(for: .seconds(1))
        let text = FileManager.default.contents(atPath: file).map { String(decoding: $0, as: UTF8.self) } ?? ""
        let lines = text.split(separator: "\n").map(String.init)
        return (lines.count, lines.filter { !$0.hasPrefix("200") })
    }
}

extension StellarCluster.Node {
    fileprivate struct Page: Hashable {
        var status: Int
        /// The body without trailing whitespace, or the target of a redirect.
        var body: String
    }

    /// Requests a page from this node's proxy, trusting the proxy's own CA.
    fileprivate func visit(_ url: String) async throws -> Page {
        let authority = "\(dataDirectory)/proxy/storage/pki/authorities/local/root.crt"
        let trust = url.hasPrefix("https") ? ["--cacert", authority] : []
        let options = ["curl", "-s", "-m", "20", "--connect-to", "::127.0.0.1", "-w", "\n%{http_code} %{redirect_url}"]
        let arguments = Array(wrapper.dropFirst()) + options + trust + [url]
        let lines = try await ChildProcess.run(wrapper[0], arguments).output.split(separator: "\n").map(String.init)
        let end = (lines.last ?? "").split(separator: " ").map(String.init)
        let status = end.first.flatMap { Int($0) } ?? 0
        return Page(status: status, body: end.count > 1 ? end[1] : lines.dropLast().joined(separator: "\n"))
    }

    /// Waits until the proxy has answered with each of these replicas.
    fileprivate func serves(_ url: String, _ replicas: Set<String>) async throws {
        var missing = replicas
        var last = Page(status: 0, body: "")
        do {
            try await eventually("\(name) serves \(url)", within: .seconds(60)) {
                last = try await visit(url)
                if last.status == 200 { missing.remove(last.body) }
                return missing.isEmpty
            }
        } catch {
            Issue.record("\(url): \(missing) missing, last response \(last)")
            throw error
        }
    }

    /// The PID of one of this node's proxy processes.
    fileprivate func proxyProcess(_ program: String) async throws -> Int32? {
        let file = program == "caddy" ? "proxy/caddy.pid" : "nameserver/pid"
        let text = FileManager.default.contents(atPath: "\(stateDirectory)/\(file)") ?? Data()
        return String(decoding: text, as: UTF8.self).split(separator: " ").first.flatMap { Int32($0) }
    }
}

extension StellarCluster.Node {
    /// The proxy's addresses that root or Caddy's user can bind, one per line.
    func unprotectedProxyAddresses() async throws -> String {
        let port = try String(contentsOfFile: "\(stateDirectory)/proxy/port", encoding: .utf8)
        let probe = Checkout.path("Tests/IntegrationTests/probes/take-ports.py")
        let result = try await inside("/usr/bin/python3", probe, port)
        try #require(result.status == 0, "\(result)")
        return result.output
    }
}
