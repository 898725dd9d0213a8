import Glibc
package import StellarCore
import SystemPackage

/// Blocking file system helpers. Call them from a thread pool.
package enum Disk {
    package static func makeDirectory(_ path: String, mode: UInt32 = 0o755) throws(StellarError) {
        var made = path.isAbsolutePath ? "" : "."
        for part in path.pathParts {
            made += "/\(part)"
            guard mkdir(made, mode) == 0 || errno == EEXIST else { throw failure("create directory", made) }
        }
    }

    /// Returns the directory that contains `path`, like dirname(1).
    package static func parent(of path: String) -> String {
        let parent = FilePath(path).removingLastComponent()
        return parent.isEmpty ? "." : parent.string
    }

    /// Replaces a file atomically: a reader sees either the old or the new content, even after a crash.
    ///
    /// - Parameter isDurable: Whether to sync the file to disk, so that the new content survives a power failure.
    package static func replace(_ path: String, with text: String, mode: UInt32 = 0o644, isDurable: Bool = false) throws
    {
        do {
            try FileReplacement.replace(path, with: Array(text.utf8), mode: mode, isDurable: isDurable)
        } catch {
            throw failure("write", error.path, error.code)
        }
    }

    /// Throws if a key file is world-readable.
    package static func requireSecret(_ path: String) throws(StartError) {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IROTH != 0 else { return }
        throw StartError(
            "\(path) is readable by all users; run: chmod 600 \(path.shellWord)",
            status: .badConfiguration
        )
    }

    /// Returns the last bytes of a file, or an empty array if the file does not exist.
    package static func tail(_ path: String, bytes wanted: Int) throws -> [UInt8] {
        // A less trusted user may have put a FIFO there.
        let descriptor = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else {
            if errno == ENOENT { return [] }
            throw failure("read", path)
        }
        defer { close(descriptor) }
        let size: Int = max(0, Int(lseek(descriptor, 0, SEEK_END)))
        let length: Int = min(wanted, size)
        return Array(unsafeUninitializedCapacity: length) { buffer, count in
            count = max(0, pread(descriptor, buffer.baseAddress, length, off_t(size - length)))
        }
    }

    /// Returns the sorted entries of a directory, or an empty array if the directory does not exist.
    package static func names(in path: String) throws(StellarError) -> [String] {
        guard let directory = opendir(path) else {
            if errno == ENOENT { return [] }
            throw failure("read directory", path)
        }
        defer { closedir(directory) }
        var names: [String] = []
        while true {
            errno = 0
            guard let entry = readdir(directory) else { break }
            let name = withUnsafeBytes(of: entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        guard errno == 0 || errno == ENOENT else { throw failure("read directory", path) }
        return names.sorted()
    }

    /// Returns the target of a symbolic link, or an empty string if the path is not a link.
    package static func linkTarget(_ path: String) -> String {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink(path, &buffer, buffer.count)
        return String(decoding: buffer.prefix(max(0, count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// The path of the running binary. It stays valid after an upgrade has replaced the file.
    package static var ownProgram: String {
        let path = linkTarget("/proc/self/exe")
        return isReplaced(path) ? String(path.dropLast(replacedMark.count)) : path
    }

    /// The directory that contains the running binary.
    package static var ownFolder: String { parent(of: ownProgram) }

    /// Whether a helper process is still running a binary from before the last upgrade.
    ///
    /// Returns false if this process's binary has been replaced too. The binary on disk is then untested, so the next
    /// daemon should be the first to run it.
    package static func runsOlderProgram(_ pid: Int32) -> Bool {
        isReplaced(linkTarget("/proc/\(pid)/exe")) && !isReplaced(linkTarget("/proc/self/exe"))
    }

    /// Whether the target of an `exe` link says that the file was deleted or replaced (proc_pid_exe(5)).
    private static func isReplaced(_ program: String) -> Bool { program.hasSuffix(replacedMark) }

    private static let replacedMark = " (deleted)"

    /// Removes a directory and its files, if it exists. Symbolic links are removed, not followed.
    package static func removeDirectory(_ path: String) throws {
        for name in try names(in: path) {
            let file = "\(path)/\(name)"
            guard unlink(file) == 0 || errno == ENOENT else { throw failure("remove", file) }
        }
        guard rmdir(path) == 0 || errno == ENOENT else { throw failure("remove", path) }
    }

    package static func failure(_ verb: String, _ path: String, _ number: Int32 = errno) -> StellarError {
        StellarError(errno: number, "cannot \(verb) \(path)")
    }
}

extension StellarError {
    /// The error for a failed file operation: `resourceExhausted` if the disk is full, otherwise `failedPrecondition`.
    /// The system's reason is appended to `message`.
    package init(errno number: Int32, _ message: String) {
        let isFull = number == ENOSPC || number == EDQUOT
        self.init(isFull ? .resourceExhausted : .failedPrecondition, "\(message): \(Errno(rawValue: number))")
        errorNumber = number
    }
}
