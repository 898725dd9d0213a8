import Glibc
import Logging
import StellarSystem

/// The memory and processes that all containers of a namespace may use together. The rest is reserved for the host.
///
/// The limits are set on the parent of the containers' cgroups. Stellar never selects runc's systemd driver, so the
/// parent is always `/NAMESPACE`.
package struct SharedLimits: Sendable {
    /// For the kernel, systemd, sshd, containerd, the daemon, the nameserver and the proxy of a small server.
    private static let baseReserve: UInt64 = 224 << 20
    /// The reserve grows by one part in this many, because a larger server has more shims and connections.
    private static let reserveDivisor: UInt64 = 32

    /// In bytes. A whole number of MiB, so that the kernel does not round it.
    package let memory: UInt64
    /// The number of processes and threads.
    let processes: UInt64
    private let root: String

    /// Computes the limits for this host.
    ///
    /// In a system container, /proc describes the whole machine, and the root cgroup has the container's own limits.
    package init(root: String = "/sys/fs/cgroup", proc: String = "/proc") {
        let sizes: [UInt64?] = [
            ProcFile.number(after: "MemTotal:", in: "\(proc)/meminfo").map { UInt64(clamping: $0) << 10 },
            ContainerCgroup.number(in: "\(root)/memory.max"),
            ContainerCgroup.number(in: "\(root)/memory/memory.limit_in_bytes"),
        ]
        let total = sizes.compactMap { $0 }.min() ?? 0
        let reserve = min(Self.baseReserve + total / Self.reserveDivisor, total / 2)
        memory = ((total - reserve) >> 20) << 20
        let files = [
            "\(proc)/sys/kernel/pid_max", "\(proc)/sys/kernel/threads-max", "\(root)/pids.max", "\(root)/pids/pids.max",
        ]
        let tasks = files.compactMap { ContainerCgroup.number(in: $0) }.min() ?? 0
        processes = tasks - tasks / 4
        self.root = root
    }

    /// Whether a container that holds `bytes` has most of the memory, and more than it has reserved.
    package func isExcessive(_ bytes: UInt64, reserved: UInt64?) -> Bool {
        memory > 0 && bytes > max(memory / 2, reserved ?? 0)
    }

    /// The IDs of the containers that have a cgroup.
    package func containers(in namespace: String) -> [String] {
        ["\(root)/\(namespace)", "\(root)/memory/\(namespace)"].flatMap { parent -> [String] in
            let names: [String] = (try? Disk.names(in: parent)) ?? []
            return names.filter { access("\(parent)/\($0)/cgroup.procs", F_OK) == 0 }
        }
    }

    /// The control files of cgroup v1 or v2 that exist, but do not have their limit yet.
    func changes(in namespace: String) -> [String: UInt64] {
        let limits = [
            "\(root)/\(namespace)/memory.max": memory,
            "\(root)/\(namespace)/pids.max": processes,
            "\(root)/memory/\(namespace)/memory.limit_in_bytes": memory,
            "\(root)/pids/\(namespace)/pids.max": processes,
        ]
        return limits.filter { path, limit in
            limit > 0 && access(path, F_OK) == 0 && ContainerCgroup.number(in: path) != limit
        }
    }
}

extension ContainerRuntime {
    /// Applies ``SharedLimits``. Call it between creating and starting each task: runc creates the parent cgroup, and
    /// systemd may remove it while it is empty.
    package func reserveForHost() async {
        for (path, limit) in SharedLimits().changes(in: namespace) {
            do { try await ContainerCgroup.write("\(limit)", to: path) } catch {
                logger.warning("cannot reserve resources for the host", metadata: ["reason": "\(error)"])
            }
        }
    }
}
