import Glibc

/// A group of this host's users (group(5)).
package struct HostGroup: Sendable, Hashable {
    package let id: UInt32

    /// More than the line of any group has, with its members.
    private static let bufferBytes = 1 << 16
    private static let maximumGroups = 1024

    /// nil where the host has no group of this name.
    package init?(_ name: String) {
        var (entry, found) = (group(), UnsafeMutablePointer<group>?.none)
        var buffer = [CChar](repeating: 0, count: Self.bufferBytes)
        guard getgrnam_r(name, &entry, &buffer, buffer.count, &found) == 0, found != nil else { return nil }
        id = entry.gr_gid
    }

    /// Whether a user belongs to it, by the group of the user or by the list of the group. Asks the host each time, so a change
    /// counts at once.
    package func contains(user: UInt32) -> Bool {
        guard let entry = HostUser.entry(of: user) else { return false }
        var groups = [gid_t](repeating: 0, count: Self.maximumGroups)
        var count = Int32(groups.count)
        guard getgrouplist(entry.name, entry.group, &groups, &count) >= 0 else { return false }
        return groups.prefix(Int(count)).contains(id)
    }
}
