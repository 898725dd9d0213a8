import CStellarLinux
import FoundationEssentials
import Glibc
import Logging
import StellarCore
import StellarSystem
import SystemPackage

/// A bundle directory that containerd failed to remove with its task.
///
/// containerd removes a bundle by first renaming it to a hidden name. The removal can fail if containerd is killed
/// partway, or if another client, such as containerd's restart monitor, recreates the task concurrently. A leftover
/// hidden directory then blocks the next removal, and every later attempt to create the task fails with `mkdir …: file
/// exists`. containerd 1.6 cleans up the bundle when it restarts, but never the hidden directory.
struct OrphanedBundle: Hashable {
    /// The bundle's path, `<state>/io.containerd.runtime.v2.task/<namespace>/<container>`.
    let path: String
    private let container: String
    private let namespace: String

    /// Parses the bundle's path from containerd's "file exists" error. Returns nil for any other error.
    init?(inError message: String, container: String, namespace: String) {
        guard let begin = message.firstRange(of: "mkdir /")?.upperBound,
            let end = message[begin...].firstRange(of: ": file exists")?.lowerBound
        else { return nil }
        let path = "/" + message[begin..<end]
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        // Only a bundle of this container may be removed, whatever the error names.
        guard parts.count > 4, !parts.contains(".."), parts[parts.count - 1] == container,
            parts[parts.count - 2] == namespace, parts[parts.count - 3].hasPrefix("io.containerd.runtime.")
        else { return nil }
        self.path = path
        self.container = container
        self.namespace = namespace
    }

    /// Kills the bundle's process, and removes the bundle and its hidden copy. Blocks.
    ///
    /// Removes only the known parts of a bundle: its files and the empty `rootfs` mount point.
    ///
    /// - Throws: `StellarError`, failedPrecondition, naming the file that cannot be removed.
    func remove() throws {
        killProcess()
        let parts = path.pathParts
        let hidden = "/" + parts.dropLast().joined(separator: "/") + "/.\(container)"
        for folder in [path, hidden] where access(folder, F_OK) == 0 {
            // A repeated create mounts it more than once.
            try? HostMounts.run { while CStellar_unmount("\(folder)/rootfs") == 0 {} }
            if rmdir("\(folder)/rootfs") != 0, errno != ENOENT { throw failure("\(folder)/rootfs") }
            try removeFiles(of: folder)
        }
        // Also remove runc's state, or runc would refuse to reuse the container ID.
        let state = "\(Self.runcRoot)/\(namespace)/\(container)"
        if access(state, F_OK) == 0 { try removeFiles(of: state) }
    }

    /// The directory in which containerd's shims keep runc's state.
    private static let runcRoot = "/run/containerd/runc"

    private func removeFiles(of folder: String) throws {
        for name in (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? [] {
            guard unlink("\(folder)/\(name)") == 0 || errno == ENOENT else { throw failure("\(folder)/\(name)") }
        }
        guard rmdir(folder) == 0 || errno == ENOENT else { throw failure(folder) }
    }

    /// Kills the container's first process, if it still exists and is in the container's cgroup.
    private func killProcess() {
        guard let text = ProcFile.read("\(path)/init.pid"), let pid = pid_t(text), pid > 1 else { return }
        let groups = ProcFile.read("/proc/\(pid)/cgroup") ?? ""
        guard groups.split(separator: "\n").contains(where: { $0.hasSuffix(":/\(namespace)/\(container)") }) else {
            return
        }
        kill(pid, SIGKILL)
        // runc refuses a cgroup that still has a process, so wait until /proc/PID/exe disappears.
        for _ in 0..<Self.killLooks where access("/proc/\(pid)/exe", F_OK) == 0 { usleep(Self.killPause) }
    }

    /// Polls for two seconds in total. A killed process normally exits in milliseconds.
    private static let killLooks = 200
    /// The poll interval in microseconds.
    private static let killPause: useconds_t = 10_000

    private func failure(_ file: String) -> StellarError {
        let reason = Errno(rawValue: errno).description
        return StellarError(
            .failedPrecondition,
            "container \"\(container)\": cannot remove \(file) of a previous task: \(reason); remove it "
                + "manually, or restart containerd"
        )
    }
}

extension ContainerRuntime {
    /// The number of polls without a shim before a bundle counts as orphaned. A client that is creating a task starts
    /// its shim within milliseconds.
    private static let looksWithoutShim = 4
    private static let lookPause = Duration.milliseconds(50)
    /// Polls for five seconds in total. A shim that has no task by then will never get one.
    private static let maximumLooks = 100

    /// Removes an orphaned bundle, so that the task can be created.
    ///
    /// - Returns: False if a task appears, which means that another client was using the bundle.
    func clear(_ bundle: OrphanedBundle, of id: String) async throws -> Bool {
        var looksWithoutShim = 0
        for _ in 0..<Self.maximumLooks where looksWithoutShim < Self.looksWithoutShim {
            if try await taskProcess(id) != nil { return false }
            let shims = try await shims().filter { $0.container == id }
            looksWithoutShim = shims.isEmpty ? looksWithoutShim + 1 : 0
            try await ContinuousClock().sleep(for: Self.lookPause)
        }
        logger.notice(
            "removing the bundle of a previous task",
            metadata: ["id": "\(id)", "bundle": "\(bundle.path)"]
        )
        try await endOrphanedShim(id)
        try await blocking { try bundle.remove() }
        return true
    }
}
