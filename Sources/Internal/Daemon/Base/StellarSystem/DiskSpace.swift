import Glibc

/// The size and free space of a file system, from statvfs(3). Blocks and inodes reserved for root do not count as free.
package struct DiskSpace: Sendable {
    package let totalBytes: UInt64
    package let freeBytes: UInt64
    package let totalInodes: UInt64
    package let freeInodes: UInt64

    /// Measures the file system that contains `path`. Returns nil if the path does not exist or cannot be read.
    package init?(at path: String) {
        var status = statvfs()
        guard statvfs(path, &status) == 0 else { return nil }
        totalBytes = UInt64(status.f_blocks) * UInt64(status.f_frsize)
        freeBytes = UInt64(status.f_bavail) * UInt64(status.f_frsize)
        totalInodes = UInt64(status.f_files)
        freeInodes = UInt64(status.f_favail)
    }
}
