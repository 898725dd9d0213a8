import FoundationEssentials
import StellarTestKit
import Testing

/// How the proxy treats requests when apps restart or fail, when settings are invalid, and behind another proxy.
@Suite(
    .tags(.full, .soakNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .memberlist),
    .timeLimit(.minutes(15))
)
struct ProxyRequestTests {
    private struct Lab {
        var node: StellarCluster.Node
        var image: String

        /// - Parameter endpoints: Each host name with the members of its `config`.
        @discardableResult
        func deploy(
            _ name: String,
            _ endpoints: KeyValuePairs<String, String>,
            replicas: Int = 1,
            startingWith command: String = "true",
            fields more: String = ""
        ) async throws -> ChildProcess.Result {
            let list = endpoints.map {
                #"{"service": "http", "protocol": "http", "host": "\#($0)", "port": 8080, "config": {\#($1)}}"#
            }
            let fields = """
                , "replicas": \(replicas), "update": {"min_healthy_time": "1s"}, "endpoints": [\(list.joined(separator: ","))]
                """
            let app = shellApp(name, image, "\(command); exec /webapp serve 8080", fields + more)
            return try await node.run("apps", "create", "-f", node.file("\(name).json", app))
        }

        /// Returns the response's body and status, separated by a space. Does not follow redirects.
        func curl(_ url: String, _ options: String...) async throws -> String {
            let command = ["curl", "-sgk", "-m", "60", "--connect-to", "::127.0.0.1", "-w", " %{http_code}", url]
            return try await node.inside(command + options).output.filter { $0 != "\n" }
        }

        func waitFor(_ url: String, status: Int = 200) async throws {
            try await eventually("\(url) answers \(status)") {
                try await curl(url).hasSuffix(" \(status)")
            }
        }

        /// Sends raw bytes to port 80, and returns all that arrives until the proxy closes the connection.
        ///
        /// - Parameter hangingUp: Closes the sending side after the request, which cancels it.
        func send(_ request: String, hangingUp: Bool = false) async throws -> String {
            let script = """
                import socket, sys
                connection = socket.create_connection(('127.0.0.1', 80), timeout=120)
                connection.sendall(sys.argv[1].encode())
                \(hangingUp ? "connection.shutdown(socket.SHUT_WR)" : "")
                print(connection.makefile().read(), 'closed')
                """
            return try await node.inside("/usr/bin/python3", "-c", script, request).output
        }

        func hasCaddy(minor: Int) async throws -> Bool {
            let version = try await ChildProcess.check("caddy", ["version"]).split(separator: ".")
            return version.count < 2 || Int(version[1]) ?? .max >= minor
        }
    }

    private func withLab(flags: [String] = [], _ body: (Lab) async throws -> Void) async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let lab = Lab(node: cluster.nodes[0], image: try await cluster.push("webapp", WebApp.image()))
            lab.node.flags = flags
            try await lab.node.start()
            try await body(lab)
        }
    }

    /// The password `secret` at bcrypt's lowest cost. At Caddy's default cost, each check takes over a second of CPU.
    private func password() -> String {
        #""basic_auth": {"me": "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"}"#
    }

    /// Caddy's own check would cost over a second of CPU for each of these guesses, even after its client has left.
    @Test func guessedPasswordsNeverReachCaddysCheck() async throws {
        try await withLab { lab in
            let costly = password().replacing(
                "}",
                with: #", "slow": "$2a$14$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"}"#
            )
            try await lab.deploy("web", ["open.test": "", "locked.test": costly])
            try await lab.waitFor("http://locked.test/", status: 401)
            try await expectValue(lab.curl("http://locked.test/", "-u", "me:secret")) { $0.hasSuffix(" 200") }
            for wrong in ["me:wrong", "nobody:secret"] {
                try await expectValue(lab.curl("http://locked.test/", "-i", "-u", wrong)) {
                    $0.hasSuffix(" 401") && $0.contains("Basic realm=")
                }
            }
            let flood = """
                import base64, http.client, socket
                def guess(n):
                    client = socket.create_connection(('127.0.0.1', 80))
                    client.sendall(b'GET / HTTP/1.1\\r\\nHost: locked.test\\r\\nAuthorization: Basic %s\\r\\n\\r\\n' % base64.b64encode(b'slow:%d' % n))
                    return client
                def visit(host, **headers):
                    client = http.client.HTTPConnection('127.0.0.1', timeout=60)
                    client.request('GET', '/', headers=dict(headers, Host=host))
                    return client.getresponse().status
                for n in range(300): guess(n).close()
                waiting = [guess(n) for n in range(300, 600)]
                print(visit('open.test'), visit('locked.test', Authorization='Basic bWU6c2VjcmV0'))
                statuses = [client.recv(12)[9:] for client in waiting]
                print(set(statuses) <= {b'401', b'429'}, statuses.count(b'429') > 250)
                """
            try await expectValue(lab.node.inside("/usr/bin/python3", "-c", flood)) {
                $0.output == "200 200\nTrue True\n"
            }
        }
    }

    /// The only replica is gone for a moment, and its successor needs another second before it listens.
    @Test func requestsWithBodiesWaitForARestart() async throws {
        try await withLab { lab in
            try await lab.deploy("chat", ["chat.test": #""tls": true"#])
            let patient = #""tls": true, "proxy_try_duration": "60s""#
            try await lab.deploy(
                "web",
                ["web.test": patient, "h2c.test": patient + #", "upstream": "h2c""#],
                startingWith: "sleep 1"
            )
            for host in ["chat", "web", "h2c"] { try await lab.waitFor("https://\(host).test/") }
            for host in ["web.test", "h2c.test"] {
                let load = try await WebApp.load(host, socketsTo: "chat.test", from: lab.node) {
                    try await lab.node.sctl("apps", "restart", "web")
                    try await lab.waitFor("https://\(host)/")
                }
                #expect(load.requests >= 4 && load.failed == 0, "\(host): \(load)")
            }

            // A race in Caddy can truncate about one in 200 responses to a streamed HTTP/1.1 body.
            let uploads = """
                head -c 200000 /dev/zero | curl -sk --http1.1 -m 60 --connect-to ::127.0.0.1 --data-binary @- \
                    'https://chat.test/mirror?[1-500]' | wc -c
                """
            try await expectEqual(lab.node.inside("sh", "-c", uploads).output, "100000000\n")

            // Changing one app's settings makes Caddy reload.
            var warnings = ""
            let reload = try await WebApp.load("chat.test", socketsTo: "chat.test", from: lab.node) {
                warnings = try await lab.deploy("other", ["other.test": #""compress": true"#]).errors
                try await lab.waitFor("http://other.test/")
            }
            let keepsWebsockets = try await lab.hasCaddy(minor: 7)
            #expect(warnings.contains("closed the websockets") != keepsWebsockets, "\(warnings)")
            if keepsWebsockets { #expect(reload.closed == 0, "\(reload)") }
        }
    }

    @Test func failedRequestsAreSentOnceExplainedAndLogged() async throws {
        try await withLab { lab in
            try await lab.deploy("web", ["web.test": "", "slow.test": #""timeouts": "200ms""#])
            try await lab.deploy(
                "deaf",
                ["deaf.test": #""proxy_try_duration": "200ms""#, "patient.test": #""proxy_try_duration": "5m""#],
                startingWith: "sleep 600",
                fields: #", "health_check": {"type": "none"}"#
            )
            try await lab.deploy("three", ["three.test": #""policy": "round_robin""#], replicas: 3)
            try await lab.waitFor("http://slow.test/")
            async let stalled = lab.send("GET / HTTP/1.1\r\nHost: web.test\r\n")

            // This is the first request of its route, so there is no idle connection that Go's client could retry on.
            let closed = try await lab.curl("http://web.test/close?token=hidden")
            #expect(closed.hasSuffix(" 502") && closed.contains("closed the connection"), "\(closed)")
            try await expectEqual(lab.curl("http://web.test/closed"), "1 200")
            try await expectValue(lab.curl("http://slow.test/silent")) { $0.contains("did not respond in time") }
            let truncated = "POST /truncated HTTP/1.1\r\nHost: web.test\r\nContent-Length: 9\r\n\r\nx"
            try await expectValue(lab.send(truncated, hangingUp: true)) { $0.hasPrefix("HTTP/1.1 400") }
            try await expectEqual(lab.curl("http://web.test/closed", "-d", "é{x}"), "1 200")

            for options in ["-G", "-HTransfer-Encoding: chunked"] {
                let refused = try await lab.curl("http://deaf.test/", options, "-d", "x")
                #expect(refused.hasSuffix(" 502") && refused.contains("could not connect"), "\(refused)")
            }

            let log = try await lab.node.sctl("proxy", "logs", "web")
            #expect(!log.contains("truncated"), "\(log)")
            #expect(log.contains(/127.0.0.1 +502 GET web.test.close .* connection_terminated/), "\(log)")
            #expect(
                log.contains("504 GET slow.test/silent") && !log.contains("deaf") && !log.contains("hidden"),
                "\(log)"
            )
            try await expectValue(lab.node.sctl("proxy", "logs", "-n", "1")) {
                $0.contains(
                    /^[^\n]*POST deaf.test.*connection_refused\s*$/
                )
            }
            try await expectValue(lab.node.run("proxy", "logs", "nothing").errors) { $0.contains("nothing not found") }
            let cancelled = try await lab.send("GET / HTTP/1.1\r\nHost: patient.test\r\n\r\n", hangingUp: true)
            #expect(cancelled.hasSuffix("closed\n"), "a cancelled request is not retried")

            var names: [String] = []
            try await eventually("all three replicas listen") {
                names.append(try await lab.curl("http://three.test/name"))
                return Set(names).count == 3
            }
            names = []
            for _ in 0..<18 { names.append(try await lab.curl("http://three.test/name")) }
            #expect(Set(names).count == 3 && names.dropFirst(3).elementsEqual(names.dropLast(3)), "\(names)")

            let peer = try await lab.curl("http://web.test/peer")
            async let pending = lab.curl("http://web.test/silent", "-m", "10")
            let list = try await eventually("a request is in flight") {
                let list = try await lab.node.sctl("proxy", "list")
                return list.contains("in flight") ? list : nil
            }
            #expect(list.contains(", 1 in flight") && !list.contains(", 2 in flight"), "\(list)")
            _ = try await pending
            try await expectValue(stalled, "incomplete headers time out") { $0.hasSuffix("closed\n") }
            try await expectNotEqual(lab.curl("http://web.test/peer"), peer, "idle connections to the app are closed")
        }
    }

    @Test func trustedProxiesCanForwardRequests() async throws {
        try await withLab(flags: ["--proxy-trusted-range", "127.0.0.9/32"]) { lab in
            try await lab.deploy(
                "web",
                ["a.test": #""tls": true"#, "b.test": #""tls": true, "# + password(), "c.test": "", "10.0.0.1": ""]
            )
            try await lab.waitFor("https://a.test/")
            func forward(_ url: String, from address: String) async throws -> String {
                try await lab.curl(
                    url,
                    "--interface",
                    address,
                    "-HX-Forwarded-Proto: https",
                    "-HX-Forwarded-For: 203.0.113.7, 10.9.9.9"
                )
            }
            try await expectEqual(
                forward("http://a.test/forwarded", from: "127.0.0.9"),
                "a.test https 203.0.113.7, 10.9.9.9, 127.0.0.9 200"
            )
            try await expectEqual(forward("http://b.test/", from: "127.0.0.9"), " 401")
            try await expectEqual(forward("http://a.test/", from: "127.0.0.8"), " 308")
            try await expectEqual(forward("http://c.test/forwarded", from: "127.0.0.8"), "c.test http 127.0.0.8 200")
            if try await lab.hasCaddy(minor: 8) {
                let url = "https://a.test/forwarded"
                try await expectValue(lab.curl(url, "--haproxy-protocol", "--interface", "127.0.0.9")) {
                    $0.hasSuffix(" 200")
                }
                let forged = "PROXY TCP4 203.0.113.7 127.0.0.1 1 80\r\nGET /forwarded HTTP/1.0\r\nHost: c.test\r\n\r\n"
                try await expectValue(lab.send(forged)) { $0.contains("400 Bad Request") }
            }

            try await expectValue(lab.send("GET /healthz HTTP/1.0\r\n\r\n")) { $0.contains("200 OK") }
            try await expectEqual(lab.curl("http://10.0.0.1/healthz"), "ok 200", "no app takes over the check")
            try await expectEqual(lab.curl("http://[2001:db8::1]/healthz"), "ok 200")
            try await expectEqual(lab.curl("http://c.test/forwarded", "-HHost: c.test."), "c.test http 127.0.0.1 200")
            try await expectEqual(lab.curl("https://b.test/", "-HHost: b.test.:443"), " 401")
        }
    }

    @Test func oneAppsSettingsCannotAffectAnother() async throws {
        try await withLab { lab in
            let password = password()
            try await lab.deploy("any", ["*.lan": #""tls": "internal""#, "*.x.test": #""compress": true"#])
            try await lab.deploy(
                "shop",
                ["shop.x.test": #""path": "/name""#, "safe.x.test": #""tls": true"#, "open.test": ""]
            )
            try await lab.waitFor("https://www.lan/")
            try await lab.waitFor("http://shop.x.test/name")
            // The wildcard gets neither the other paths of a host nor its plain HTTP requests.
            try await expectValue(lab.curl("http://shop.x.test/")) { $0.hasSuffix(" 404") }
            try await expectEqual(lab.curl("http://safe.x.test/"), " 308")

            // These directives are valid only as long as a file exists.
            try await TemporaryDirectory.with { directory in
                let file = try await TestAuthority(directory: directory).certificate
                try await ChildProcess.check("chmod", ["a+rX", directory, file])
                let lines = [
                    "reverse_proxy /x 127.0.0.1:1 {", "transport http {", "tls_trusted_ca_certs \(file)", "}", "}",
                ]
                let directives = #""caddy": \#(lines)"#
                try await lab.deploy("fragile", ["fragile.test": directives])
                try await lab.waitFor("http://fragile.test/")
                try FileManager.default.removeItem(atPath: file)
                let refused = try await lab.deploy("late", ["late.test": directives])
                #expect(refused.status != 0 && refused.errors.contains(file), "\(refused)")
            }
            let locked = try await lab.deploy("shop", ["open.test": password])
            #expect(locked.status == 0 && !locked.errors.contains("fragile"), "\(locked)")
            try await lab.waitFor("http://open.test/", status: 401)
            try await expectValue(lab.curl("http://fragile.test/")) { $0.hasSuffix(" 503") }
            try await expectValue(lab.node.run("cluster", "health").errors) {
                $0.contains("app fragile responds with 503")
            }
        }
    }

    @Test func removedPasswordStaysUntilTheOldVersionIsGone() async throws {
        try await withLab { lab in
            try await lab.deploy("web", ["a.test": password()])
            try await lab.waitFor("http://a.test/", status: 401)
            // The step holds the rollout until the file exists.
            let gate = "\(lab.node.directory)/gate"
            let fields = """
                , "mounts": [{"source": "\(gate)", "destination": "/gate", "create": true}],
                "pre_start": [{"command": ["sh", "-c", "touch /gate/held; until [ -e /gate/go ]; do sleep 0.1; done"]}]
                """
            async let deploy = lab.deploy("web", ["a.test": "", "b.test": ""], fields: fields)
            try await eventually("the step runs") { FileManager.default.fileExists(atPath: "\(gate)/held") }
            // The new host shows that the proxy has the new routes.
            try await lab.waitFor("http://b.test/", status: 401)
            try await expectValue(lab.curl("http://a.test/")) { $0.hasSuffix(" 401") }
            try await lab.waitFor("http://me:secret@a.test/")

            try TemporaryDirectory.write([], to: "\(gate)/go")
            try await expectStatus(deploy, 0)
            for host in ["a.test", "b.test"] { try await lab.waitFor("http://\(host)/") }
        }
    }

    @Test(.tags(.alsoNewest)) func hostIsBlockedUntilPasswordIsLoaded() async throws {
        try await TemporaryDirectory.with { directory in
            let roots = try await TestAuthority(directory: directory).certificate
            try await withLab(flags: ["--proxy-acme-roots", roots]) { lab in
                let password = password()
                try await lab.deploy(
                    "web",
                    ["a.test": "", "b.test": "", "c.test": #""compress": true"#, "open.test": ""]
                )
                try await lab.waitFor("http://c.test/")
                // Without this file Caddy rejects every configuration, and no app is to blame.
                try FileManager.default.moveItem(atPath: roots, toPath: "\(roots).away")
                let deploy = try await lab.deploy(
                    "web",
                    [
                        "a.test": password, "b.test": "", "b.test": #""path": "/admin", "# + password,
                        "c.test": password,
                        "open.test": "",
                    ]
                )
                #expect(deploy.errors.contains("previous configuration"), "\(deploy)")
                let urls = ["http://a.test/", "http://b.test/admin", "http://c.test/"]
                for url in urls { try await lab.waitFor(url, status: 503) }
                try await lab.waitFor("http://open.test/")

                try FileManager.default.moveItem(atPath: "\(roots).away", toPath: roots)
                // The daemon retries a rejected configuration by itself.
                for url in urls { try await lab.waitFor(url, status: 401) }
                try await lab.waitFor("http://b.test/")
                for path in ["/admin/../x", "/admin/..%2fx", "/admin/%2e%2e/x", "/x/..;/admin", "/x%5c..%5cadmin"] {
                    try await expectValue(lab.curl("http://b.test\(path)", "--path-as-is"), "\(path)") {
                        $0.hasSuffix(" 400")
                    }
                }
                // Neither the case of a letter nor that of its escape avoids the password (CVE-2026-27587).
                for path in ["/ADMIN", "/%41dmin", "/ad%6Din", "/AD%4dIN/x", "/ADMIN%2Fx", "/Admin%2fx"] {
                    try await expectValue(lab.curl("http://b.test\(path)"), "\(path)") { $0.hasSuffix(" 401") }
                }
                for path in [
                    "/ADMIN%5Cx", "/Admin%3B/x", "/admin/%2E%2e/x", "/admin;/x", "/;a%2fb/admin", "/admin%5cx",
                    "//x/admin", "/%5cx/admin",
                ] {
                    try await expectValue(lab.curl("http://b.test\(path)"), "\(path)") { $0.hasSuffix(" 400") }
                }
                try await expectValue(lab.curl("http://b.test/login;jsessionid=1")) { $0.hasSuffix(" 200") }
                let largeHeader = "-HA:" + String(repeating: "a", count: 40_000)
                try await expectValue(lab.curl("http://b.test/", largeHeader)) { $0.hasSuffix(" 431") }
                let opaque = try await lab.curl("http://b.test/", "--request-target", "x:http://b.test/admin")
                #expect(opaque.hasSuffix(" 400"))
                try await expectValue(lab.curl("http://b.test/a..b/.well-known/x")) { $0.hasSuffix(" 200") }
            }
        }
    }

    @Test func caddyRunsUnprivileged() async throws {
        try await withLab { lab in
            let node = lab.node
            // Directives stand in for an attacker who controls Caddy.
            let callAPI =
                #""caddy": ["reverse_proxy /api unix/\#(node.stateDirectory)/stellar.sock", "file_server /etc/* {", "root /", "}"]"#
            try await lab.deploy("web", ["web.test": callAPI])
            try await lab.waitFor("http://web.test/")
            try await expectValue(lab.curl("http://web.test/etc/passwd")) { $0.hasSuffix(" 200") }
            try await expectValue(lab.curl("http://web.test/etc/shadow")) { !$0.hasSuffix(" 200") }
            try await expectValue(lab.curl("http://web.test/api")) { $0.contains("could not connect") }
            let pid = try String(contentsOfFile: "\(node.stateDirectory)/proxy/caddy.pid", encoding: .utf8).prefix {
                $0 != " "
            }
            let status = try await ChildProcess.check("cat", ["/proc/\(pid)/status"])
            // Bit 10 is CAP_NET_BIND_SERVICE.
            for line in ["Uid:\t65525\t65525", "CapPrm:\t0000000000000400", "NoNewPrivs:\t1"] {
                #expect(status.contains(line), "\(status)")
            }
        }
    }

    @Test func aWebsiteNeedsNoDirectives() async throws {
        try await withLab(flags: ["--proxy-trusted-range", "127.0.0.9/32"]) { lab in
            let page = #"<p>{env.PATH} \{x\}"#
            let gate = """
                "forward_auth": {"service": "main", "port": 8080, "path": "/verify", "copy_headers": ["remote-user", "Role"]}
                """
            try await lab.deploy(
                "site",
                [
                    "site.test":
                        #""compress": true, "policy": "cookie", "maintenance_page": \#(page.debugDescription)"#,
                    "www.test": #""redirect": "https://safe.test""#, "safe.test": #""tls": true"#, "staff.test": gate,
                ]
            )
            try await lab.waitFor("http://site.test/")
            try await expectEqual(lab.curl("http://www.test/a?b", "-w%{redirect_url}"), "https://safe.test/a?b")
            try await expectValue(lab.curl("http://site.test/", "-i")) { $0.contains("Set-Cookie: stellar_") }
            try await expectValue(lab.curl("http://safe.test/.well-known/acme-challenge/own", "-L")) {
                $0.hasSuffix(" 200")
            }

            try await expectEqual(lab.curl("http://staff.test/"), " 401")
            let opaque = try await lab.curl("http://staff.test/", "--request-target", "x:http://staff.test/")
            #expect(opaque.hasSuffix(" 400"))
            for name in ["X-Real-IP", "CF-Connecting-IP", "X_Forwarded_For", "Remote-User", "Remote_User", "Role"] {
                let host = name.hasPrefix("R") ? "staff" : "site"
                let seen = try await lab.curl("http://\(host).test/headers", "-HToken:1", "-H\(name):forged")
                #expect(seen.contains("X-Real-Ip:[127.0.0.1]"))
                #expect(!seen.contains("forged") && !seen.contains("Role"), "\(seen)")
                #expect(seen.contains("Remote-User:[ann]") == (host == "staff"))
            }
            let trusted = try await lab.curl("http://site.test/headers", "-HX-Real-IP:cdn", "--interface", "127.0.0.9")
            #expect(trusted.contains("X-Real-Ip:[cdn]"))
            let posing = "-HX-Forwarded-Host:public.test"
            try await expectEqual(lab.curl("http://staff.test/", posing, "--interface", "127.0.0.9"), " 401")

            let script = """
                import http.client
                connection = http.client.HTTPConnection('127.0.0.1', timeout=60)
                connection.request('GET', '/quiet', headers={'Host': 'site.test', 'Accept-Encoding': 'gzip'})
                print(connection.getresponse().status)
                """
            try await expectValue(lab.node.inside("/usr/bin/python3", "-c", script).output) { $0.hasPrefix("200") }

            _ = try await lab.node.run("stop", "site")
            try await lab.waitFor("http://site.test/", status: 503)
            try await expectEqual(lab.curl("http://site.test/"), "\(page) 503")
            try await expectValue(lab.curl("http://site.test/", "-i")) { !$0.contains("Set-Cookie") }
            try await lab.waitFor("http://staff.test/", status: 503)
        }
    }

    @Test func onlyAllowedNetworksAreServed() async throws {
        let (proxy, stranger, office) = ("127.0.0.9", "203.0.113.7", "198.51.100.7")
        try await withLab(flags: ["--proxy-trusted-range", "\(proxy)/32"]) { lab in
            for address in [stranger, office] {
                _ = try await lab.node.inside("ip", "address", "add", address, "dev", "lo")
            }
            try await lab.deploy(
                "web",
                [
                    "admin.internal": #""tls": true"#, "wiki": "", "plex.home.arpa": "", "*.lan": #""compress": true"#,
                    "10.0.0.1": "",
                    "staff.example.com": #""allow": ["198.51.100.0/24", "2001:db8::/32"]"#, "www.example.com": "",
                    "open.test": #""allow": ["0.0.0.0/0", "::/0"]"#,
                ]
            )
            try await lab.waitFor("https://admin.internal/")
            func status(
                _ url: String,
                from address: String,
                _ first: String = "",
                _ second: String = ""
            ) async throws -> Substring {
                let header = "-HX-Forwarded-For:"
                return try await lab.curl(url, "-dx", "--interface", address, header + first, header + second).suffix(3)
            }
            let restricted = ["https://admin.internal/", "http://WIKI./", "http://a.lan/", "http://10.0.0.1/"]
            for (url, member) in restricted.map({ ($0, "127.0.0.8") }) + [("http://staff.example.com/", office)] {
                try await expectEqual(status(url, from: member), "200", "\(url)")
                try await expectEqual(status(url, from: proxy, "\(stranger), \(member)"), "200", "\(url)")
                try await expectEqual(status(url, from: stranger), "403", "\(url)")
                try await expectEqual(status(url, from: stranger, member), "403", "\(url)")
                try await expectEqual(status(url, from: proxy, "\(member), \(stranger)"), "403", "\(url)")
                try await expectEqual(status(url, from: proxy, member, stranger), "403", "\(url)")
                try await expectEqual(status(url, from: proxy, "\(member), \(stranger), \(proxy)"), "403", "\(url)")
            }
            try await expectEqual(status("http://staff.example.com/", from: "127.0.0.8"), "403")
            let disguised = try await lab.curl(
                "http://home.arpa/.well-known/acme-challenge/a.ple",
                "--interface",
                stranger
            )
            #expect(disguised.contains("No app serves this host name"))
            for url in ["http://www.example.com/", "http://open.test/", "http://balancer/healthz"] {
                try await expectEqual(status(url, from: stranger), "200", "\(url)")
            }
        }
    }
}
