import Glibc
import StellarSystem

/// File operations for the networking code. They all block, so call them on ``BlockingThreads``.
enum FileSystem {
    /// Like `mkdir -p`, with mode 0711, so other users can traverse the directories but not list them.
    static func makeDirectories(_ path: String) throws(SystemCallError) {
        guard mkdir(path, 0o711) != 0 else { return }
        let failure = errno
        if failure == EEXIST { return }
        let parent = parent(of: path)
        guard failure == ENOENT, parent != path else { throw SystemCallError(failure, "create directory \(path)") }
        try makeDirectories(parent)
        guard mkdir(path, 0o711) == 0 || errno == EEXIST else {
            throw SystemCallError(errno, "create directory \(path)")
        }
    }

    static func parent(of path: String) -> String {
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }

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

    /// Returns the sorted names in a directory, or an empty list if it does not exist.
    static func names(in directory: String) throws(SystemCallError) -> [String] {
        guard let stream = opendir(directory) else {
            if errno == ENOENT { return [] }
            throw SystemCallError(errno, "list \(directory)")
        }
        defer { closedir(stream) }
        var names: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) { pointer in
                pointer.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted()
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

    /// Removes a directory and the regular files in it, if it exists.
    static func removeDirectory(_ path: String) throws(SystemCallError) {
        for name in try names(in: path) { try remove("\(path)/\(name)") }
        guard rmdir(path) == 0 || errno == ENOENT else { throw SystemCallError(errno, "remove directory \(path)") }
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
