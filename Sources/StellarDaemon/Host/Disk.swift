package import Glibc
import StellarCore
package import StellarState
import StellarSystem

/// Small blocking file operations, for a thread pool.
package enum Disk {
    package static func makeDirectory(_ path: String, mode: mode_t = 0o755) throws(DiskError) {
        var made = path.isAbsolutePath ? "" : "."
        for part in path.pathParts {
            made += "/\(part)"
            guard mkdir(made, mode) == 0 || errno == EEXIST else { throw failure("make directory", made) }
        }
    }

    /// Writes a file so that a reader, or a crash, sees the old content or the new.
    ///
    /// - Parameter isDurable: it is the new one also after a power failure.
    package static func replace(_ path: String, with text: String, mode: mode_t = 0o644, isDurable: Bool = false) throws
    {
        do {
            try FileReplacement.replace(path, with: Array(text.utf8), mode: mode, isDurable: isDurable)
        } catch {
            throw failure("write", error.path, error.code)
        }
    }

    /// Checks that not every user of the host can read a file with a key.
    ///
    /// - Parameter option: the flag that names the file.
    static func requireSecret(_ path: String, option: String? = nil) throws(StartError) {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IROTH != 0 else { return }
        throw StartError(
            "\(option.map { "\($0): " } ?? "")every user of this host can read \(path); run: chmod 600 \(path)",
            status: .badConfiguration
        )
    }

    /// The last bytes of a file; none when it is not there.
    static func tail(_ path: String, bytes wanted: Int) throws -> [UInt8] {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            if errno == ENOENT { return [] }
            throw failure("read", path)
        }
        defer { close(descriptor) }
        let size = lseek(descriptor, 0, SEEK_END)
        lseek(descriptor, max(0, size - off_t(wanted)), SEEK_SET)
        var bytes = [UInt8](repeating: 0, count: wanted)
        let count = read(descriptor, &bytes, wanted)
        return Array(bytes.prefix(max(0, count)))
    }

    /// The names in a directory, sorted; none when it is not there.
    static func names(in path: String) throws -> [String] {
        guard let directory = opendir(path) else {
            if errno == ENOENT { return [] }
            throw failure("read directory", path)
        }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            let name = withUnsafeBytes(of: entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted()
    }

    /// Where a symbolic link points; empty for what is none.
    static func linkTarget(_ path: String) -> String {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink(path, &buffer, buffer.count)
        return String(decoding: buffer.prefix(max(0, count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// The path of this program, also after it was replaced by another version.
    static var ownProgram: String {
        let path = linkTarget("/proc/self/exe")
        return isReplaced(path) ? String(path.dropLast(replacedMark.count)) : path
    }

    /// The folder of this program.
    static var ownFolder: String {
        let path = ownProgram
        return path.lastIndex(of: "/").map { String(path[..<$0]) } ?? "/"
    }

    /// Whether a helper process runs a binary that an upgrade has replaced with this process's.
    ///
    /// False if this process's own binary has been replaced too: the one on disk is then unproven, and for the next daemon to start.
    static func runsOlderProgram(_ pid: Int32) -> Bool {
        isReplaced(linkTarget("/proc/\(pid)/exe")) && !isReplaced(linkTarget("/proc/self/exe"))
    }

    /// Whether the target of an `exe` link says that the file was deleted or replaced (proc_pid_exe(5)).
    private static func isReplaced(_ program: String) -> Bool { program.hasSuffix(replacedMark) }

    private static let replacedMark = " (deleted)"

    /// Removes a directory of files; one that is not there is fine. A link in it is removed, not followed.
    package static func removeDirectory(_ path: String) throws {
        for name in try names(in: path) {
            let file = "\(path)/\(name)"
            guard unlink(file) == 0 || errno == ENOENT else { throw failure("remove", file) }
        }
        guard rmdir(path) == 0 || errno == ENOENT else { throw failure("remove", path) }
    }

    package static func failure(_ verb: String, _ path: String, _ number: Int32 = errno) -> DiskError {
        let code: ErrorCode = number == ENOSPC || number == EDQUOT ? .resourceExhausted : .failedPrecondition
        return DiskError(code, "cannot \(verb) \(path): \(String(cString: strerror(number)))")
    }
}

/// Why a file or a directory cannot be used.
package struct DiskError: DomainError {
    package var code: ErrorCode
    package var message: String

    package init(code: ErrorCode, message: String) {
        self.code = code
        self.message = message
    }
}
