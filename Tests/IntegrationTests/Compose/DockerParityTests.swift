import FoundationEssentials
import StellarTestKit
import Testing

/// Deploys the same compose projects to Docker and to Stellar, and runs `probes/probe.py` in their containers.
/// The results must be the table in `Docs/Concepts/Security.md`.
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
        let page = try String(contentsOfFile: "\(Self.directory)/../../../Docs/Concepts/Security.md", encoding: .utf8)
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
            async let dockerRun = cluster.nodes[2].withDocker { try await onDocker(cluster.nodes[2], image: image) }
            let results = try await onStellar(cluster.nodes[0], and: cluster.nodes[1], image: image)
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
        let variables = try node.file("variables", "IMAGE=\(image)\nNODE=\(node.name)\n")
        return ["-f", "\(Self.directory)/\(project).yaml", "--env-file", variables]
    }

    /// Runs the attacker on the victim's node, and on another one.
    private func onStellar(_ first: Node, and second: Node, image: String) async throws -> [String: [String: Bool]] {
        second.flags = ["--peer", first.address]
        for node in [first, second] { try await node.start() }
        for node in [first, second] { try await eventually("a route") { try await node.routes().first } }
        @Sendable func sctl(_ arguments: [String]) async throws -> String {
            try await ChildProcess.check(BuiltProduct.path("sctl"), ["--addr", first.socket] + arguments)
        }
        _ = try await sctl(["deploy"] + options("bank", on: first, image: image))
        var results: [String: [String: Bool]] = [:]
        for node in [first, second] {
            let app = "blog-\(node.name)"
            _ = try await sctl(["deploy", "-p", app] + options("blog", on: node, image: image))
            results[node.name] = try await probe(host: node, image: image) { project, service, command in
                try await sctl(["exec", "\(project == "blog" ? app : project).\(service)", "--"] + command)
            }
        }
        return results
    }

    private func onDocker(_ node: Node, image: String) async throws -> [String: Bool] {
        let programs = try #require(NewestPrograms.directory) + "/usr"
        @Sendable func compose(_ arguments: [String]) async throws -> String {
            try await ChildProcess.check(
                "env",
                ["DOCKER_HOST=\(node.dockerHost)", "\(programs)/bin/docker-compose"] + arguments
            )
        }
        for project in ["bank", "blog"] {
            _ = try await compose(options(project, on: node, image: image) + ["up", "-d"])
        }
        let results = try await probe(host: node, image: image) {
            try await compose(["-p", $0, "exec", "-T", $1] + $2)
        }
        for project in ["blog", "bank"] { _ = try await compose(["-p", project, "kill"]) }
        return results
    }

    /// Returns whether each probe succeeded. The image's registry stands in for the internet.
    private func probe(host: Node, image: String, exec: Exec) async throws -> [String: Bool] {
        var arguments = [host.address, String(image.prefix { $0 != ":" })]
        for (project, service) in [("bank", "redis"), ("bank", "api"), ("blog", "cache"), ("blog", "vault")] {
            arguments.append(try await exec(project, service, ["python", "/probe.py", "address"]))
        }
        var results: [String: Bool] = [:]
        for service in ["web", "vault", "router", "mapped"] {
            let output = try await exec("blog", service, ["python", "/probe.py", service] + arguments)
            results.merge(try JSONDecoder().decode([String: Bool].self, from: Data(output.utf8))) { $1 }
        }
        return results
    }
}
