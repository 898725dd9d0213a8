import Glibc
import StellarSystem

/// The host information that the Health service reports.
package struct HostHealth: Sendable, Hashable {
    /// The system name (`Linux`) and the kernel release, from uname(2).
    package var systemName: String
    package var systemRelease: String
    package var cpus: Int64
    /// Memory sizes in bytes, from /proc/meminfo (proc_meminfo(5)).
    package var memoryTotal: Int64
    package var memoryFree: Int64
    package var memoryUsed: Int64

    package static func now() -> HostHealth {
        var name = utsname()
        uname(&name)
        let memory = Memory(meminfo: ProcFile.read("/proc/meminfo") ?? "")
        return HostHealth(
            systemName: string(&name.sysname),
            systemRelease: string(&name.release),
            cpus: Int64(sysconf(Int32(_SC_NPROCESSORS_ONLN))),
            memoryTotal: memory.total,
            memoryFree: memory.free,
            memoryUsed: memory.total - memory.available
        )
    }

    private static func string<Tuple>(_ tuple: inout Tuple) -> String {
        withUnsafeBytes(of: &tuple) { bytes in String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self) }
    }

    /// The relevant fields of /proc/meminfo, in bytes.
    struct Memory: Sendable, Hashable {
        var total: Int64 = 0
        var free: Int64 = 0
        var available: Int64 = 0

        /// Parses only the first lines, because the kernel lists these fields first (fs/proc/meminfo.c).
        init(meminfo: String) {
            var lines = meminfo.utf8[...]
            var missing = 3
            while missing > 0, !lines.isEmpty {
                let line = lines.prefix { $0 != UInt8(ascii: "\n") }
                lines = lines[line.endIndex...].dropFirst()
                let fields = line.split(separator: UInt8(ascii: " "))
                guard fields.count >= 2, let kibibytes = Int64(Substring(fields[1])) else { continue }
                switch Substring(fields[0]) {
                case "MemTotal:": total = kibibytes << 10
                case "MemFree:": free = kibibytes << 10
                case "MemAvailable:": available = kibibytes << 10
                default: continue
                }
                missing -= 1
            }
        }
    }
}
