import Glibc
import StellarCore
import StellarSystem

/// A process that thaws a container at a deadline, or as soon as the daemon dies. It also works while the daemon hangs.
package struct FreezeWatchdog: Sendable {
    /// Its input is a pipe from the daemon, and its output is the freezer. It keeps thawing after the deadline, because a
    /// daemon that was suspended may freeze the container late.
    private static let script = """
        exec 2>/dev/null
        read -r seconds || exit
        while timeout "$seconds" cat; status=$?; echo "$1"; [ $status = 124 ]; do seconds=0.1; done
        """

    private let cgroup: ContainerCgroup
    private let process: DetachedProcess
    private let pipe: ShimPipe

    /// Starts the process. Blocking. The caller must call ``dismiss()``.
    package init(for cgroup: ContainerCgroup) throws {
        self.cgroup = cgroup
        let (path, thawed) = cgroup.freezerControl
        // systemd can make the daemon's own view of the cgroups read-only.
        let control = try HostMounts.run {
            let file = open(path, O_WRONLY | O_CLOEXEC)
            guard file >= 0 else { throw Disk.failure("open", path) }
            return file
        }
        defer { close(control) }
        let pipe = try ShimPipe()
        self.pipe = pipe
        do {
            process = try DetachedProcess.start(
                "/bin/sh",
                ["-c", Self.script, "thaw", thawed],
                environment: ["PATH": "/usr/bin:/bin"],
                input: "/proc/self/fd/\(pipe.reader)",
                log: "/proc/self/fd/\(control)"
            )
        } catch {
            close(pipe.reader)
            close(pipe.writer)
            throw error
        }
        if HostMounts.areSeparate { try? HostMounts.run(leaveService) }
    }

    /// Moves the process out of the daemon's cgroup, all of which `systemctl kill` signals.
    private func leaveService() {
        let pid = "\(process.pid)"
        for hierarchy in ["", "/unified", "/systemd"] {
            // In a system container, the root cannot have processes.
            _ = ["", "/init.scope"].contains { group in
                let file = open("/sys/fs/cgroup\(hierarchy)\(group)/cgroup.procs", O_WRONLY | O_CLOEXEC)
                defer { close(file) }
                return write(file, pid, pid.utf8.count) > 0
            }
        }
    }

    /// Freezes the container, for `limit` at most. Call this once.
    package func freeze(for limit: Duration) async throws {
        // For timeout(1), 0 means no limit.
        let line = "\(max(limit / .seconds(1), 0.001))\n"
        guard process.isRunning, write(pipe.writer, line, line.utf8.count) > 0 else {
            throw StellarError(.failedPrecondition, "cannot start the process that limits a freeze")
        }
        try await cgroup.setFrozen(true)
    }

    package var isFrozen: Bool { cgroup.isFrozen }

    /// Ends the process and waits for it, so that it cannot cut a later freeze short.
    package func dismiss() async {
        process.signal(SIGKILL)
        close(pipe.reader)
        close(pipe.writer)
        await shielded {
            while waitpid(process.pid, nil, WNOHANG) == 0 { try? await Task.sleep(for: .milliseconds(2)) }
        }
    }
}
