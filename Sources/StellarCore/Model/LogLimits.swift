/// Limits on the size of the logs that a node keeps for a replica.
public struct LogLimits: Sendable, Hashable {
    /// The maximum size of one log file in bytes, from 64 KiB to 1 TiB. The default is 10 MiB, as in Kubernetes.
    public var maxSize: UInt64 = 10 << 20
    /// The number of log files to keep, from 1 to 100. The oldest file is deleted first. The default is 5.
    public var maxFiles = 5

    /// Creates the default limits.
    public init() {}
}
