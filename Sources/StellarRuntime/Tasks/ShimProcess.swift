import FoundationEssentials
import Glibc
import Logging
import StellarCore
import StellarRPC
import StellarSystem

/// A containerd shim process, found through /proc (proc(5)).
///
/// containerd runs the shim binary as a long-lived server for each task, and briefly with `start` or `delete` to launch
/// that server or clean up after it. The API does not expose these processes, and a client crash can leave them
/// inconsistent. containerd 1.6 removes a task from its list before it frees the task's resources, which can take
/// seconds on a busy node (`delete` kills all processes with that ID). If the call is cancelled partway, containerd
/// loses track of the server.
struct ShimProcess: Sendable, Hashable {
    enum Role: Sendable, Hashable {
        /// The long-lived server for a task, which may already be gone.
        case server
        /// A short-lived `start` or `delete` invocation.
        case passing
    }

    let pid: pid_t
    /// The container that it was started for. See ``isShared()``.
    let container: String
    let role: Role
    /// Its containerd runtime.
    let runtime: String

    /// The prefix of a shim's binary name.
    private static let program = "containerd-shim"

    /// Lists the shims of one containerd and namespace. Blocks for a few microseconds per process on the host.
    static func all(namespace: String, address: String) -> [ShimProcess] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        return names.compactMap { name in
            guard let pid = pid_t(name), let arguments = ProcFile.commandLine(of: pid) else { return nil }
            return ShimProcess(pid: pid, arguments, namespace: namespace, address: address)
        }
    }

    /// Parses a command line; nil if it is not that of a shim of this containerd and namespace.
    init?(pid: pid_t, _ arguments: [String], namespace: String, address: String) {
        guard let name = arguments.first?.pathParts.last, name.hasPrefix(Self.program) else { return nil }
        func value(_ flag: String) -> String? {
            guard let index = arguments.firstIndex(of: flag), index + 1 < arguments.count else { return nil }
            return arguments[index + 1]
        }
        guard value("-namespace") == namespace, value("-address") == address else { return nil }
        // Runtime v2 shims have an `-id` flag. For v1 shims, the ID is the name of the working directory.
        guard let container = value("-id") ?? value("-workdir")?.pathParts.last else {
            return nil
        }
        self.pid = pid
        self.container = container
        role = ["start", "delete"].contains(arguments.last) ? .passing : .server
        // containerd-shim-runc-v2 is the shim of io.containerd.runc.v2, containerd-shim that of version 1.
        let words = name.dropFirst(Self.program.count).split(separator: "-")
        runtime = words.isEmpty ? RuntimeName.linux : "io.containerd." + words.joined(separator: ".")
    }

    /// The owner of the bundle that a shim works in.
    enum Bundle: Sendable, Hashable {
        /// Its specification has our annotation.
        case ours
        case others
        /// It has been deleted.
        case none
    }

    /// Reads the bundle, which is the shim's working directory. Blocking.
    func bundle() -> Bundle {
        struct Specification: Decodable {
            var annotations: [String: String]?
        }
        let files = FileManager.default
        guard let folder = try? files.destinationOfSymbolicLink(atPath: "/proc/\(pid)/cwd"),
            files.fileExists(atPath: folder)
        else { return .none }
        guard let bytes = files.contents(atPath: "\(folder)/config.json"),
            let specification = try? JSONDecoder().decode(Specification.self, from: bytes)
        else { return .others }
        return specification.annotations?[OCISpecification.containerAnnotation] == container ? .ours : .others
    }

    /// The files of a bundle that have the path of its shim's socket, in containerd 1 and 2.
    private static let addressFiles: [String] = ["address", "bootstrap.json"]
    /// Enough for a table of 500,000 Unix sockets.
    private static let maximumSocketTableBytes: Int = 64 << 20

    /// Whether the server may also run the tasks of other containers. Blocking.
    ///
    /// Containers that have the same `io.containerd.runc.v2.group` or `io.kubernetes.cri.sandbox-id` annotation share a server,
    /// which keeps the ID of the first one after that is gone. Only their bundles show this, by naming the same socket.
    func isShared() -> Bool {
        guard let sockets = socketPaths() else { return true }
        // The link still has the bundle's path after the bundle has been deleted.
        let parent: String = "/" + Disk.linkTarget("/proc/\(pid)/cwd").pathParts.dropLast().joined(separator: "/")
        // A hidden name is a bundle that is being removed.
        let others: [String] = ((try? Disk.names(in: parent)) ?? []).filter { $0 != container && !$0.hasPrefix(".") }
        return others.contains { other in
            let addresses: [[UInt8]] = Self.addressFiles.compactMap { ProcFile.bytes("\(parent)/\(other)/\($0)") }
            return addresses.contains { address in sockets.contains { address.firstRange(of: $0.utf8) != nil } }
        }
    }

    /// The paths that the process's Unix sockets are bound to (proc_pid_net(5)); nil if they cannot be read.
    private func socketPaths() -> [String]? {
        guard let descriptors = try? Disk.names(in: "/proc/\(pid)/fd"),
            let table = ProcFile.read("/proc/\(pid)/net/unix", limit: Self.maximumSocketTableBytes)
        else { return nil }
        let links: Set<String> = Set(descriptors.map { Disk.linkTarget("/proc/\(pid)/fd/\($0)") })
        return table.split(separator: "\n").compactMap { (line: Substring) -> String? in
            // The last two of eight columns are the inode and the path.
            let columns: [Substring] = line.split(separator: " ", maxSplits: 7)
            return columns.count == 8 && links.contains("socket:[\(columns[6])]") ? String(columns[7]) : nil
        }
    }

    /// The time to wait before SIGKILL, which leaves only the socket file behind. A shim normally exits in
    /// milliseconds.
    private static let grace = Duration.seconds(1)
    private static let pollInterval = Duration.milliseconds(10)

    /// Stops the shim with SIGTERM, and then SIGKILL if necessary.
    func end() async throws {
        guard kill(pid, SIGTERM) == 0 else { return }
        let clock = ContinuousClock()
        let deadline = clock.now + Self.grace
        while clock.now < deadline {
            try await clock.sleep(for: Self.pollInterval)
            guard kill(pid, 0) == 0 else { return }
        }
        _ = kill(pid, SIGKILL)
    }
}

extension ContainerRuntime {
    /// The maximum wait. containerd's own cleanup takes at most two steps of five seconds, so anything slower is stuck.
    private static let pendingWorkLimit = Duration.seconds(15)
    /// A server without a task may belong to a running create or delete; after this it is an orphan.
    private static let orphanAge = Duration.seconds(1)
    private static let pendingWorkInterval = Duration.milliseconds(20)

    /// The shims of this namespace.
    func shims() async throws -> [ShimProcess] {
        try await blocking { [namespace, address] in
            ShimProcess.all(namespace: namespace, address: address)
        }
    }

    /// Leaves out the servers that other containers depend on.
    private func unshared(_ shims: [ShimProcess]) async throws -> [ShimProcess] {
        guard !shims.isEmpty else { return [] }
        return try await blocking { shims.filter { $0.role == .passing || !$0.isShared() } }
    }

    /// The owner of the bundle that a shim works in.
    func bundle(of shim: ShimProcess) async throws -> ShimProcess.Bundle {
        try await blocking { shim.bundle() }
    }

    /// Waits for containerd to finish a crashed client's requests, and stops orphaned shims. Afterwards containerd's
    /// lists are complete.
    ///
    /// Call this at startup, and do not create containers concurrently. Shims that belong to other clients are left
    /// alone, because those clients may be creating tasks.
    package func waitForPendingWork() async throws {
        let clock = ContinuousClock()
        let start = clock.now
        while true {
            let shims = try await shims()
            let tasks = try await taskProcesses()
            let suspects: [ShimProcess] = shims.filter { $0.role == .passing || tasks[$0.container] == nil }
            var astray: [ShimProcess] = []
            for shim in try await unshared(suspects) {
                if try await bundle(of: shim) != .others { astray.append(shim) }
            }
            guard !astray.isEmpty else { return }
            let age = start.duration(to: clock.now)
            if age >= Self.orphanAge, astray.allSatisfy({ $0.role == .server }) {
                for shim in astray { try await end(shim) }
            } else if age >= Self.pendingWorkLimit {
                let pids = astray.map { "\($0.pid)" }.joined(separator: ", ")
                logger.warning("containerd shims did not exit", metadata: ["pids": "\(pids)"])
                return
            }
            try await clock.sleep(for: Self.pendingWorkInterval)
        }
    }

    /// Stops a container's shim if it has no task, and no other container shares it. See ``ShimProcess``.
    func endOrphanedShim(_ id: String) async throws {
        let clock = ContinuousClock()
        let deadline = clock.now + Self.pendingWorkLimit
        while clock.now < deadline {
            let shims = try await unshared(shims().filter { $0.container == id })
            guard !shims.isEmpty else { return }
            if shims.contains(where: { $0.role == .passing }) {
                try await clock.sleep(for: Self.pendingWorkInterval)
            } else {
                for shim in shims { try await end(shim) }
            }
        }
    }

    private func end(_ shim: ShimProcess) async throws {
        logger.info("stopping orphaned shim", metadata: ["id": "\(shim.container)", "pid": "\(shim.pid)"])
        try await shim.end()
    }
}
