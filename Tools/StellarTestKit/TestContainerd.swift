import FoundationEssentials
import Glibc

/// A private containerd for one test, with its own root, state, sockets and namespace.
package final class TestContainerd: Sendable {
    /// The path of the API socket.
    package let address: String
    /// A containerd namespace. Its name is unique on this machine, as cgroups are named after it.
    package let namespace: String
    /// The directory that holds all of this containerd's files.
    package let directory: String
    /// The path of the log file.
    package var log: String { "\(directory)/containerd.log" }
    /// The PID of the main process, which changes on restart.
    package var pid: Int32 { get async { await server.pid } }

    private let server: Server

    private actor Server {
        let command: [String]
        let log: String
        var process: BackgroundProcess?

        init(command: [String], log: String) {
            self.command = command
            self.log = log
        }

        var pid: Int32 { process?.pid ?? 0 }

        func start() throws {
            process = try BackgroundProcess(command[0], Array(command.dropFirst()), log: log)
        }

        func stop(crash: Bool) async {
            if crash { process?.kill() } else { await process?.stop() }
            process = nil
        }

        var ended: Int32? { process?.status }
    }

    /// - Parameters:
    ///   - directory: the directory for containerd's files, which is removed with it.
    ///   - namespace: nil for a unique one.
    init(
        directory: String,
        namespace: String? = nil,
        disabling: [String] = [],
        configuration extra: String = "",
        wrapper: [String] = []
    ) throws {
        self.directory = directory
        address = "\(directory)/containerd.sock"
        self.namespace = namespace ?? "stellar-test-\(uniqueName())"
        let disabled = (["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"] + disabling).map { "\"\($0)\"" }
        let configuration = """
            version = 2
            root = "\(directory)/root"
            state = "\(directory)/state"
            disabled_plugins = [\(disabled.joined(separator: ", "))]
            [grpc]
            address = "\(directory)/containerd.sock"
            [ttrpc]
            address = "\(directory)/containerd.sock.ttrpc"
            \(extra)
            """
        let path = "\(directory)/config.toml"
        try TemporaryDirectory.write(configuration.utf8, to: path)
        server = Server(
            command: wrapper + ["containerd", "--config", path],
            log: "\(directory)/containerd.log"
        )
    }

    /// Runs a containerd while `body` runs. Then removes its tasks, shims, mounts and cgroups.
    ///
    /// - Parameters:
    ///   - disabling: the full names of plugins not to load.
    ///   - configuration: more lines of its configuration (TOML).
    ///   - wrapper: a command prefix that `exec`s containerd, to give it a different view of the machine.
    package static func with<R>(
        disabling: [String] = [],
        configuration: String = "",
        wrapper: [String] = [],
        isolation: isolated (any Actor)? = #isolation,
        _ body: (TestContainerd) async throws -> R
    ) async throws -> R {
        let containerd = try TestContainerd(
            directory: TemporaryDirectory.make(),
            disabling: disabling,
            configuration: configuration,
            wrapper: wrapper
        )
        do {
            let value = try await FailureLogs.showing([containerd.log]) {
                try await containerd.start()
                return try await body(containerd)
            }
            await containerd.remove()
            return value
        } catch {
            await containerd.remove()
            throw error
        }
    }

    /// Starts containerd, for the first time or again, and waits until it responds.
    package func start() async throws {
        try await server.start()
        try await eventually("containerd responds at \(address)") {
            if let status = await server.ended {
                throw FileFailure(path: "containerd, see \(directory)/containerd.log", operation: "run", number: status)
            }
            // Starting ctr takes CPU time from the containerd that is starting.
            guard access(address, F_OK) == 0 else { return false }
            return try await ChildProcess.run("ctr", ["-a", address, "version"]).status == 0
        }
    }

    /// Stops the main process, with SIGKILL for a crash. Containers keep running: their shims hold them.
    package func stop(crash: Bool = false) async {
        await server.stop(crash: crash)
    }

    /// Simulates a power loss by killing containerd and its containers and removing its volatile state. Unlike in a
    /// real power loss, writes in the page cache survive.
    package func losePower() async {
        await server.stop(crash: true)
        killShims()
        Leftovers.unmountAll(below: directory)
        await Leftovers.removeContainers(of: namespace)
        TemporaryDirectory.remove("\(directory)/state")
    }

    /// Runs `ctr` in ``namespace``; it must succeed. Returns its output.
    @discardableResult
    package func ctr(_ arguments: String...) async throws -> String {
        try await ChildProcess.check("ctr", ["-a", address, "-n", namespace] + arguments)
    }

    /// Stops containerd and everything that it started, and removes their state, including the cgroups of `namespaces`.
    func remove(namespaces: [String] = []) async {
        await removeTasks()
        await server.stop(crash: false)
        killShims()
        Leftovers.unmountAll(below: directory)
        for namespace in [namespace] + namespaces { await Leftovers.removeContainers(of: namespace) }
        if getenv("STELLAR_TEST_KEEP") == nil { TemporaryDirectory.remove(directory) }
    }

    private func killShims() {
        let shims = Leftovers.processes { arguments in
            arguments.contains(address) && arguments.contains { $0.contains("containerd-shim") }
        }
        for shim in shims {
            for child in Leftovers.children(of: shim) { _ = kill(child, SIGKILL) }
            _ = kill(shim, SIGKILL)
        }
    }

    private func removeTasks() async {
        let prefix = ["-a", address, "--connect-timeout", "5s"]
        guard let names = try? await ChildProcess.run("ctr", prefix + ["namespaces", "ls", "-q"]), names.status == 0
        else { return }
        for name in names.output.split(separator: "\n").map(String.init) {
            let tasks = try? await ChildProcess.run("ctr", prefix + ["-n", name, "tasks", "ls", "-q"])
            for id in (tasks?.output ?? "").split(separator: "\n").map(String.init) {
                _ = try? await ChildProcess.run("ctr", prefix + ["-n", name, "tasks", "rm", "-f", id])
            }
        }
    }
}
