/// Resource limits for each replica of a service. A `nil` limit means unlimited.
///
/// Limits do not affect ``Placement``. See ``Reservations``.
public struct Resources: Sendable, Hashable {
    /// The CPU limit in thousandths of a CPU, from ``minimumCPUMillis`` to ``maximumCPUMillis``. 500 is half a CPU.
    public var cpuMillis: UInt64?
    /// The memory limit in bytes, including swap, from ``minimumMemory`` to ``maximumMemory``.
    public var memory: UInt64?
    /// The maximum number of processes and threads, from 1 to ``maximumPids``.
    public var pids: UInt64?
    /// The out-of-memory score adjustment, from -1000 to 1000. `nil` means 0.
    ///
    /// When the node runs out of memory, the kernel kills processes with higher scores first. Negative values require
    /// the admin role. See `oom_score_adj` in proc(5).
    public var outOfMemoryScore: Int?

    /// Creates resource limits. Omitted limits are unlimited.
    public init(cpuMillis: UInt64? = nil, memory: UInt64? = nil, pids: UInt64? = nil) {
        self.cpuMillis = cpuMillis
        self.memory = memory
        self.pids = pids
    }

    /// The minimum CPU limit: 0.01 CPUs. runc rejects a CFS quota below 1 ms per 100 ms period.
    public static let minimumCPUMillis: UInt64 = 10
    /// The maximum CPU limit: 8192 CPUs, the most that Linux supports (`NR_CPUS`).
    public static let maximumCPUMillis: UInt64 = 8_192_000
    /// The minimum memory limit: 6 MiB. runc needs about this much to start a container.
    public static let minimumMemory: UInt64 = 6 << 20
    /// The maximum memory limit, in bytes. The kernel stores the limit as a signed 64-bit integer.
    public static let maximumMemory = UInt64(Int64.max)
    /// The maximum value of ``pids``: the kernel's `PID_MAX_LIMIT` on 64-bit systems.
    public static let maximumPids: UInt64 = 4_194_304
}

/// The CPU and memory that ``Placement`` sets aside for each replica of a service. The kernel does not enforce them.
public struct Reservations: Sendable, Hashable {
    /// Thousandths of a CPU, in the range of ``Resources/cpuMillis``.
    public var cpuMillis: UInt64?
    /// Bytes of memory, at most the service's memory limit.
    public var memory: UInt64?

    /// Creates reservations. By default, nothing is reserved.
    public init(cpuMillis: UInt64? = nil, memory: UInt64? = nil) {
        self.cpuMillis = cpuMillis
        self.memory = memory
    }
}
