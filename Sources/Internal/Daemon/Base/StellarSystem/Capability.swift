import CStellarLinux

/// A Linux capability (capabilities(7)). The raw value is its number in linux/capability.h.
package enum Capability: UInt64, Sendable {
    case chown = 0
    case dacOverride = 1
    case fowner = 3
    case fsetid = 4
    case kill = 5
    case setgid = 6
    case setuid = 7
    case netBindService = 10
    case netAdmin = 12
    case netRaw = 13
    case sysChroot = 18
    case sysPtrace = 19
    case sysAdmin = 21
    case mknod = 27
    case setfcap = 31

    /// Permanently drops all other capabilities, for the calling thread and anything that it executes.
    ///
    /// - Returns: 0, or errno.
    package static func keep(_ kept: [Capability]) -> Int32 {
        -CStellar_keep_capabilities(kept.reduce(0) { $0 | 1 << $1.rawValue })
    }
}
