import Glibc
import StellarSystem

/// File operations that throw ``SystemCallError``, unlike those of `Disk`. Call them on ``BlockingThreads``.
enum FileSystem {
    static func read(_ path: String) throws(SystemCallError) -> String {
        guard let text = ProcFile.read(path) else { throw SystemCallError(errno, "read \(path)") }
        return text
    }

    /// Writes to an existing file in one system call, as sysctl files require.
    static func write(_ text: String, to path: String) throws(SystemCallError) {
        let file = open(path, O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { throw SystemCallError(errno, "open \(path)") }
        defer { close(file) }
        let bytes = Array(text.utf8)
        guard Glibc.write(file, bytes, bytes.count) == bytes.count else {
            throw SystemCallError(errno, "write \(path)")
        }
    }

    /// Removes a file if it exists.
    static func remove(_ path: String) throws(SystemCallError) {
        guard unlink(path) == 0 || errno == ENOENT || errno == ENOTDIR else {
            throw SystemCallError(errno, "remove \(path)")
        }
    }
}
