import FoundationEssentials
import Glibc
import Synchronization

extension StellarCluster {
    /// A host: a network namespace with a daemon.
    package final class Node: Sendable {
        package let name: String
        /// The name of the node's network namespace in `/run/netns`.
        package let namespace: String
        package let directory: String
        /// The hub's end of the node's veth pair.
        package let port: String
        /// The node's own containerd namespace.
        package let containerdNamespace: String
        /// The MAC address of the node's interface.
        let hardwareAddress: String
        let hub: String

        struct State {
            var address: String
            var flags: [String] = []
            var sandbox: [String] = []
            var programs: String?
            var hasOwnHosts = false
            var usesDefaultOverlay: Bool = false
            var clock: ShiftedClock?
            var containerd: TestContainerd?
            var registryHosts: String?
            var daemon: BackgroundProcess?
        }
        let state: Mutex<State>

        init(index: Int, prefix: String, hub: String, directory: String) {
            name = "node-\(index)"
            namespace = "\(prefix)n\(index)"
            containerdNamespace = "\(prefix)-\(index)"
            port = "port\(index)"
            // Locally administered (IEEE 802c), as the address of a veth is.
            hardwareAddress = "02:00:0a:4d:00:\(index < 16 ? "0" : "")\(String(index, radix: 16))"
            self.hub = hub
            self.directory = directory
            state = Mutex(State(address: "10.77.0.\(index + 1)"))
        }

        /// The address on the bridge, at which other nodes reach this one.
        package var address: String { state.withLock { $0.address } }
        package var log: String { "\(directory)/stellar.log" }
        package var dataDirectory: String { "\(directory)/data" }
        package var stateDirectory: String { "\(directory)/state" }
        package var socket: String { "unix://\(stateDirectory)/stellar.sock" }
        /// The running daemon; nil while it is stopped.
        package var daemon: BackgroundProcess? { state.withLock { $0.daemon } }
        /// The node's own or shared containerd, or nil if it has none.
        package var containerd: TestContainerd? { state.withLock { $0.containerd } }
        /// Additional `stellar server` flags for the next ``start()``. If a flag is repeated, the last value wins.
        package var flags: [String] {
            get { state.withLock { $0.flags } }
            set { state.withLock { $0.flags = newValue } }
        }

        func plug() async throws {
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
            try await ChildProcess.check("ip", ["netns", "add", namespace])
            try await ChildProcess.check(
                "ip",
                ["-n", hub, "link", "add", port, "type", "veth", "peer", "name", "eth0", "address", hardwareAddress]
                    + ["netns", namespace]
            )
            try await ChildProcess.check("ip", ["-n", hub, "link", "set", port, "master", "bridge", "up"])
            for link in ["lo", "eth0"] {
                try await ChildProcess.check("ip", ["-n", namespace, "link", "set", link, "up"])
            }
            try await ChildProcess.check("ip", ["-n", namespace, "address", "add", "\(address)/24", "dev", "eth0"])
        }

        func use(_ containerd: TestContainerd) {
            state.withLock { $0.containerd = containerd }
        }

        /// Writes the host's `certs.d`: the registry has no TLS, and is a mirror of docker.io.
        func useRegistry(_ registry: TestRegistry) throws {
            let folder = "\(directory)/certs.d"
            for host in [registry.host, "docker.io"] {
                try FileManager.default.createDirectory(
                    atPath: "\(folder)/\(host)",
                    withIntermediateDirectories: true
                )
                let text =
                    "server = \"\(registry.url)\"\n[host.\"\(registry.url)\"]\n  capabilities = [\"pull\", \"resolve\"]\n"
                try TemporaryDirectory.write(text.utf8, to: "\(folder)/\(host)/hosts.toml")
            }
            state.withLock { $0.registryHosts = folder }
        }

        /// Gives the host another address.
        package func move(to new: String) async throws {
            try await ChildProcess.check("ip", ["-n", namespace, "address", "flush", "dev", "eth0"])
            try await ChildProcess.check("ip", ["-n", namespace, "address", "add", "\(new)/24", "dev", "eth0"])
            state.withLock { $0.address = new }
        }

        /// The command line of ``launch()``, without ``flags``.
        package var arguments: [String] {
            let (containerd, hosts) = state.withLock { ($0.containerd, $0.registryHosts) }
            var arguments = [
                "server", "--node-name", name, "--bind-addr", address, "--connection-type", "local",
                "--data-dir", dataDirectory, "--state-dir", stateDirectory, "--gateway-addr", "\(address):9001",
                "--containerd-addr", containerd?.address ?? "\(directory)/no-containerd.sock",
            ]
            if containerd != nil { arguments += ["--namespace", containerdNamespace] }
            if let hosts { arguments += ["--registry-hosts-dir", hosts] }
            if !state.withLock({ $0.usesDefaultOverlay }) { arguments += ["--overlay", "routes"] }
            if bridge == tunnelBridge { arguments += ["--bridge", tunnelBridge] }
            return arguments + NewestPrograms.daemonFlags
        }

        /// Leaves the overlay to the daemon, from the next ``start()``. Other nodes get `routes`, which is faster to set up,
        /// unless ``flags`` choose WireGuard.
        package func useDefaultOverlay() { state.withLock { $0.usesDefaultOverlay = true } }

        /// A unique bridge name for a host with encrypted tunnels. The hosts share `/run`, where wireguard-go names a
        /// socket after each device, and the device name is derived from the first 12 bytes of the bridge name.
        package var tunnelBridge: String { String((port.dropFirst(4) + namespace).prefix(12)) }

        package var bridge: String {
            state.withLock({ $0.usesDefaultOverlay || $0.flags.contains("wireguard") }) ? tunnelBridge : "stellar0"
        }

        /// Removes the tunnel device, whose process would otherwise keep the network namespace alive.
        func removeTunnel() async {
            _ = try? await ChildProcess.run("ip", ["-n", namespace, "link", "delete", "wg-\(tunnelBridge)"])
        }

        /// The command prefix that runs a program in the host's network namespace. Not `ip netns exec`, which also makes a mount
        /// namespace: containerd would not see the network namespaces of containers.
        package var wrapper: [String] { ["nsenter", "--net=/run/netns/\(namespace)"] }

        /// Gives the daemon its own `/etc/hosts` from the next ``start()``. Change it with ``setHosts(_:)``.
        package func useOwnHosts(_ text: String) throws {
            try setHosts(text)
            state.withLock { $0.hasOwnHosts = true }
        }

        package func setHosts(_ text: String) throws {
            try TemporaryDirectory.write(text.utf8, to: hosts)
        }

        private var hosts: String { "\(directory)/hosts" }

        /// Mounts the file over `/etc/hosts` in a mount namespace that is private to the daemon.
        private var hostsWrapper: [String] {
            guard state.withLock({ $0.hasOwnHosts }) else { return [] }
            return ["unshare", "--mount", "sh", "-c", "mount --bind \"$0\" /etc/hosts && exec \"$@\"", hosts]
        }

        /// Sets a command prefix for the daemon, from the next ``start()``.
        package func useSandbox(_ prefix: [String]) { state.withLock { $0.sandbox = prefix } }

        /// Runs the daemon of another version, from the next ``start()`` on.
        ///
        /// - Parameter folder: the directory with that version's binaries, or nil for the current build.
        package func usePrograms(in folder: String?) { state.withLock { $0.programs = folder } }

        /// The command that ``launch()`` runs.
        package var command: [String] {
            let prefix = state.withLock { $0.sandbox + ($0.clock?.wrapper ?? []) }
            let program = state.withLock { $0.programs }.map { "\($0)/stellar" } ?? BuiltProduct.path("stellar")
            return wrapper + hostsWrapper + prefix + [program] + arguments + flags
        }

        /// Starts the daemon without waiting for it.
        package func launch() throws {
            let command = command
            // The daemon must not use the credentials of the user who runs the test.
            let process = try BackgroundProcess(
                command[0],
                Array(command.dropFirst()),
                log: log,
                environment: ["DOCKER_CONFIG": "\(directory)/docker"]
            )
            state.withLock { $0.daemon = process }
        }

        /// Starts the daemon and waits until it responds.
        package func start() async throws {
            try launch()
            try await responds()
        }

        /// Waits until the daemon responds.
        package func responds() async throws {
            let ended = try await eventually(
                "\(name) responds",
                within: TestHost.startLimit,
                every: .milliseconds(100)
            ) { () -> Int32?? in
                if let status = daemon?.status { return .some(status) }
                // Starting sctl takes CPU time from the daemon that is starting.
                guard access("\(stateDirectory)/stellar.sock", F_OK) == 0 else { return nil }
                return try await run("version").status == 0 ? .some(nil) : nil
            }
            if let ended { throw TestHost.DaemonEnded(status: ended, log: tailOfLog()) }
        }

        /// Stops the daemon gracefully. Returns its exit status.
        @discardableResult
        package func stop() async -> Int32? {
            let daemon = state.withLock { state in
                defer { state.daemon = nil }
                return state.daemon
            }
            return await daemon?.stop()
        }

        /// Kills the daemon with SIGKILL.
        package func kill() {
            let daemon = state.withLock { state in
                defer { state.daemon = nil }
                return state.daemon
            }
            daemon?.kill()
        }

        /// Runs `sctl` on this node, which may fail.
        package func run(_ arguments: String...) async throws -> ChildProcess.Result {
            try await ChildProcess.run(BuiltProduct.path("sctl"), ["--addr", socket] + arguments)
        }

        /// Runs `sctl` on this node, which must succeed, and returns its standard output.
        ///
        /// The result may be partial (exit code 11), because many tests read logs and lists while a node is down. For the
        /// same reason, a removal may wait for a node (10).
        @discardableResult
        package func sctl(_ arguments: String...) async throws -> String {
            let result = try await ChildProcess.run(BuiltProduct.path("sctl"), ["--addr", socket] + arguments)
            let isRemoval = !Set(arguments.prefix(2)).isDisjoint(with: ["stop", "rm", "delete"])
            guard result.status == 0 || result.status == 11 || result.status == 10 && isRemoval else {
                throw ChildProcess.Failure(command: ["sctl", "--addr", socket] + arguments, result: result)
            }
            return result.output
        }

        /// Runs a program in this node's network namespace; it may fail.
        package func inside(_ command: String...) async throws -> ChildProcess.Result {
            try await inside(command)
        }

        /// Runs a program in this node's network namespace; it may fail.
        package func inside(_ command: [String]) async throws -> ChildProcess.Result {
            try await ChildProcess.run(wrapper[0], Array(wrapper.dropFirst()) + command)
        }

        /// Runs `ctr` in this node's containerd namespace; it must succeed. Returns its output.
        @discardableResult
        package func ctr(_ arguments: String...) async throws -> String {
            try await ChildProcess.check("ctr", ctrOptions + arguments)
        }

        /// Runs a program in a container of this node; it may fail.
        package func exec(_ container: String, _ command: String...) async throws -> ChildProcess.Result {
            try await exec(container, command)
        }

        /// Runs a program in a container of this node; it may fail.
        package func exec(_ container: String, _ command: [String]) async throws -> ChildProcess.Result {
            let id = "test-\(UInt32.random(in: 0...UInt32.max))"
            let arguments = ctrOptions + ["tasks", "exec", "--exec-id", id, container] + command
            return try await ChildProcess.run("ctr", arguments)
        }

        private var ctrOptions: [String] { ["-a", containerd?.address ?? "none", "-n", containerdNamespace] }

        /// Writes a file in the host's directory, and returns its path.
        package func file(_ name: String, _ text: String) throws -> String {
            let path = "\(directory)/\(name)"
            try TemporaryDirectory.write(text.utf8, to: path)
            return path
        }

        /// Lists the resources that the daemon could leak on this host, one per line. See `scripts/test/leftovers.sh`.
        package func leftovers() async throws -> String {
            let script = "\(Checkout.root)/scripts/test/leftovers.sh"
            let paths = [containerd?.address ?? "none", containerdNamespace, dataDirectory, stateDirectory, bridge]
            return try await ChildProcess.check(wrapper[0], Array(wrapper.dropFirst()) + [script] + paths)
        }

        /// The log of the daemon.
        package func logged() -> String {
            FailureLogs.text(of: log)
        }

        /// The last lines of the log.
        package func tailOfLog(lines: Int = 60) -> String {
            FailureLogs.tail(of: log, lines: lines)
        }
    }
}
