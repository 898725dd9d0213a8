import FoundationEssentials
import Glibc
import Synchronization

/// A single test host with containerd, a registry on loopback, and the real `stellar` daemon. Each host has its own
/// directories, bridge, subnet and ports, so several can run at once, even next to a real installation.
///
///     try await TestHost.with { host in
///         let image = try await host.pushBusybox("app")
///         try await host.sctl("apps", "create", "-f", try host.file("app.json", text))
///     }
package final class TestHost {
    /// The containerd of this host.
    package let containerd: TestContainerd
    /// The registry of this host, which also is its mirror of `docker.io`.
    package let registry: TestRegistry
    /// A temporary directory that is removed with the host.
    package let directory: String
    /// `127.0.0.1:PORT` of the API.
    package let address: String
    /// The bridge of the containers.
    package let bridge: String
    /// The network that this host takes its subnet from.
    package let subnet: String
    /// The running daemon; nil while it is stopped.
    package private(set) var daemon: BackgroundProcess?
    /// Additional `stellar server` flags for the next ``start()``. If a flag is repeated, the last value wins.
    package var flags: [String] = []

    /// The daemon's startup timeout, long enough for a debug build on a busy two-core machine.
    package static let startLimit = Duration.seconds(180)

    package var dataDirectory: String { "\(directory)/data" }
    package var stateDirectory: String { "\(directory)/state" }
    package var log: String { "\(directory)/stellar.log" }
    private let port: UInt16
    private let gossipPort: UInt16
    /// Hosts share the machine's IP addresses, so each proxy needs its own ports.
    private let proxyPorts: [UInt16]
    /// The second octet of the host's addresses, 16 to 255.
    private let network: Int
    private static let networks = Mutex(Int.random(in: 0..<240))

    private init(containerd: TestContainerd, registry: TestRegistry, directory: String) throws {
        self.containerd = containerd
        self.registry = registry
        self.directory = directory
        port = try LoopbackPort.free()
        gossipPort = try LoopbackPort.free()
        proxyPorts = try [LoopbackPort.free(), LoopbackPort.free()]
        address = "127.0.0.1:\(port)"
        // The port makes the bridge's name unique on the machine; the network is unique in this run.
        network = Self.networks.withLock { next in
            next = (next + 1) % 240
            return 16 + next
        }
        bridge = "stl\(port)"
        subnet = "10.\(network).0.0/16"
        // The host's certs.d: the registry is a mirror of docker.io.
        let mirror = "\(directory)/certs.d/docker.io"
        try FileManager.default.createDirectory(atPath: mirror, withIntermediateDirectories: true)
        let hosts =
            "server = \"\(registry.url)\"\n[host.\"\(registry.url)\"]\n  capabilities = [\"pull\", \"resolve\"]\n"
        try TemporaryDirectory.write(hosts.utf8, to: "\(mirror)/hosts.toml")
    }

    /// Runs `body` with a new host, and then removes the host.
    ///
    /// - Parameters:
    ///   - start: whether the daemon runs when `body` begins.
    ///   - containerd: more lines of containerd's configuration.
    package static func with<R: Sendable>(
        start: Bool = true,
        containerd configuration: String = "",
        _ body: (TestHost) async throws -> R
    ) async throws -> R {
        try await TemporaryDirectory.with { directory in
            try await TestRegistry.with { registry in
                try await TestContainerd.with(configuration: configuration) { containerd in
                    let host = try TestHost(containerd: containerd, registry: registry, directory: directory)
                    do {
                        let value = try await FailureLogs.showing([host.log]) {
                            if start { try await host.start() }
                            let value = try await body(host)
                            try DaemonCrash.check(FailureLogs.text(of: host.log))
                            return value
                        }
                        await host.remove()
                        return value
                    } catch {
                        await host.remove()
                        throw error
                    }
                }
            }
        }
    }

    /// Starts the daemon and waits until it responds.
    package func start() async throws {
        try launch()
        let ended = try await eventually("stellar responds at \(address)", within: Self.startLimit) { () -> Int32?? in
            if let status = daemon?.status { return .some(status) }
            // Use the Unix socket, which is created after the TCP port and needs no certificates.
            let state = flags.lastIndex(of: "--state-dir").map { flags[$0 + 1] } ?? stateDirectory
            // Starting sctl takes CPU time from the daemon that is starting.
            guard access("\(state)/stellar.sock", F_OK) == 0 else { return nil }
            let socket = "unix://\(state)/stellar.sock"
            let result = try await ChildProcess.run(BuiltProduct.path("sctl"), ["--addr", socket, "version"])
            return result.status == 0 ? .some(nil) : nil
        }
        if let ended { throw DaemonEnded(status: ended, log: tailOfLog()) }
    }

    /// The daemon exited during startup.
    package struct DaemonEnded: Error {
        package let status: Int32
        package let log: String
    }

    /// The command line of ``start()``, without ``flags``.
    package var arguments: [String] {
        [
            "-D", "server", "--node-name", "node-\(port)", "--bind-addr", "127.0.0.1", "--advertise-addr", "127.0.0.1",
            "--agent-port", "\(port)", "--bind-port", "\(gossipPort)", "--data-dir", dataDirectory, "--state-dir",
            stateDirectory, "--bridge", bridge,
            "--subnet", subnet, "--containerd-addr", containerd.address, "--namespace", containerd.namespace,
            "--registry-hosts-dir", "\(directory)/certs.d", "--proxy-http-port", "\(proxyPorts[0])",
            "--proxy-https-port", "\(proxyPorts[1])", "--overlay", "routes",
        ] + NewestPrograms.daemonFlags
    }

    /// Starts the daemon without waiting for it.
    package func launch() throws {
        // The daemon must not use the credentials of the user who runs the test.
        daemon = try BackgroundProcess(
            BuiltProduct.path("stellar"),
            arguments + flags,
            log: log,
            environment: ["DOCKER_CONFIG": "\(directory)/docker"]
        )
    }

    /// Stops the daemon gracefully. Returns its exit status.
    @discardableResult
    package func stop() async -> Int32? {
        let status = await daemon?.stop(grace: .seconds(30))
        daemon = nil
        return status
    }

    /// Kills the daemon with SIGKILL.
    package func kill() {
        daemon?.kill()
        daemon = nil
    }

    /// Runs `sctl`, which may fail.
    package func run(_ arguments: String...) async throws -> ChildProcess.Result {
        try await ChildProcess.run(BuiltProduct.path("sctl"), ["--addr", address] + arguments)
    }

    /// Runs `sctl`, which must succeed, and returns its standard output.
    @discardableResult
    package func sctl(_ arguments: String...) async throws -> String {
        try await ChildProcess.check(BuiltProduct.path("sctl"), ["--addr", address] + arguments)
    }

    /// Writes a file in the host's directory, and returns its path.
    package func file(_ name: String, _ text: String) throws -> String {
        let path = "\(directory)/\(name)"
        try TemporaryDirectory.write(text.utf8, to: path)
        return path
    }

    /// Builds an image out of busybox and pushes it. Returns its reference.
    package func push(_ repository: String, tag: String = "latest", _ builder: ImageBuilder) async throws -> String {
        try await TemporaryDirectory.with { directory in
            try await builder.build(in: directory).push(to: registry, repository, tag: tag)
        }
    }

    /// Lists the resources that the daemon could leak on this host, one per line. See `scripts/test/leftovers.sh`.
    package func leftovers() async throws -> String {
        try await ChildProcess.check(
            "\(Checkout.root)/scripts/test/leftovers.sh",
            [containerd.address, containerd.namespace, dataDirectory, stateDirectory, bridge]
        )
    }

    /// The last lines of the log of the daemon.
    package func tailOfLog(lines: Int = 60) -> String {
        FailureLogs.tail(of: log, lines: lines)
    }

    private func remove() async {
        kill()
        // The proxy outlives its daemon.
        for process in Leftovers.servers(below: directory) { _ = Glibc.kill(process, SIGKILL) }
        _ = try? await ChildProcess.run("ip", ["link", "delete", bridge])
        // The record is empty unless this daemon enabled IPv6 forwarding.
        if !FailureLogs.text(of: "\(stateDirectory)/closed-interfaces6").isEmpty {
            _ = try? await ChildProcess.run("sh", ["-c", "echo 0 > /proc/sys/net/ipv6/conf/all/forwarding"])
        }
        // Network namespaces are mounted under the state directory, which is itself a mount.
        Leftovers.unmountAll(below: directory)
        Leftovers.removeSocketLinks(into: directory)
        await removeRules()
    }

    /// Removes the firewall rules of this host, which are in chains that are named after its bridge.
    private func removeRules() async {
        for family in ["ip", "inet", "bridge"] {
            _ = try? await ChildProcess.run("nft", ["delete", "table", family, "stellar-\(bridge)"])
        }
        let chain = "STELLAR-\(bridge)"
        for tool in ["iptables", "ip6tables"] {
            for table in ["nat", "filter", "mangle"] {
                let listed = try? await ChildProcess.run(tool, ["-t", table, "-S"]).output
                let lines = (listed ?? "").split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
                // Declarations (-N) come before the jumps (-A), and both end with the chain's name.
                for words in lines.reversed() {
                    guard let name = words.last, name == chain || name.hasPrefix("\(chain)-") else { continue }
                    let steps = words[0] == "-N" ? [["-F", name], ["-X", name]] : [["-D"] + words.dropFirst()]
                    for step in steps { _ = try? await ChildProcess.run(tool, ["-t", table] + step) }
                }
            }
        }
    }
}
