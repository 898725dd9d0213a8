package import StellarCore
import StellarSystem

/// Inspects and kills processes on this host.
package protocol ProcessBackend: Sendable {
    /// Reads the current state of a process. Returns nil if the process no longer exists.
    func sample(_ pid: UInt32) -> ProcessSample?
    /// Samples the process `pid` and then its descendants. Returns an empty array if the process no longer exists.
    func tree(_ pid: UInt32) -> [ProcessSample]
    /// Whether the OOM killer has killed a process in the container since its current task was created.
    func ranOutOfMemory(_ id: ContainerID) -> Bool
    /// The container's limit on processes and threads, if it cannot start any more.
    func reachedProcessLimit(_ id: ContainerID) -> UInt64?
    /// Kills all processes of the container, without containerd.
    func kill(_ id: ContainerID)
}

extension ProcessBackend {
    package func tree(_ pid: UInt32) -> [ProcessSample] { sample(pid).map { [$0] } ?? [] }
    package func ranOutOfMemory(_ id: ContainerID) -> Bool { false }
    package func reachedProcessLimit(_ id: ContainerID) -> UInt64? { nil }
    package func kill(_ id: ContainerID) {}
}

/// A snapshot of a process, from `/proc/<pid>/stat` (proc_pid_stat(5)).
package struct ProcessSample: Sendable, Hashable {
    /// The kernel's state letter: R, S, D, Z, T, X, …
    package var state: Character
    /// User and system time so far, in clock ticks.
    var cpuTicks: UInt64
    /// If the process is in a timed sleep (such as `sleep 1`), the length of that sleep; otherwise nil.
    package var sleep: Duration?
    /// Total time spent waiting for a CPU (`/proc/<pid>/schedstat`, sched-stats.rst of the kernel).
    package var delay = Duration.zero

    /// The process has exited but has not been reaped yet.
    var hasEnded: Bool { state == "Z" || state == "X" }
    /// The process is blocked waiting for an event, like an idle server.
    package var isWaiting: Bool { state == "S" }

    /// Parses the contents of `/proc/<pid>/stat`. Returns nil if `stat` is malformed.
    package init?(stat: String) {
        let fields = ProcFile.fields(ofStat: stat)
        guard fields.count > 12, let state = fields[0].first, let user = UInt64(fields[11]),
            let system = UInt64(fields[12])
        else { return nil }
        self.state = state
        cpuTicks = user + system
    }

    package init(state: Character, cpuTicks: UInt64, sleep: Duration? = nil, delay: Duration = .zero) {
        self.state = state
        self.cpuTicks = cpuTicks
        self.sleep = sleep
        self.delay = delay
    }
}

extension ProcessBackend {
    /// Whether the process exists and has not exited.
    func isAlive(_ pid: UInt32) -> Bool { sample(pid)?.hasEnded == false }
}
