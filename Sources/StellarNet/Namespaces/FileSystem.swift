import Glibc
import StellarSystem

/// File operations that the networking code needs in addition to `Disk`. They all block, so call them on ``BlockingThreads``.
enum FileSystem {
    /// Like `mkdir -p`, with mode 0711, so other users can traverse the directories but not list them.
    static func makeDirectories(_ path: String) throws { try Disk.makeDirectory(path, mode: 0o711) }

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

    /// The inode of a namespace of a process, which is the same for all processes in it (namespaces(7)).
    ///
    /// - Parameters:
    ///   - kind: The namespace type, such as `mnt` or `net`.
    ///   - process: A process ID, or `self`.
    static func namespace(_ kind: String, of process: String) throws(SystemCallError) -> UInt64 {
        var information = stat()
        let path = "/proc/\(process)/ns/\(kind)"
        guard stat(path, &information) == 0 else { throw SystemCallError(errno, "stat \(path)") }
        return UInt64(information.st_ino)
    }

    static func isExecutable(_ path: String) -> Bool {
        var information = stat()
        guard stat(path, &information) == 0, information.st_mode & S_IFMT == S_IFREG else { return false }
        return access(path, X_OK) == 0
    }

    /// Removes a file if it exists.
    static func remove(_ path: String) throws(SystemCallError) {
        guard unlink(path) == 0 || errno == ENOENT || errno == ENOTDIR else {
            throw SystemCallError(errno, "remove \(path)")
        }
    }

    /// Replaces a file atomically.
    static func replace(_ path: String, with bytes: [UInt8]) throws(SystemCallError) {
        do {
            try FileReplacement.replace(path, with: bytes, mode: 0o600)
        } catch {
            throw SystemCallError(error.code, "\(error.operation) \(error.path)")
        }
    }
}
