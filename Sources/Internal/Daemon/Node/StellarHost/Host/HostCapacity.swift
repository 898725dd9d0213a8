package import StellarCore
import StellarRuntime

extension NodeCapacity {
    /// Returns this node's capacity, as used by the scheduler.
    package static func ofThisMachine() -> NodeCapacity {
        let host = HostHealth.now()
        return NodeCapacity(
            platform: "\(Platform.current)",
            cpuMillis: UInt64(max(0, host.cpus)) * 1000,
            memory: SharedLimits().memory
        )
    }
}
