import CStellarLinux
import Glibc

/// Lets root work safely in a directory that belongs to a less trusted user.
package enum DirectoryOwner {
    /// Runs `body` with the file permissions of the directory's owner (setfsuid(2)).
    ///
    /// Links in the directory then lead only to files that the owner could open anyway, and new files belong to the owner. Only the
    /// calling thread is affected.
    ///
    /// - Parameter body: receives a path to the directory that works even if the owner cannot traverse its parents.
    /// - Returns: the result of `body`, or nil if the directory cannot be opened.
    package static func access<Value>(_ directory: String, _ body: (String) throws -> Value?) rethrows -> Value? {
        let descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { return nil }
        let group = setfsgid(status.st_gid)
        let user = setfsuid(status.st_uid)
        defer {
            setfsuid(uid_t(bitPattern: user))
            setfsgid(gid_t(bitPattern: group))
        }
        return try body("/proc/self/fd/\(descriptor)")
    }
}
