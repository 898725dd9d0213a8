import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarTestKit
import Testing

/// Plants markers in an app, and searches all that the `view` role and a login for other apps can get.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .h2load), .timeLimit(.minutes(10)))
struct ViewRoleTests {
    private typealias Node = StellarCluster.Node

    /// Every field that the view role cannot read has `MARK` in it.
    private static func bank(_ image: String, step: String) -> String {
        let common = #""image": "\#(image)", "stop_grace_period": "100ms", "update": {"min_healthy_time": "0s"}"#
        return """
            {"name": "bank", "labels": ["a=MARK-app-label"], "services": [
                {"name": "web", \(common), "labels": ["b=MARK-label"],
                 "process": {"args": ["sh", "-c", "echo starting; echo pw=$PW; exec httpd -f -h /etc", "MARK-command"],
                    "env": ["PW=secret://pw", "DSN=MARK-env"]},
                 "files": [{"destination": "/conf", "content": "MARK-file"}],
                 "volumes": [{"name": "data", "destination": "/data"}],
                 "backup": {"dump": ["echo", "MARK-dump"], "restore": ["echo", "MARK-restore"]},
                 "pre_start": [{"command": \(step), "env": ["S=MARK-step-env"]}],
                 "health_check": {"port": 80, "path": "/passwd?MARK-query", "headers": {"A": "MARK-check"}, "interval": "200ms"},
                 "endpoints": [{"service": "http", "protocol": "http", "host": "bank.test", "port": 80,
                    "config": {"tls": "internal", "proxy_upstream_headers": {"B": "MARK-header"}}}]},
                {"name": "quiet", \(common), "keep_logs": false,
                 "process": {"entrypoint": ["sh", "-c", "echo MARK-quiet >/dev/stdout && touch /printed; exec sleep 600"],
                    "command": ["MARK-argument"]},
                 "health_check": {"command": ["test", "-e", "/printed", "-a", "MARK-exec"], "interval": "200ms"}}
            ]}
            """
    }

    @Test func noMarkerReachesTheViewRoleOrAnotherAppsLogin() async throws {
        try await StellarCluster.withBusybox { _, node, image in
            try await plantMarkers(at: node, image: image)
            let viewer = try await grant(["--role", "view"], at: node)
            try await expectMaskedLogs(for: viewer, at: node)
            try await expectAdminMustAskForValues(at: node)
            try await expectFailuresQuoteNothing(for: viewer, at: node, image: image)
            try await expectNothingOfTheBank(at: node, image: image)
        }
    }

    private func deploy(step: String, at node: Node, image: String) async throws -> ChildProcess.Result {
        let file = try node.file("bank.json", Self.bank(image, step: step))
        return try await node.run("deploy", "--yes", "-f", file)
    }

    private func plantMarkers(at node: Node, image: String) async throws {
        let secret = try await node.inside("sh", "-c", "echo MARK-secret | \(node.client) secrets set bank.pw")
        try requireStatus(secret, 0)
        let result = try await deploy(step: #"["sh", "-c", "echo pw=$PW # MARK-step"]"#, at: node, image: image)
        try requireStatus(result, 0)
        _ = try await node.request("https://bank.test/passwd?token=MARK-visit")
        // This is redirected to HTTPS.
        _ = try await node.request("http://bank.test/passwd?token=MARK-visit")
    }

    private func expectMaskedLogs(for viewer: String, at node: Node) async throws {
        let sctl = try node.sctlCommand(login: viewer)
        let replicas = try await node.inside(sctl + ["logs", "bank"])
        #expect(replicas.output.contains("pw=(secret)"), "\(replicas)")
        let step = try await node.inside(sctl + ["jobs", "logs", "bank.web"])
        #expect(step.output.contains("pw=(secret)"), "\(step)")
        let search = try await node.inside(sctl + ["logs", "bank", "--grep", "MARK"])
        #expect(search.output.isEmpty)
        // A search of the files would not find this line.
        let masked = try await node.inside(sctl + ["logs", "bank.web.0", "--grep", #"pw=\(secret\)"#])
        #expect(masked.output == "pw=(secret)\n", "\(masked)")
        let plain = try await node.sctl("logs", "bank")
        #expect(plain.contains("pw=MARK-secret") && !plain.contains("MARK-quiet"))

        let find = [node.dataDirectory, "-name", "access.log", "-exec", "cat", "{}", "+"]
        let requests = try await ChildProcess.check("find", find)
        #expect(requests.contains(#""uri":"/passwd""#))
        #expect(requests.contains(#""status":308"#) && !requests.contains("MARK"))
    }

    private func expectFailuresQuoteNothing(for viewer: String, at node: Node, image: String) async throws {
        let failed = try await deploy(step: #"["sh", "-c", "exit 3 # MARK-failing"]"#, at: node, image: image)
        #expect(failed.status != 0)
        // The deploy's own error names the missing program.
        let missing = try await deploy(step: #"["psql --password MARK-program"]"#, at: node, image: image)
        #expect(missing.status != 0 && missing.errors.contains("MARK-program"), "\(missing)")
        var responses = try await callEveryMethod(as: viewer, at: node)
        responses += try await getEveryRoute(of: node)
        let all = responses.joined()
        #expect(all.contains("pre_start step 1 exited with status 3"))
        #expect(all.contains("exec: (hidden)"))
        for response in responses { #expect(!response.contains("MARK")) }
    }

    private func expectAdminMustAskForValues(at node: Node) async throws {
        let json = try await node.sctl("apps", "inspect", "bank", "-o", "json")
        let text = try await node.sctl("apps", "inspect", "bank")
        #expect(!json.contains("MARK") && !text.contains("MARK") && text.contains("DSN=(hidden)"))
        try await node.refuses("deploy", "-f", node.file("hidden.json", json), saying: "lacks values")
        try await expectValue(node.sctl("apps", "inspect", "bank", "--show-values")) { $0.contains("DSN=MARK-env") }
        let file = try await node.sctl("apps", "inspect", "bank", "--format", "file")
        let edited = try node.file("edited.json", file.replacing("MARK-command", with: "MARK-edited"))
        try await expectValue(node.sctl("deploy", "-f", edited, "--dry-run")) {
            $0.contains("process.args") && !$0.contains("MARK")
        }
        try await expectValue(node.sctl("deploy", "-f", edited, "--dry-run", "--show-values")) {
            $0.contains("MARK-edited")
        }
    }

    private func expectNothingOfTheBank(at node: Node, image: String) async throws {
        try await node.sctl("deploy", "-f", node.file("shop.json", shellApp("shop", image, "sleep 600")))
        let login = try await grant(["--role", "deploy", "--apps", "shop"], at: node)
        let sctl = try node.sctlCommand(login: login)
        let host = #", "endpoints": [{"service": "http", "protocol": "http", "host": "bank.test", "port": 80}]"#
        let taken = try await node.inside(
            sctl + ["deploy", "-f", node.file("shop.json", shellApp("shop", image, "true", host))]
        )
        #expect(taken.errors.contains("already used by another app"), "\(taken)")
        var responses = try await callEveryMethod(as: login, at: node, about: "shop")
        for command in [["cluster", "health", "--disk"], ["why", "shop", "--verbose"]] {
            let result = try await node.inside(sctl + command)
            #expect(!result.output.isEmpty, "\(result)")
            responses.append(result.output + result.errors)
        }
        for response in responses + [login] { #expect(!response.contains("bank")) }
    }

    private func grant(_ options: [String], at node: Node) async throws -> String {
        let command = ["--addr", node.socket, "access", "grant", "user\(options.count)"] + options
        return try await ChildProcess.check(BuiltProduct.path("sctl"), command)
    }

    /// Calls each method of the view role with an empty request, and with one that has the app in its first field.
    private func callEveryMethod(as login: String, at node: Node, about app: String = "bank") async throws -> [String] {
        let identity = try node.file("identity.pem", login)
        let methods = try ExtremeRequests().methods.map(\.method).filter {
            MethodAccess.needed(for: $0) == .role(.view) && $0.service.hasPrefix("stellar.")
                && $0 != StellarMethods.Dashboard.tunnel
        }
        let body = "\(node.directory)/body"
        var responses: [String] = []
        for request in [[], [0x0a, UInt8(app.utf8.count)] + Array(app.utf8)] as [[UInt8]] {
            try Data([0, 0, 0, 0, UInt8(request.count)] + request).write(to: URL(filePath: body))
            for method in methods {
                let nghttp = [
                    "env", "SSL_CERT_FILE=/dev/null", "nghttp", "-vy", "-t", "30", "-d", body, "--cert", identity,
                    "--key", identity,
                ]
                let headers = ["-H", "content-type: application/grpc", "-H", "te: trailers"]
                let result = try await node.inside(nghttp + headers + ["https://\(node.address):9000\(method.path)"])
                #expect(result.output.contains("grpc-status"), "\(method): \(result)")
                responses.append(result.output)
            }
        }
        return responses
    }

    /// Gets each path of the OpenAPI document with a view token. The dashboard's stream never ends, and gets two seconds.
    private func getEveryRoute(of node: Node) async throws -> [String] {
        let token = try await grant(["--role", "view", "--token"], at: node).filter { !$0.isNewline }
        let document = try await get("/v1/openapi.json", from: node, token: token)
        let paths = document.split(separator: "\"").filter {
            ($0.hasPrefix("/v1/") || $0 == "/metrics") && !$0.contains(" ")
        }
        #expect(paths.contains("/v1/apps/{name}/why"))
        var responses: [String] = []
        for path in paths {
            responses.append(try await get(String(path).replacing("{name}", with: "bank"), from: node, token: token))
        }
        #expect(responses.contains { $0.contains("pre_start step 1") })
        let logs = "/v1/apps/bank.web.0/logs?contains=secret"
        try await expectValue(get("\(logs)&since=2020-01-01T00:00:00Z", from: node, token: token)) {
            $0.contains("pw=(secret)") && !$0.contains("starting")
        }
        try await expectValue(get("\(logs)&until=2020-01-01T00:00:00Z", from: node, token: token)) {
            !$0.contains("pw=")
        }
        try await expectValue(get("\(logs)&since=today", from: node, token: token)) { $0.contains("since must be") }
        return responses
    }

    private func get(_ path: String, from node: Node, token: String) async throws -> String {
        let curl = ["curl", "-sk", "--noproxy", "*", "-m", path == "/v1/watch" ? "2" : "30"]
        let request = ["-H", "Authorization: Bearer \(token)", "https://\(node.address):9001\(path)"]
        return try await node.inside(curl + request).output
    }
}
