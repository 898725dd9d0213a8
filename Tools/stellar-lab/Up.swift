import ArgumentParser
import FoundationEssentials
import Glibc
import StellarSystem
import StellarTestKit

struct Up: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Start a lab cluster, replacing any earlier one in the same directory."
    )

    @OptionGroup var lab: Lab

    @Option(help: "The number of nodes, from 1 to 250.")
    var nodes = 3

    @Option(help: "How to run containerd: none, shared (one for all nodes) or each (one per node).")
    var containerd = StellarCluster.Containerd.each

    @Flag(help: "Do not push images to the lab's registry.")
    var withoutImages = false

    @Argument(parsing: .captureForPassthrough, help: "Extra flags to pass to each 'stellar server'.")
    var flags: [String] = []

    func validate() throws {
        // The passthrough argument would otherwise capture the help flags.
        guard !flags.contains(where: { ["-h", "--help"].contains($0) }) else { throw CleanExit.helpRequest(self) }
        guard (1...250).contains(nodes) else { throw ValidationError("--nodes must be 1 to 250, not \(nodes)") }
    }

    func run() async throws {
        try await checkMachine()
        if lab.present() != nil {
            print("lab: removing the previous cluster")
            try await lab.clean()
        }
        try lab.makeDirectory()
        let cluster = lab.cluster(of: nodes, containerd: containerd)
        do {
            try await start(cluster)
        } catch {
            for node in cluster.nodes where !node.tailOfLog().isEmpty {
                print("--- \(node.name)\n\(node.tailOfLog(lines: 10))---")
            }
            // Report the startup error, not a cleanup error.
            try? await lab.clean()
            throw error
        }
        print(description(of: cluster))
        // The cluster must outlive this process. Returning would stop the fixtures and their processes.
        fflush(nil)
        Glibc.exit(0)
    }

    private func checkMachine() async throws {
        var needs = [Requirement.root, .netns]
        if containerd != .none { needs += [.containerd, .cni, .registry, .busybox, .redis] }
        for need in needs where await !need.isMet() {
            throw ValidationError("this machine is missing \(need.name): \(need.remedy)")
        }
    }

    private func start(_ cluster: StellarCluster) async throws {
        try await cluster.make()
        if containerd != .none, !withoutImages {
            try await cluster.pushRedis()
            _ = try await cluster.push("library/busybox", .busybox())
        }
        // The user may put "--" before the server flags.
        let flags = flags.filter { $0 != "--" }
        let size = nodes > Self.maximumAtOnce ? Self.batchSize : nodes
        for first in stride(from: 0, to: nodes, by: size) {
            let batch = cluster.nodes.dropFirst(first).prefix(size)
            for node in batch {
                node.flags = (node === cluster.nodes[0] ? [] : ["--peer", cluster.nodes[0].address]) + flags
                try node.launch()
                try remember(node)
            }
            for node in batch { try await node.responds() }
            if size < nodes { try await waitUntilIdle(cluster.nodes.compactMap { $0.daemon?.pid }) }
        }
    }

    /// Larger clusters start in batches, because all daemons share this machine's CPUs. If they all start at once, joins time
    /// out. If they start one by one, every node updates its firewall for each of the others.
    private static let maximumAtOnce = 30
    private static let batchSize = 20

    /// Waits up to a minute until the daemons use less than 1% of a core each, and reports their load on stderr.
    private func waitUntilIdle(_ daemons: [Int32]) async throws {
        // Longer than a daemon's pause between firewall updates.
        let seconds = 4
        for _ in 0..<60 / seconds {
            let before = daemons.map(Self.ticks).reduce(0, +)
            try await Task.sleep(for: .seconds(seconds))
            let percent = (daemons.map(Self.ticks).reduce(0, +) - before) / seconds
            let line = "lab: \(daemons.count) of \(nodes) nodes respond, and use \(percent)% of a core\n"
            _ = write(STDERR_FILENO, line, line.utf8.count)
            if percent < daemons.count { return }
        }
    }

    /// The CPU time of a process and its exited children, in hundredths of a second (proc_pid_stat(5), fields 14 to 17).
    private static func ticks(of pid: Int32) -> Int {
        let fields = (ProcFile.read("/proc/\(pid)/stat") ?? "").split(separator: " ")
        return fields.dropFirst(13).prefix(4).compactMap { Int($0) }.reduce(0, +)
    }

    /// Writes the daemon's PID file and a script that restarts it.
    private func remember(_ node: StellarCluster.Node) throws {
        let words = node.command.map { "'\($0.replacing("'", with: "'\\''"))'" }
        let script = """
            #!/bin/sh
            # Starts the daemon of \(node.name) in the background. A killed daemon keeps its lock until it has exited.
            flock --wait 60 '\(node.dataDirectory)/lock' true
            DOCKER_CONFIG='\(node.directory)/docker' setsid \(words.joined(separator: " ")) \\
                < /dev/null >> '\(node.log)' 2>&1 &
            echo $! > '\(node.directory)/pid'

            """
        let path = try node.file("start", script)
        chmod(path, 0o700)
        _ = try node.file("pid", "\(node.daemon?.pid ?? 0)\n")
    }

    private func description(of cluster: StellarCluster) -> String {
        let sctl = BuiltProduct.path("sctl")
        var lines = [
            "A cluster of \(nodes) is up, in network namespaces; it does not reach this machine's network.", "",
        ]
        lines += cluster.nodes.map { "\($0.name)  \($0.address)  \(sctl) --addr \($0.socket) cluster nodes" }
        let node = cluster.nodes[cluster.nodes.count > 1 ? 1 : 0]
        let (directory, hub) = (node.directory, cluster.hub)
        if containerd != .none, !withoutImages {
            lines += [
                "",
                "Its registry has docker.io/library/redis:alpine and docker.io/library/busybox, and no other image:",
                "  \(sctl) --addr \(node.socket) deploy -f Examples/example.conf",
            ]
        }
        lines += ["", "To inject faults into \(node.name) or inspect it:"]
        var table = [
            ("kill -9 $(cat \(directory)/pid)", "kill the daemon"),
            ("\(directory)/start", "start it again"),
            ("ip -n \(hub) link set \(node.port) nomaster down", "pull the cable"),
            ("ip -n \(hub) link set \(node.port) master bridge up", "plug it in again"),
            ("tail -f \(node.log)", "follow its log"),
            ("nsenter --net=/run/netns/\(node.namespace) sh", "open a shell in its network namespace"),
        ]
        if let containerd = node.containerd {
            table.append(("ctr -a \(containerd.address) -n \(node.containerdNamespace) tasks ls", "list containers"))
        }
        let width = table.map(\.0.count).max() ?? 0
        lines += table.map { "  \($0.0)\(String(repeating: " ", count: width - $0.0.count))  # \($0.1)" }
        return lines.joined(separator: "\n")
    }
}
