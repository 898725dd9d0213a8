package import StellarCore
import StellarSystem

/// The processes of this host.
package protocol ProcessPort: Sendable {
    /// nil when there is no such process any more.
    func sample(_ pid: UInt32) -> ProcessSample?
    /// The process and its descendants, itself first; empty when there is no such process any more.
    func tree(_ pid: UInt32) -> [ProcessSample]
    /// Whether the kernel has killed a process of the container for want of memory, since its present task was made.
    func ranOutOfMemory(_ id: ContainerID) -> Bool
    /// Kills all processes of the container, without containerd.
    func kill(_ id: ContainerID)
}

extension ProcessPort {
    package func tree(_ pid: UInt32) -> [ProcessSample] { sample(pid).map { [$0] } ?? [] }
    package func ranOutOfMemory(_ id: ContainerID) -> Bool { false }
    package func kill(_ id: ContainerID) {}
}

/// What `/proc/<pid>/stat` says of a process (proc_pid_stat(5)).
package struct ProcessSample: Sendable, Hashable {
    /// R, S, D, Z, T, X, …
    package var state: Character
    /// User and system time so far, in clock ticks.
    var cpuTicks: UInt64
    /// How long it is going to sleep on a timer; nil where it does or waits for something else.
    package var sleep: Duration?
    /// How long it has waited for a CPU so far (`/proc/<pid>/schedstat`, sched-stats.rst of the kernel).
    package var delay = Duration.zero

    /// Ended, and not waited for yet.
    var hasEnded: Bool { state == "Z" || state == "X" }
    /// Waits for something to happen, as a server does that has started.
    package var isWaiting: Bool { state == "S" }

    /// - Parameter stat: The content of the file.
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
