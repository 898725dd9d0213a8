import FoundationEssentials
import StellarCore
import StellarTestKit
import Testing

/// Deploys the same compose projects to Docker and to Stellar, and runs `probes/probe.py` in their containers.
/// The results must be the table in `probes/README.md`.
@Suite(
    .tags(.needsNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .redis),
    .enabled(if: NewestPrograms.directory != nil, "needs STELLAR_NEWEST (the test runner sets it)"),
    .timeLimit(.minutes(15))
)
struct DockerParityTests {
    private typealias Node = StellarCluster.Node
    /// Runs a command in a service of a project, and returns its output.
    private typealias Exec =
        @Sendable (_ project: String, _ service: String, _ command: [String]) async throws -> String

    private static let directory = Checkout.path("Tests/IntegrationTests/probes")

    @Test func stellarAllowsNothingMoreThanDocker() async throws {
        let page = try String(contentsOfFile: "\(Self.directory)/README.md", encoding: .utf8)
        let rows = page.matches(of: /\| ([^|\n]+) \| (yes|no) \| (yes|no) \|/)
        let documented = Dictionary(uniqueKeysWithValues: rows.map { (String($0.1), $0.3 == "yes") })
        let documentedForDocker = Dictionary(uniqueKeysWithValues: rows.map { (String($0.1), $0.2 == "yes") })
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            // The root of a user namespace must be able to reach its files.
            try await ChildProcess.check("chmod", ["a+x", cluster.directory])
            var builder = try await ShopImages().plainPython()
            let probe = ImageBuilder.Entry("probe.py", .copy("\(Self.directory)/probe.py"))
            builder.layers.append(try await StandInImages.programs(["/usr/bin/redis-server"]) + [probe])
            let image = try await cluster.push("probe", builder)
            let (server, hidden) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.arrange(servers: [server, cluster.nodes[2]], sites: [[hidden]])
            let hostServices = try cluster.nodes.map { node in
                try BackgroundProcess(
                    "nsenter",
                    ["--net=/run/netns/\(node.namespace)", "busybox", "httpd", "-f", "-p", "2222"],
                    log: "\(node.directory)/httpd.log"
                )
            }
            defer { for service in hostServices { _ = service.kill() } }
            async let dockerRun = cluster.nodes[2].withDocker {
                try await onDocker(cluster.nodes[2], hidden: hidden, image: image)
            }
            let results = try await server.withDocker { try await onStellar(server, and: hidden, image: image) }
            let docker = try await dockerRun
            #expect(docker.filter { documentedForDocker[$0.key] != $0.value } == [:])
            for (node, stellar) in results {
                #expect(stellar.filter { $0.value && docker[$0.key] != true } == [:], "on \(node)")
                #expect(stellar.filter { documented[$0.key] != $0.value } == [:], "on \(node)")
                #expect(Set(stellar.keys) == Set(documented.keys))
            }
        }
    }

    /// The options for deploying a project of `probes`.
    private func options(_ project: String, on node: Node, image: String) throws -> [String] {
        // Docker calls port 6384 on the first node, which must forward it to the second.
        let port = node.name == "node-0" ? 6385 : 6384
        let variables = try node.file("variables", "IMAGE=\(image)\nNODE=\(node.name)\nPORT=\(port)\n")
        return ["-f", "\(Self.directory)/\(project).yaml", "--env-file", variables]
    }

    /// Runs the attacker on the victim's node, which also runs Docker, and on a node behind NAT.
    private func onStellar(_ first: Node, and second: Node, image: String) async throws -> [String: [String: Bool]] {
        first.flags = ["--overlay", "wireguard"]
        try await first.start()
        let token = try await first.sctl("cluster", "token").filter { !$0.isNewline }
        second.flags = first.flags + ["--peer", first.address, "--join", token]
        try await second.start()
        try await first.exchangesPackets(with: second)
        try await compose(options("legacy", on: first, image: image) + ["up", "-d"], on: first)
        @Sendable func sctl(_ arguments: [String]) async throws -> String {
            try await ChildProcess.check(BuiltProduct.path("sctl"), ["--addr", first.socket] + arguments)
        }
        _ = try await sctl(["deploy", "--allow", "public-database"] + options("bank", on: first, image: image))
        var results: [String: [String: Bool]] = [:]
        for (node, other) in [(first, second), (second, first)] {
            let apps = ["bank": "bank", "blog": "blog-\(node.name)"]
            _ = try await sctl(
                ["deploy", "--allow", "privileges,public-database", "-p", "agent-\(other.name)"]
                    + options("agent", on: other, image: image)
            )
            _ = try await sctl(
                ["deploy", "--allow", "privileges,public-database", "-p", "blog-\(node.name)"]
                    + options("blog", on: node, image: image)
            )
            let gateway = try #require(try await other.gateway()).prefix { $0 != "/" }
            let agent = "agent-\(other.name).main.stellar"
            let targets = Targets(
                host: node.address,
                dockerHost: first.address,
                agent: agent,
                otherHost: [String(gateway), agent, "\(IPv4Address.tunnel(of: other.name))"]
            )
            results[node.name] = try await probe(targets, image: image) { project, service, command in
                guard let app = apps[project] else {
                    return try await compose(["-p", project, "exec", "-T", service] + command, on: first)
                }
                return try await sctl(["exec", "\(app).\(service)", "--"] + command)
            }
        }
        try await compose(["-p", "legacy", "kill"], on: first)
        return results
    }

    @discardableResult
    private func compose(_ arguments: [String], on node: Node) async throws -> String {
        let program = try #require(NewestPrograms.directory) + "/usr/bin/docker-compose"
        return try await ChildProcess.check("env", ["DOCKER_HOST=\(node.dockerHost)", program] + arguments)
    }

    private func onDocker(_ node: Node, hidden: Node, image: String) async throws -> [String: Bool] {
        let projects = ["bank", "blog", "legacy", "agent"]
        for project in projects {
            try await compose(options(project, on: node, image: image) + ["up", "-d"], on: node)
        }
        let targets = Targets(
            host: node.address,
            dockerHost: node.address,
            agent: node.address,
            otherHost: [hidden.address]
        )
        let results = try await probe(targets, image: image) {
            try await compose(["-p", $0, "exec", "-T", $1] + $2, on: node)
        }
        for project in projects { try await compose(["-p", project, "kill"], on: node) }
        return results
    }

    private struct Targets {
        /// The address of the attacker's host.
        var host: String
        /// The address of the host that runs `legacy.yaml`.
        var dockerHost: String
        /// The name or address of the service on the host network.
        var agent: String
        /// The private names and addresses of a host on the other side of the NAT.
        var otherHost: [String]
    }

    /// Returns whether each probe succeeded. The image's registry stands in for the internet.
    private func probe(_ targets: Targets, image: String, exec: Exec) async throws -> [String: Bool] {
        var arguments = [targets.host, String(image.prefix { $0 != ":" })]
        for (project, service) in [
            ("bank", "redis"), ("bank", "api"), ("blog", "cache"), ("blog", "vault"), ("legacy", "old"),
        ] {
            arguments.append(try await exec(project, service, ["python", "/probe.py", "address"]))
        }
        arguments += [targets.dockerHost, targets.agent] + targets.otherHost
        var results: [String: Bool] = [:]
        for (project, service) in ["web", "vault", "router", "mapped"].map({ ("blog", $0) }) + [("legacy", "old")] {
            let output = try await exec(project, service, ["python", "/probe.py", service] + arguments)
            results.merge(try JSONDecoder().decode([String: Bool].self, from: Data(output.utf8))) { $1 }
        }
        return results
    }
}
