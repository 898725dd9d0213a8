/// Changes to a container's default set of Linux capabilities.
///
/// ``drop`` is applied first, then ``add``. See capabilities(7).
public struct Capabilities: Sendable, Hashable {
    /// The capabilities to add: names such as `CAP_NET_ADMIN`, or ``all``. Adding any requires the admin role.
    public var add: [String]
    /// The capabilities to drop: names such as `CAP_CHOWN`, or ``all``.
    public var drop: [String]

    /// Creates a set of changes. The defaults leave the container's capabilities unchanged.
    public init(add: [String] = [], drop: [String] = []) {
        self.add = add
        self.drop = drop
    }

    /// Whether no capabilities are added or dropped.
    public var isEmpty: Bool { add.isEmpty && drop.isEmpty }

    /// The name that stands for all capabilities.
    public static let all = "ALL"

    /// Returns a capability's full name, such as `CAP_NET_ADMIN` for `net_admin`, or `nil` if the name is unknown.
    package static func canonicalName(_ text: String) -> String? {
        let upper = text.uppercased()
        if upper == all { return all }
        let name = upper.hasPrefix("CAP_") ? upper : "CAP_" + upper
        return known.contains(name) ? name : nil
    }

    /// The full names of all capabilities up to Linux 6.12, in the order of linux/capability.h.
    public static let known: [String] = [
        "CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP",
        "LINUX_IMMUTABLE", "NET_BIND_SERVICE", "NET_BROADCAST", "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER",
        "SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT", "SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE",
        "SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE", "AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP",
        "MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM", "BLOCK_SUSPEND", "AUDIT_READ", "PERFMON", "BPF",
        "CHECKPOINT_RESTORE",
    ].map { "CAP_" + $0 }
}

extension Service {
    /// Whether each start needs a new network namespace, because the process can leave links, routes and rules behind.
    package var needsFreshNetwork: Bool {
        guard networkMode != .host, networkOwner == nil else { return false }
        return privileged || capabilities.add.contains { $0 == "CAP_NET_ADMIN" || $0 == Capabilities.all }
    }
}
