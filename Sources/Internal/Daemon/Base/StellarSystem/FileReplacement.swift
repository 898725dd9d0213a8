import Glibc
import SystemPackage

/// Replaces a file atomically, by writing a temporary file and renaming it (rename(2)). Readers see either the old or
/// the new content, even after a crash.
package enum FileReplacement {
    /// A failed operation, with the file and errno.
    package struct Failure: Error, Sendable, Hashable, CustomStringConvertible {
        package let operation: String
        package let path: String
        package let code: Int32

        package var reason: String { Errno(rawValue: code).description }
        package var description: String { "\(operation) \(path): \(reason)" }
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
        mode: UInt32 = 0o600,
        isDurable: Bool = false
    ) throws(Failure) {
        let temporary = "\(path).new"
        // A temporary file left by a crash may have another mode.
        unlink(temporary)
        var step = (operation: "create", path: temporary)
        func check(_ result: Int32) throws { if result != 0 { throw Errno(rawValue: errno) } }
        do {
            let options: FileDescriptor.OpenOptions = [.create, .truncate, .closeOnExec]
            let file = try FileDescriptor.open(
                temporary,
                .writeOnly,
                options: options,
                permissions: .init(rawValue: mode)
            )
            try file.closeAfter {
                step.operation = "write"
                try file.writeAll(bytes)
                step.operation = "flush"
                if isDurable { try check(fsync(file.rawValue)) }
            }
            step = ("replace", path)
            try check(rename(temporary, path))
            guard isDurable else { return }
            // Flushing the directory makes the rename durable (fsync(2)).
            step = ("flush", Disk.parent(of: path))
            let directory = try FileDescriptor.open(step.path, .readOnly, options: [.directory, .closeOnExec])
            try directory.closeAfter { try check(fsync(directory.rawValue)) }
        } catch {
            unlink(temporary)
            throw Failure(operation: step.operation, path: step.path, code: (error as? Errno ?? .ioError).rawValue)
        }
    }
}
