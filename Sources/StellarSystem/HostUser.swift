import Glibc

/// This host's users (passwd(5)).
package enum HostUser {
    /// Large enough for any passwd entry.
    private static let bufferBytes = 1 << 14

    /// Returns a user's name, or `user ID` if the host has no name for it.
    package static func name(of user: UInt32) -> String {
        user == 0 ? "root" : entry(of: user)?.name ?? "user \(user)"
    }

    /// Returns a user's name and primary group, or nil if the user is unknown.
    static func entry(of user: UInt32) -> (name: String, group: gid_t)? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: bufferBytes) { buffer in
            var (entry, found) = (passwd(), UnsafeMutablePointer<passwd>?.none)
            guard let start = buffer.baseAddress, getpwuid_r(user, &entry, start, buffer.count, &found) == 0,
                found != nil
            else { return nil }
            return (String(cString: entry.pw_name), entry.pw_gid)
        }
    }
}
