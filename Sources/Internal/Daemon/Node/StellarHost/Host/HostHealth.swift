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

    package static func now(meminfo: String = "/proc/meminfo") -> HostHealth {
        var name = utsname()
        uname(&name)
        func bytes(_ label: String) -> Int64 { Int64(ProcFile.number(after: label, in: meminfo) ?? 0) << 10 }
        let total = bytes("MemTotal:")
        return HostHealth(
            systemName: string(&name.sysname),
            systemRelease: string(&name.release),
            cpus: Int64(sysconf(Int32(_SC_NPROCESSORS_ONLN))),
            memoryTotal: total,
            memoryFree: bytes("MemFree:"),
            memoryUsed: total - bytes("MemAvailable:")
        )
    }

    private static func string<Tuple>(_ tuple: inout Tuple) -> String {
        withUnsafeBytes(of: &tuple) { bytes in String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self) }
    }
}
