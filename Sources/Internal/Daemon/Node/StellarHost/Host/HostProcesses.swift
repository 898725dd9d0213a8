import Glibc
import StellarAgent
package import StellarCore
import StellarRuntime
import StellarSystem

/// Inspects this host's processes through /proc and /sys/fs/cgroup.
package struct HostProcesses: ProcessBackend {
    /// The containerd namespace of the containers.
    package var namespace: String

    package init(namespace: String) {
        self.namespace = namespace
    }
    /// The maximum number of processes to sample. A container with more has certainly finished starting.
    private static let maximumProcesses = 64

    func sample(_ pid: UInt32) -> ProcessSample? {
        ProcFile.read("/proc/\(pid)/stat").flatMap(ProcessSample.init(stat:))
    }

    func tree(_ pid: UInt32) -> [ProcessSample] {
        var samples: [ProcessSample] = []
        var waiting = [pid]
        while let pid = waiting.popLast(), samples.count < Self.maximumProcesses {
            // Skip processes that have exited in the meantime.
            guard var sample = sample(pid) else { continue }
            if sample.isWaiting { sample.sleep = ProcessSleep.remaining(pid) }
            let times = (ProcFile.read("/proc/\(pid)/schedstat") ?? "").split(separator: " ")
            if times.count > 1, let delay = Int64(times[1]) { sample.delay = .nanoseconds(delay) }
            samples.append(sample)
            let children = ProcFile.read("/proc/\(pid)/task/\(pid)/children") ?? ""
            waiting += children.split(separator: " ").compactMap { UInt32($0) }
        }
        return samples
    }

    func ranOutOfMemory(_ id: ContainerID) -> Bool {
        (ContainerCgroup(namespace: namespace, id: id.description).outOfMemoryKills() ?? 0) > 0
    }

    package func reachedProcessLimit(_ id: ContainerID) -> UInt64? {
        ContainerCgroup(namespace: namespace, id: id.description).reachedProcessLimit
    }

    package func kill(_ id: ContainerID) {
        for process in ContainerCgroup(namespace: namespace, id: id.description).processes() where process > 1 {
            _ = Glibc.kill(process, SIGKILL)
        }
    }
}
