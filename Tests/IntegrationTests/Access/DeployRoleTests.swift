import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarTestKit
import Testing

/// Checks that the `deploy` role cannot access a privileged app, its containers or its volumes.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox, .h2load), .timeLimit(.minutes(10)))
struct DeployRoleTests {
    /// The exit code of sctl for a refused call.
    private static let refused: Int32 = 8
    private static let volume = #", "volumes": [{"name": "data", "destination": "/data"}]"#

    /// Runs sctl against one node with a login that has the `deploy` role.
    private struct Deployer {
        var node: StellarCluster.Node
        var login: String
        private var command: [String]

        init(at node: StellarCluster.Node, _ options: String...) async throws {
            let grant = ["--addr", node.socket, "access", "grant", "ci", "--role", "deploy"] + options
            self.node = node
            let text = try await ChildProcess.check(BuiltProduct.path("sctl"), grant)
            login = try node.file("ci\(options.count)", text)
            command = try node.sctlCommand(login: text)
        }

        func run(_ arguments: [String]) async throws -> ChildProcess.Result {
            try await node.inside(command + arguments)
        }

        /// The status of a call whose request has a name in field 1 and nothing else.
        func status(of path: String, name: String) async throws -> String {
            let body = "\(node.directory)/body"
            let length = UInt8(name.utf8.count)
            let head: [UInt8] = [0, 0, 0, 0, length + 2, 0x0a, length]
            try Data(head + Array(name.utf8)).write(to: URL(filePath: body))
            let result = try await node.inside(
                nghttp + ["-t", "30", "-d", body, "--cert", login, "--key", login]
                    + ["-H", "content-type: application/grpc", "-H", "te: trailers"]
                    // Only a node may make requests on behalf of another caller.
                    + ["-H", "stellar-requester: stellar://relayed/admin/alice", "https://\(node.address):9000\(path)"]
            )
            let line = result.output.split(separator: "\n").first { $0.contains("grpc-status:") }
            return String(line?.split(separator: " ").last ?? "none")
        }
    }

    @Test func aLoginChoosesNoPrivateRegistryAndNoTagOfOthers() async throws {
        try await StellarCluster.withBusybox { cluster, node, _ in
            let deployer = try await Deployer(at: node)
            for image in ["127.0.0.1:22/a", "x.localhost:22/a", "10.77.0.254:22/a"] {
                let file = try node.file("lan.json", shellApp("lan", image, "true"))
                for command in [
                    ["deploy", "-f", file], ["deploy", "--dry-run", "-f", file], ["images", "pull", image],
                    ["run", image, "true"],
                ] {
                    let result = try await deployer.run(command)
                    #expect(
                        result.status != 0 && result.errors.contains("is not public"),
                        "\(command): \(result)"
                    )
                }
            }

            let site = try await cluster.push("site", .busybox())
            let preview = try await cluster.randomImage("preview", bytes: 10)
            let claimed = "\(site)@\(preview.target.digest)"
            _ = try await preview.push(to: #require(cluster.registry), "site", tag: "pr")
            try await requireStatus(
                deployer.run(["deploy", "-f", node.file("pr.json", shellApp("pr", claimed, "sleep 600"))]),
                0
            )
            for command in [["images", "pull", claimed], ["run", claimed, "true"]] {
                try await requireStatus(deployer.run(command), 0)
            }
            // This keeps the digest, which the registry has never given for the tag.
            let unpinned = shellApp("pr", site, "sleep 601", #", "pull_policy": "missing""#)
            try await requireStatus(deployer.run(["deploy", "-f", node.file("pr.json", unpinned)]), 0)
            let production = shellApp("prod", site, "sleep 600", #", "pull_policy": "missing""#)
            try await node.sctl("deploy", "-f", node.file("prod.json", production))
            try await expectEqual(node.sctl("exec", "pr", "--", "ls", "/data"), "/data\n")
            try await expectValue(node.run("exec", "prod", "--", "ls", "/data").errors) { $0.contains("No such file") }
        }
    }

    /// An unkeyed hash would let anyone test guesses of a password in the environment.
    @Test func specHashCannotBeComputedOutsideCluster() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            var ids: Set<Substring> = []
            // Two clusters of one node each.
            for node in cluster.nodes {
                try await node.start()
                try await node.sctl("apps", "create", "-f", node.file("app.json", shellApp("web", image, "sleep 600")))
                let history = try await node.sctl("apps", "history", "web").split(separator: "\n")
                ids.insert(try #require(history.last?.split(separator: " ").first { $0.count == 8 }))
                // Every role can filter containers by their labels.
                try await expectEmpty(node.ctr("containers", "ls", "-q", #"labels."stellar.io/specification""#))
            }
            #expect(ids.count == 2)
        }
    }

    @Test func deployRoleCannotAccessPrivilegedApp() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (front, home) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            let placed = #", "node": "\#(home.name)""#
            let command = "echo secret > /data/key; sleep 600"
            let privileged = placed + Self.volume + #", "capabilities": {"add": ["SYS_ADMIN"]}"#
            let agent = try front.file("agent.json", shellApp("agent", image, command, privileged))
            let plain = try front.file("plain.json", shellApp("agent", image, "sleep 600", placed + Self.volume))
            try await front.sctl("apps", "create", "-f", agent)
            try await eventually("the volume is listed") {
                try await front.sctl("volumes", "list").contains("agent.data")
            }
            try await expectValue(home.ctr("containers", "info", "agent.main.0")) {
                $0.contains(#""stellar.io/role": "admin""#)
            }
            let deployer = try await Deployer(at: front)
            let limited = try await Deployer(at: front, "--apps", "shop")
            try await expectSeesNothing(of: "agent", as: limited)
            try await expectSharedChangesNeedAnAdmin(for: limited, image: image)

            // Try every method of the role, so that new ones are covered too. Only these may act on a privileged app.
            let harmless = ["Restart", "Scale", "Stop", "Start", "Plan"]
            let methods = try ExtremeRequests().methods.map(\.method).filter {
                MethodAccess.needed(for: $0) == .role(.deploy)
            }
            let names = [
                "agent", "agent.main", "agent.main.0", "agent.data", "agent.main.0.data", "agent.", "Agent",
                "agent.main.00",
            ]
            for method in methods {
                let isAboutApps = [StellarMethods.Application.serviceName, StellarMethods.Volumes.serviceName]
                    .contains(method.service)
                for name in names {
                    try await expectNotEqual(limited.status(of: method.path, name: name), "0", "\(method) \(name)")
                    guard isAboutApps, !harmless.contains(method.name) else { continue }
                    try await expectNotEqual(deployer.status(of: method.path, name: name), "0", "\(method) \(name)")
                }
            }
            var attacks = [["apps", "create", "-f", plain], ["volumes", "create", "agent.other"]]
            for name in names.prefix(3) {
                // A ForwardStart with the name and port 80.
                let start = "\n\(UnicodeScalar(UInt8(name.utf8.count)))\(name)\u{18}\u{50}"
                try await expectEqual(deployer.status(of: StellarMethods.Replicas.forward.path, name: start), "7")
                attacks += [
                    ["apps", "delete", name], ["exec", name, "--", "true"],
                    ["run", "--rm", name, "--", "true"], ["jobs", "run", name],
                    ["volumes", "copy", name, "--to", front.name], ["volumes", "move", name, "--to", front.name],
                    ["volumes", "promote", name, "--node", front.name, "--yes"], ["volumes", "reset", name, "--yes"],
                    ["volumes", "rename", name, "other"], ["volumes", "backup", name],
                ]
            }
            for attack in attacks {
                try await expectValue(deployer.run(["-o", "json"] + attack), "\(attack)") { $0.isDenied }
            }
            try await expectEqual(front.sctl("exec", "agent", "--", "cat", "/data/key"), "secret\n")

            // The volume is still marked as privileged after the app is deleted.
            try await front.sctl("apps", "delete", "agent")
            let backup = ["volumes", "backup", "agent.data"]
            let changes = [
                ["delete", "agent.data"], ["reset", "agent.data", "--yes"], ["rename", "agent.data", "mine"],
            ]
            for attack in [["apps", "create", "-f", plain], backup] + changes.map({ ["volumes"] + $0 }) {
                try await expectEqual(deployer.run(attack).status, Self.refused, "\(attack)")
            }
            // An admin clears the mark by deploying the service without privileges.
            try await front.sctl("apps", "create", "-f", plain)
            try await eventually("deploy may use the app") {
                try await deployer.run(["apps", "create", "-f", plain]).status == 0
            }
            let read = ["exec", "agent", "--", "cat", "/data/key"]
            try await expectEqual(deployer.run(read).output, "secret\n")
            try await expectStatus(deployer.run(backup), 0)

            // A privileged container that its node has not replaced yet, while the app's record has no privileges.
            try await home.ctr("containers", "label", "agent.main.0", "stellar.io/role=admin")
            try await expectValue(deployer.run(["-o", "json"] + read)) { $0.isDenied }
            try await expectEqual(front.sctl("exec", "agent", "--", "cat", "/data/key"), "secret\n")
            #expect(home.logs("Replicas/Exec", "deploy ci"), "\(home.tailOfLog())")
        }
    }

    private func expectSeesNothing(of app: String, as login: Deployer) async throws {
        let lists = [["ls"], ["ps"], ["volumes", "list"], ["images", "list"]]
        for command in lists {
            try await expectValue(login.run(["-o", "json"] + command), "\(command)") {
                $0.status == 0 && !$0.output.contains(app)
            }
        }
        for command in [["apps", "inspect", app], ["nameserver", "list"], ["access", "list"]] {
            try await expectEqual(login.run(command).status, Self.refused, "\(command)")
        }
    }

    private func expectSharedChangesNeedAnAdmin(for login: Deployer, image: String) async throws {
        func deploy(_ field: String, command: String = "httpd -f") throws -> [String] {
            ["deploy", "--yes", "-f", try login.node.file("shop.json", shellApp("shop", image, command, field))]
        }
        let port = #", "ports": ["8080:80"]"#
        for field in [
            #", "endpoints": [{"service": "http", "protocol": "http", "host": "*.test", "port": 80}]"#,
            #", "networks": [{"name": "bank", "external": true}]"#, port,
        ] {
            try await expectValue(login.run(deploy(field))) {
                $0.status == Self.refused && $0.errors.contains("An admin must deploy this change once")
            }
        }
        try await expectStatus(login.run(deploy("")), 0)
        try await expectValue(login.run(["nameserver", "lookup", "--app", "shop", "agent.main.stellar"])) {
            $0.status == 4 && $0.output.isEmpty
        }
        try await expectValue(login.run(["ls"]).output) { $0.contains("shop") }
        try await ChildProcess.check(BuiltProduct.path("sctl"), ["--addr", login.node.socket] + deploy(port))
        try await expectStatus(login.run(deploy(port, command: "httpd -f -h /etc")), 0)
    }

    @Test func dryRunRefusesWhatADeployRefuses() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            try await node.start()
            let deployer = try await Deployer(at: node)
            for (field, name) in [
                (#""privileged": true"#, "privileged"), (#""ports": ["9001:80"]"#, "port 9001"),
                (#""ulimits": {"rtprio": 99}"#, "rtprio"), (#""resources": {"pids": 100000}"#, "pids"),
            ] {
                let file = try node.file("app.json", shellApp("web", image, "sleep 600", ", \(field)"))
                for options in [["--dry-run"], []] {
                    let result = try await deployer.run(["deploy", "-f", file] + options)
                    #expect(result.status == Self.refused && result.errors.contains(name), "\(result)")
                }
                try await expectValue(node.sctl("deploy", "-f", file, "--dry-run")) { $0.contains(name) }
            }
        }
    }
}

extension ChildProcess.Result {
    /// Whether `sctl -o json` has failed with PERMISSION_DENIED, which the exit code of `exec` and `run` does not tell.
    var isDenied: Bool { [8, 125].contains(status) && errors.contains(#""code":7,"#) }
}
