import FoundationEssentials
import Glibc
import StellarCore
import StellarSystem

/// The host properties that a container's OCI spec depends on.
package struct HostFacts: Sendable, Hashable {
    /// True if /sys/fs/cgroup is the unified hierarchy of cgroup v2; false for v1, hybrid included.
    package var unifiedCgroups: Bool
    /// Whether the kernel can limit swap.
    package var limitsSwap: Bool
    /// The node's cgroup controllers, by their kernel names: `cpu`, `memory`, `pids`, …
    package var controllers: Set<String>
    /// The capabilities available to containers on this host (capabilities(7)). They can exceed the daemon's own,
    /// because the daemon drops most capabilities and containerd starts the containers.
    package var capabilities: Set<String>
    /// This process's hard limit of open files, which a container can exceed only with CAP_SYS_RESOURCE (getrlimit(2)).
    package var openFiles: UInt64 = 1 << 20
    /// This process's `oom_score_adj`. Without CAP_SYS_RESOURCE a container cannot have a lower one (proc(5)).
    package var outOfMemoryScore = 0
    /// The kernel can change mounts with all mounts below them: mount_setattr(2), since Linux 5.12.
    package var setsMountsRecursively = true
    /// Whether ``AppArmorProfile`` is loaded.
    package var hasAppArmor = false
    /// The bytes that all containers may use together; 0 if unknown.
    package var containerMemory: UInt64 = 0

    /// Whether a container's limits can exceed this process's (getrlimit(2), proc(5)).
    var mayRaiseLimits: Bool { capabilities.contains("CAP_SYS_RESOURCE") }

    /// Reads this host's properties.
    ///
    /// - Parameter cgroups: the mount point of the cgroup hierarchies.
    package static func current(cgroups: String = "/sys/fs/cgroup") -> HostFacts {
        let files = FileManager.default
        let unified = ProcFile.read("\(cgroups)/cgroup.controllers")
        let controllers: Set<String>
        if let unified {
            controllers = Set(unified.split(whereSeparator: \.isWhitespace).map(String.init))
        } else {
            controllers = Self.mounted(ofMounts: ProcFile.read("/proc/self/mounts") ?? "")
        }
        // On v2, runc itself omits the swap limit if the kernel has none.
        let swap = unified != nil || files.fileExists(atPath: "\(cgroups)/memory/memory.memsw.limit_in_bytes")
        return HostFacts(
            unifiedCgroups: unified != nil,
            limitsSwap: swap,
            controllers: controllers,
            capabilities: boundingSet(ofStatus: ProcFile.read("/proc/1/status") ?? ""),
            openFiles: openFilesLimit(),
            outOfMemoryScore: (ProcFile.read("/proc/self/oom_score_adj")?.split(separator: "\n").first).flatMap {
                Int($0)
            } ?? 0,
            setsMountsRecursively: isKernel(atLeast: (5, 12), ProcFile.read("/proc/sys/kernel/osrelease") ?? ""),
            hasAppArmor: AppArmorProfile.isLoaded,
            containerMemory: SharedLimits(root: cgroups).memory
        )
    }

    /// - Parameter release: such as `6.1.0-18-amd64`.
    static func isKernel(atLeast version: (Int, Int), _ release: String) -> Bool {
        let numbers = release.split { !$0.isNumber }.prefix(2).compactMap { Int($0) }
        return numbers.count == 2 && (numbers[0], numbers[1]) >= version
    }

    private static func openFilesLimit() -> UInt64 {
        var limit = rlimit()
        return getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 ? UInt64(limit.rlim_max) : 1024
    }

    /// The mounted version 1 controllers, alone or together (`cpu,cpuacct`), from /proc/PID/mounts (proc(5)). It does
    /// not list a controller that was disabled at boot (`cgroup_disable=memory`).
    package static func mounted(ofMounts table: String) -> Set<String> {
        var found: Set<String> = []
        for line in table.split(separator: "\n") {
            let fields = line.split(separator: " ")
            guard fields.count > 3, fields[2] == "cgroup" else { continue }
            for option in fields[3].split(separator: ",") { found.insert(String(option)) }
        }
        return found
    }

    /// The names in the line `CapBnd` of /proc/PID/status (proc(5)), a hexadecimal mask.
    package static func boundingSet(ofStatus status: String) -> Set<String> {
        for line in status.split(separator: "\n") where line.hasPrefix("CapBnd:") {
            let digits = line.dropFirst("CapBnd:".count).drop { $0 == "\t" || $0 == " " }
            guard let mask = UInt64(digits, radix: 16) else { continue }
            let named = Capabilities.known.enumerated().filter { mask & (1 << UInt64($0.offset)) != 0 }
            return Set(named.map(\.element))
        }
        return []
    }
}
