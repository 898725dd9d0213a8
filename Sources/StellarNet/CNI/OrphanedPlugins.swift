import Glibc
import StellarSystem

/// Plugins that outlived a killed daemon. The next daemon ends them, as they would work against its clean-up.
enum OrphanedPlugins {
    /// The ids of processes whose environment names a namespace under `directory`. Processes in another mount namespace do not
    /// count: their daemon may use the same path for other files.
    static func find(under directory: String) throws -> [pid_t] {
        let prefix = "CNI_NETNS=\(directory)/"
        let own = try FileSystem.namespace("mnt", of: "self")
        return try FileSystem.names(in: "/proc").compactMap { pid_t($0) }.filter { pid in
            // No environment: the process has ended, or belongs to another user.
            guard pid != getpid(), let environment = try? FileSystem.read("/proc/\(pid)/environ") else { return false }
            guard has(environment, prefix) else { return false }
            // A daemon with mounts of its own gets a new namespace with each start.
            if HostMounts.areSeparate { return isSame("/proc/\(pid)/root\(directory)", directory) }
            return (try? FileSystem.namespace("mnt", of: "\(pid)")) == own
        }
    }

    /// Kills them and waits until they have ended. Returns how many there were.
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

    /// A killed process ends within milliseconds, unless it hangs in the kernel.
    private static let maximumWaits = 200
    private static let waitMicroseconds: UInt32 = 10_000

    /// Whether one of the variables, which end with NUL, begins so. With C's functions, as a host has thousands of processes.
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
