import FoundationEssentials
import StellarCompose
import StellarTestKit
import Testing

/// Runs `probes/parity` on Docker and on Stellar, and compares what its containers see and what happens to them.
extension DockerParityTests {
    private static let root = Checkout.root
    private static let project = "\(root)/Tests/IntegrationTests/probes/parity/compose.yaml"

    /// The facts that each topic in the guide's table explains, as regular expressions.
    private static let explanations = [
        "Jobs": #"(redeploy|crash|restart|stop|update) jobs"#,
        "Networks": #"tuned interfaces"#,
        "Service addresses": #"names addresses\.pair"#,
        "Nameserver": #"\w+ resolver\.nameserver|(host|isolated) resolver\.options"#,
        "Host name": #"(plain|pair|sidecar|isolated) hostname"#,
        "Raw sockets": #"monitor net_raw\.\w+"#,
        "Default limits": #"(plain|sidecar|isolated|host) cgroup\.pids|(?!tuned)\w+ ulimit\.open_files"#,
        "Memory limits": #"(tuned|pair) cgroup\.swap"#,
        "Size of tmpfs": #"tuned size\./(scratch|root)"#,
        "New volumes": #"tuned mode\./(fresh|anonymous)"#,
        "Uploaded files":
            #"\w+ (mode|mount)\./(probe\.sh|mounted\.env|inline|run/secrets/token)|isolated mount\./owned"#,
        "Read-only root": #"tuned (mode|mount|size)\./run"#,
        "Added files": #"\w+ ((mode|mount)\./\.dockerenv|file\./etc/mtab)"#,
        "Standard input": #"isolated (stdio\.\d|\w+\./dev/console)"#,
        "Numbers": #"tuned env\.NUMBER"#,
    ]

    @Test func projectUsesEverySupportedKey() throws {
        let text = try String(contentsOfFile: Self.project, encoding: .utf8)
        let unused = ComposeKey.supportedNames.filter { !text.contains("  \($0): ") && !text.contains("  \($0):\n") }
        // BuiltCodeTests builds with Docker. `gpus` needs a GPU, and this Docker Compose does not implement the others.
        #expect(Set(unused.filter { !$0.hasPrefix("x-") }) == ["build", "gpus", "pre_start", "triggers"])
    }

    @Test func guideListsEveryDifference() async throws {
        let guide = try String(contentsOfFile: "\(Self.root)/Docs/Guides/Compose.md", encoding: .utf8)
        let listed = Self.explanations.filter { guide.contains("\n| \($0.key) | ") }
        #expect(listed.count == Self.explanations.count)
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("parity", ImageBuilder.busybox())
            let onDocker = ParityRun(node: cluster.nodes[1], isDocker: true, file: Self.project, image: image)
            let onStellar = ParityRun(node: cluster.nodes[0], isDocker: false, file: Self.project, image: image)
            async let dockerRun = onDocker.node.withDocker { try await onDocker.facts() }
            try await onStellar.node.start()
            let stellar = try await onStellar.facts()
            let docker = try await dockerRun
            var different = Set(docker.keys).union(stellar.keys).filter { docker[$0] != stellar[$0] }
            for (topic, pattern) in listed {
                let expression = try Regex(pattern)
                let explained = different.filter { $0.wholeMatch(of: expression) != nil }
                // Some kernels do not account for swap.
                #expect(!explained.isEmpty || topic == "Memory limits", "\(topic) is no longer a difference")
                different.subtract(explained)
            }
            for fact in different.sorted() {
                Issue.record("\(fact): \(docker[fact] ?? "none") on Docker, \(stellar[fact] ?? "none") on Stellar")
            }
            #expect(stellar["update events"] == "start-1 crash start-1 signal start-1 signal start-1 signal start-2")
            #expect(stellar["host namespace.pid"] == "host")
            #expect(stellar["sidecar hostname"] == "parity.life.0")
        }
    }
}

/// Takes the project through its life on either Docker or Stellar.
private struct ParityRun: Sendable {
    /// Each phase, with the number of times that the service `life` has started by its end.
    private static let phases = [("up", 1), ("redeploy", 1), ("crash", 2), ("restart", 3), ("stop", 4), ("update", 5)]

    let node: StellarCluster.Node
    let isDocker: Bool
    let file: String
    let image: String

    /// Returns the output of `probe.sh`. Each name starts with the service or phase that it is about.
    func facts() async throws -> [String: String] {
        var facts: [String: String] = [:]
        func add(_ output: String, about subject: String) {
            for line in output.split(whereSeparator: \.isNewline) {
                facts["\(subject) \(line.prefix { $0 != "=" })"] = String(line.drop { $0 != "=" }.dropFirst())
            }
        }
        for (phase, starts) in Self.phases {
            try await enter(phase)
            let history = try await poll("life", "sh /probe.sh history") { $0.ranges(of: "start-").count >= starts }
            add(history, about: phase)
            // On Docker, a sidecar loses its network when the owner restarts.
            guard !isDocker || phase == "up" || phase == "update" else { continue }
            _ = try await poll("plain", "nc -w 5 life 8001") { $0.contains("8001") }
        }
        _ = try await poll("sidecar", "nc -w 5 127.0.0.1 8000 && nc -w 5 plain 8000") { $0.contains("8000") }
        let ipc = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/ns/ipc")
        for service in ["plain", "tuned", "sidecar", "host", "isolated", "pair"] {
            add(try await shell(service, "sh /probe.sh inside '\(ipc)'"), about: service)
        }
        add(try await shell("monitor", "sh /probe.sh inside | grep ^net_raw"), about: "monitor")
        add(try await shell("plain", "sh /probe.sh names \(node.address)"), about: "names")
        if isDocker { try await run(["kill"]) }
        return facts
    }

    private func enter(_ phase: String) async throws {
        let life = isDocker ? "life" : "parity.life"
        switch phase {
        // The command may be killed along with its container.
        case "crash": _ = try? await shell("life", "kill -USR2 1")
        case "restart": try await run(isDocker ? ["restart", "--no-deps", life] : ["restart", life])
        case "stop": for command in ["stop", "start"] { try await run([command, life]) }
        default:
            try await run(
                isDocker ? ["up", "-d"] : ["deploy", "-f", file, "--allow", "privileges"],
                revision: phase == "update" ? 2 : 1
            )
        }
    }

    private func poll(
        _ service: String,
        _ script: String,
        until isDone: @Sendable (String) -> Bool
    ) async throws -> String {
        try await eventually(
            "\(script) on \(isDocker ? "Docker" : "Stellar")",
            within: .seconds(180),
            every: .seconds(1)
        ) {
            (try? await shell(service, script)).flatMap { isDone($0) ? $0 : nil }
        }
    }

    private func shell(_ service: String, _ script: String) async throws -> String {
        try await run(
            (isDocker ? ["exec", "-T", service] : ["exec", "parity.\(service)", "--"]) + ["sh", "-c", script]
        )
    }

    @discardableResult
    private func run(_ arguments: [String], revision: Int = 1) async throws -> String {
        let compose = try #require(NewestPrograms.directory) + "/usr/bin/docker-compose"
        let program =
            isDocker
            ? ["DOCKER_HOST=\(node.dockerHost)", compose, "-f", file]
            : [BuiltProduct.path("sctl"), "--addr", node.socket]
        return try await ChildProcess.check("env", ["IMAGE=\(image)", "REVISION=\(revision)"] + program + arguments)
    }
}
