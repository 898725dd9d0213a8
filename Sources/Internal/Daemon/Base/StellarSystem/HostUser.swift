import Glibc

/// This host's users (passwd(5)).
package enum HostUser {
    /// Large enough for any passwd entry.
    private static let bufferBytes = 1 << 14

    /// Returns a user's name, or `user ID` if the host has no name for it.
    package static func name(of user: UInt32) -> String {
        user == 0 ? "root" : lookUp(user) ?? "user \(user)"
    }

    /// Returns a user's name, or nil if the user is unknown.
    private static func lookUp(_ user: UInt32) -> String? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: bufferBytes) { buffer in
            var (entry, found) = (passwd(), UnsafeMutablePointer<passwd>?.none)
            guard let start = buffer.baseAddress, getpwuid_r(user, &entry, start, buffer.count, &found) == 0,
                found != nil
            else { return nil }
            return String(cString: entry.pw_name)
        }
    }
}
