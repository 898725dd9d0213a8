import Glibc
import StellarSystem

/// Finds and kills CNI plugins that outlived a killed daemon, so that they do not interfere with cleanup.
enum OrphanedPlugins {
    /// Returns the IDs of processes whose `CNI_NETNS` is under `directory`. Ignores processes in other mount
    /// namespaces, where the same path may refer to different files.
    static func find(under directory: String) throws -> [pid_t] {
        let prefix = "CNI_NETNS=\(directory)/"
        return try Disk.names(in: "/proc").compactMap { pid_t($0) }.filter { pid in
            // The environment is unreadable if the process has exited or belongs to another user.
            guard pid != getpid(), let environment = ProcFile.read("/proc/\(pid)/environ") else { return false }
            guard has(environment, prefix) else { return false }
            // A daemon with private mounts gets a new mount namespace on every start.
            if HostMounts.areSeparate { return isSame("/proc/\(pid)/root\(directory)", directory) }
            return ProcFile.sharesNamespace("mnt", with: pid)
        }
    }

    /// Kills the orphaned plugins, waits for them to exit, and returns their number.
    @discardableResult
    static func end(under directory: String) throws -> Int {
        let pids = try find(under: directory)
        for pid in pids { kill(pid, SIGKILL) }
        for _ in 0..<maximumWaits {
            if try pids.isEmpty || find(under: directory).isEmpty { break }
            usleep(waitMicroseconds)
        }
        return pids.count
    }

    /// A killed process exits within milliseconds unless it is blocked in the kernel.
    private static let maximumWaits = 200
    private static let waitMicroseconds: UInt32 = 10_000

    /// Whether any NUL-terminated variable starts with `prefix`. Uses C functions for speed, because a host can have
    /// thousands of processes.
    private static func has(_ environment: String, _ prefix: String) -> Bool {
        environment.withCString { start in
            var variable = start
            while variable < start + environment.utf8.count {
                if strncmp(variable, prefix, prefix.utf8.count) == 0 { return true }
                variable += strlen(variable) + 1
            }
            return false
        }
    }

    private static func isSame(_ path: String, _ otherPath: String) -> Bool {
        var (one, other) = (stat(), stat())
        return stat(path, &one) == 0 && stat(otherPath, &other) == 0
            && (one.st_dev, one.st_ino) == (other.st_dev, other.st_ino)
    }
}
