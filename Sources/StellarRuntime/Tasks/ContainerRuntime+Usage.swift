import StellarCore
import StellarSystem

/// The resources that a container's processes use, according to its control group (cgroups(7)).
public struct ContainerUsage: Sendable, Hashable {
    /// ``cpuTime`` in nanoseconds.
    package var cpu: UInt64
    /// The memory in use, in bytes, without the page cache that the kernel can reclaim.
    public var memory: UInt64
    /// The memory limit in bytes, or `nil` if there is none.
    public var memoryLimit: UInt64?
    /// The number of processes and threads.
    public var processes: UInt64

    /// The time spent on all CPUs since the container started.
    ///
    /// To get the number of CPUs in use, divide the difference between two samples by the time between them.
    public var cpuTime: Duration { .nanoseconds(cpu) }
}

extension ContainerRuntime {
    /// Returns a container's current resource usage, or `nil` if it is neither running nor paused.
    ///
    /// - Throws: `StellarError` (`notFound` if there is no such container).
    public func usage(of id: String) async throws -> ContainerUsage? {
        _ = try await record(id)
        guard let status = try await taskProcess(id)?.status, [.running, .pausing, .paused].contains(status) else {
            return nil
        }
        return try await blocking { [namespace] in ContainerCgroup(namespace: namespace, id: id).usage() }
    }
}
