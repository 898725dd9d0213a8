import Glibc
import SystemPackage

/// Replaces a file atomically, by writing a temporary file and renaming it (rename(2)). Readers see either the old or
/// the new content, even after a crash.
package enum FileReplacement {
    /// A failed operation, with the file and errno.
    package struct Failure: Error, Sendable, Hashable {
        package let operation: String
        package let path: String
        package let code: Int32

        package var reason: String { Errno(rawValue: code).description }
    }

    /// Replaces the file.
    ///
    /// - Parameters:
    ///   - mode: The permissions of the new file, before the umask.
    ///   - isDurable: Whether to flush the content and the name to disk, so that they survive a power failure.
    /// - Throws: ``Failure``. The old file is unchanged, unless only the final directory flush failed.
    package static func replace(
        _ path: String,
        with bytes: [UInt8],
        mode: UInt32,
        isDurable: Bool = false
    ) throws(Failure) {
        let temporary = "\(path).new"
        // A temporary file left by a crash may have another mode.
        unlink(temporary)
        let file = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode)
        guard file >= 0 else { throw failure("create", temporary) }
        do throws(Failure) {
            defer { close(file) }
            try write(bytes, to: file, temporary)
            guard !isDurable || fsync(file) == 0 else { throw failure("flush", temporary) }
        } catch {
            unlink(temporary)
            throw error
        }
        guard rename(temporary, path) == 0 else {
            let error = failure("replace", path)
            unlink(temporary)
            throw error
        }
        if isDurable { try flushFolder(of: path) }
    }

    private static func write(_ bytes: [UInt8], to file: Int32, _ path: String) throws(Failure) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(file, $0.baseAddress, $0.count) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw failure("write", path) }
            rest = rest.dropFirst(count)
        }
    }

    /// Flushes the directory, which makes the rename durable (fsync(2)).
    private static func flushFolder(of path: String) throws(Failure) {
        let slash = path.lastIndex(of: "/")
        let folder = slash.map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? "."
        let descriptor = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure("open", folder) }
        defer { close(descriptor) }
        guard fsync(descriptor) == 0 else { throw failure("flush", folder) }
    }

    private static func failure(_ operation: String, _ path: String) -> Failure {
        Failure(operation: operation, path: path, code: errno)
    }
}
