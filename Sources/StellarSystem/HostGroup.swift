import Glibc

/// A user group on this host (group(5)).
package struct HostGroup: Sendable, Hashable {
    package let id: UInt32

    /// Large enough for any group entry with its members.
    private static let bufferBytes = 1 << 16
    private static let maximumGroups = 1024

    /// Looks up a group by name. Returns nil if it does not exist.
    package init?(_ name: String) {
        var (entry, found) = (group(), UnsafeMutablePointer<group>?.none)
        var buffer = [CChar](repeating: 0, count: Self.bufferBytes)
        guard getgrnam_r(name, &entry, &buffer, buffer.count, &found) == 0, found != nil else { return nil }
        id = entry.gr_gid
    }

    /// Whether this is a user's primary or supplementary group. The result is not cached, so changes take effect
    /// immediately.
    package func contains(user: UInt32) -> Bool {
        guard let entry = HostUser.entry(of: user) else { return false }
        var groups = [gid_t](repeating: 0, count: Self.maximumGroups)
        var count = Int32(groups.count)
        guard getgrouplist(entry.name, entry.group, &groups, &count) >= 0 else { return false }
        return groups.prefix(Int(count)).contains(id)
    }
}
