import SystemPackage

/// Blocking file and stream I/O for command-line tools.
package enum FileBytes {
    package struct ReadError: Error, CustomStringConvertible {
        package let description: String
    }

    package struct WriteError: Error, CustomStringConvertible {
        package let description: String
    }

    /// Reads a file.
    ///
    /// - Throws: `ReadError` with the system's error message, or if the file is larger than `limit` bytes.
    package static func read(_ path: String, limit: Int) throws(ReadError) -> [UInt8] {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw ReadError(description: Errno(rawValue: errno).description) }
        defer { close(descriptor) }
        return try readAll(descriptor, limit: limit)
    }

    /// Reads a file that was found next to `trusted`, unless another user could have put it there, as in `/tmp`.
    ///
    /// - Returns: nil if the file cannot be read, or belongs to neither root nor the owner of `trusted`.
    package static func read(_ path: String, beside trusted: String, limit: Int) -> [UInt8]? {
        let descriptor = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var (file, other) = (stat(), stat())
        guard fstat(descriptor, &file) == 0, stat(trusted, &other) == 0, [0, other.st_uid].contains(file.st_uid),
            file.st_mode & S_IWOTH == 0
        else { return nil }
        return try? readAll(descriptor, limit: limit)
    }

    /// Reads a descriptor to its end.
    package static func readAll(_ descriptor: Int32, limit: Int) throws(ReadError) -> [UInt8] {
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count: Int
            do {
                count = try chunk.withUnsafeMutableBytes { try FileDescriptor(rawValue: descriptor).read(into: $0) }
            } catch {
                throw ReadError(description: "\(error)")
            }
            if count == 0 { return bytes }
            bytes.append(contentsOf: chunk[..<count])
            guard bytes.count <= limit else { throw ReadError(description: "longer than \(limit) bytes") }
        }
    }

    /// Writes all of the bytes. A closed pipe, as in `sctl … | head`, is not an error.
    ///
    /// - Returns: `false` if the reader has closed the pipe.
    /// - Throws: `WriteError` for any other failure, so that a full disk does not silently truncate the output.
    package static func write(_ bytes: [UInt8], to descriptor: Int32) throws(WriteError) -> Bool {
        do {
            try FileDescriptor(rawValue: descriptor).writeAll(bytes)
            return true
        } catch Errno.brokenPipe {
            return false
        } catch {
            throw WriteError(description: "\(error)")
        }
    }

    /// Opens /dev/null on any standard descriptor that the parent closed, as in `sctl … >&-`.
    ///
    /// Otherwise, a socket could get that descriptor and receive the command's output. /dev/null is opened read-only,
    /// so writes still fail.
    package static func openStandardDescriptors() {
        for descriptor in STDIN_FILENO...STDERR_FILENO where fcntl(descriptor, F_GETFD) < 0 {
            _ = open("/dev/null", O_RDONLY)
        }
    }
}
