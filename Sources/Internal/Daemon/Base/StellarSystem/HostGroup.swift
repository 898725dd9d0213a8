import Glibc

/// A user group on this host (group(5)).
package struct HostGroup: Sendable, Hashable {
    package let id: UInt32

    /// Large enough for any group entry with its members.
    private static let bufferBytes = 1 << 16

    /// Looks up a group by name. Returns nil if it does not exist.
    package init?(_ name: String) {
        var (entry, found) = (group(), UnsafeMutablePointer<group>?.none)
        var buffer = [CChar](repeating: 0, count: Self.bufferBytes)
        guard getgrnam_r(name, &entry, &buffer, buffer.count, &found) == 0, found != nil else { return nil }
        id = entry.gr_gid
    }
}
