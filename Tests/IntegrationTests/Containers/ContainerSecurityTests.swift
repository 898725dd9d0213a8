import StellarTestKit
import Testing

/// Tests the `api` and `userns` options, and hostile strings in app files.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ContainerSecurityTests {
    private func create(_ app: String, _ fields: String, at node: StellarCluster.Node, _ image: String) async throws {
        let command = "echo hello > /dev/stdout; httpd -p 80 -h /etc; httpd -f -p 8080 -h /etc"
        let text = shellApp(
            app,
            image,
            command,
            #", "update": {"min_healthy_time": "0s", "order": "stop_first"}"# + fields
        )
        try await node.sctl("apps", "create", "-f", node.file("app.json", text))
    }

    private func pid(_ id: String, on node: StellarCluster.Node) async throws -> Substring {
        let rows = try await node.ctr("tasks", "ls").split(separator: "\n").map { $0.split(separator: " ") }
        return try #require(rows.first { $0[0] == id })[1]
    }

    @Test func serviceCallsAPIWithItsRole() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            try await cluster.form()
            /// Runs `sctl` against the socket that is mounted in the container.
            func sctl(_ arguments: String...) async throws -> ChildProcess.Result {
                let socket = "unix:///proc/\(try await pid("tool.main.0", on: node))/root/run/stellar/stellar.sock"
                return try await ChildProcess.run(BuiltProduct.path("sctl"), ["--addr", socket] + arguments)
            }
            try await create("tool", #", "api": "view""#, at: node, image)
            try await expectValue(sctl("apps", "list").output) { $0.contains("tool") }
            try await expectStatus(sctl("apps", "delete", "tool"), 8)
            node.kill()
            try await node.start()
            try await eventually("the socket is back") { try await sctl("apps", "list").status == 0 }

            try await create("tool", #", "api": "deploy""#, at: node, image)
            let root = try node.file("root.json", shellApp("root", image, "sleep 600", #", "privileged": true"#))
            try await expectStatus(sctl("apps", "create", "-f", root), 8)
            let plain = try node.file("plain.json", shellApp("tool", image, "sleep 600"))
            try await expectStatus(sctl("apps", "create", "-f", plain), 8)
            try await expectStatus(sctl("apps", "delete", "tool"), 8)
            try await expectStatus(sctl("apps", "scale", "tool", "2"), 0)
            try await expectValue(node.sctl("why", "--verbose", "tool")) { $0.contains("app/tool") }
            try await node.sctl("apps", "delete", "tool")
            try await eventually("no socket is left") {
                try await ChildProcess.check("ls", ["\(node.stateDirectory)/app-sockets"]).isEmpty
            }
        }
    }

    @Test func userNamespaceRootIsUnprivilegedOnHost() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            try await cluster.form()
            // Test directories are accessible only to root, unlike containerd's directories on a real host.
            try await ChildProcess.check("chmod", ["a+x", cluster.directory])
            let volume = #", "volumes": [{"name": "data", "destination": "/data"}]"#
            for (round, mode) in ["host", "auto", "host"].enumerated() {
                try await create(
                    "web",
                    volume + #", "api": "view", "networks": ["own"], "userns": "\#(mode)""#,
                    at: node,
                    image
                )
                try await node.sctl("apps", "restart", "web")
                let owner = try await ChildProcess.check("stat", ["-c", "%u", "/proc/\(pid("web.main.0", on: node))"])
                #expect((owner == "0\n") == (mode == "host"))
                let script =
                    "echo >> /data/f; echo >> /etc/passwd; wc -l < /data/f; stat -c %u /data/f /bin/busybox; netstat -ltn | grep -c ':80 '"
                try await expectEqual(
                    node.sctl("exec", "web.main", "--", "sh", "-ec", script),
                    "\(round + 1)\n0\n0\n1\n"
                )
                try await expectEqual(node.sctl("run", "--rm", "web.main", "--", "stat", "-c", "%u", "/data/f"), "0\n")
                try await expectValue(node.sctl("logs", "-n", "1", "web")) { $0.contains("hello") }
            }
        }
    }

    /// Some fields, such as arguments, may contain control characters. These must not reach a terminal or add a line to
    /// a file.
    @Test func appFileStringsCannotInjectControlCharacters() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            try await cluster.form()
            func check(_ result: ChildProcess.Result) {
                let text = result.output + result.errors
                #expect(
                    !text.unicodeScalars.contains { $0 == "\u{1B}" || $0 == "\u{202E}" } && !text.contains("\nEVIL"),
                    "\(result)"
                )
            }
            let names =
                [
                    #""hostname": "@""#, #""extra_hosts": ["@:10.0.0.1"]"#, #""ports": ["@:81:80"]"#, #""node": "@""#,
                    #""runtime": "@""#,
                    #""snapshotter": "@""#, #""sysctls": {"net.@": "1"}"#,
                    #""volumes": [{"name": "@", "destination": "/d"}]"#,
                    #""endpoints": [{"service": "@", "protocol": "tcp", "port": 80}]"#, #""@": 1"#,
                    #""stop_signal": "@""#,
                    #""endpoints": [{"service": "a", "protocol": "http", "port": 80, "host": "@"}]"#,
                    #""devices": ["/dev/@"]"#,
                    #""endpoints": [{"service": "a", "protocol": "http", "port": 80, "host": "a.test", "config": {"headers": {"@": "x"}}}]"#,
                ].map { shellApp("web", image, "sleep 600", ", " + $0) } + [
                    shellApp("@", image, "true"), shellApp("web", "@", "true"),
                ]
            let texts = [
                #""labels": ["a=@"]"#, #""mounts": [{"type": "tmpfs", "destination": "/@"}]"#,
                #""health_check": {"command": ["echo", "@"], "start_interval": "100ms"}"#,
                #""volumes": [{"name": "d", "destination": "/d", "subpath": "@"}]"#,
                #""endpoints": [{"service": "a", "protocol": "http", "port": 80, "host": "a.test", "config": {"headers": {"X": "@"}}}]"#
                    + #", "health_check": {"type": "none"}"#,
            ].map {
                shellApp("web", image, "sleep 600; : '@'", ", " + $0)
            }
            for attack in [#"a\nEVIL"#, #"a\u001b[2J"#, #"a\u202eb"#, "../../a"] {
                for app in names + texts {
                    let text = app.replacing("@", with: attack)
                    let created = try await node.run("apps", "create", "-f", node.file("app.json", text))
                    check(created)
                    guard created.status == 0 else { continue }
                    #expect(texts.contains(app), "\(text)")
                    for verb in ["inspect", "history", "delete"] { check(try await node.run("apps", verb, "web")) }
                }
            }
            check(try await node.run("events"))
        }
    }
}
