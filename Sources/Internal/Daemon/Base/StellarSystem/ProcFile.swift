import Glibc

/// Reads procfs, sysfs and cgroup files to the end, since the kernel does not report their size.
///
/// `FileManager.contents(atPath:)` and `Data(contentsOf:)` of FoundationEssentials stop after the first read(2) of such
/// a file, which gives at most 4 KiB. /proc/self/mounts of a host with twenty containers is longer.
package enum ProcFile {
    /// The default size limit, which is enough for the connection or mount table of a busy host.
    package static let maximumBytes = 4 << 20
    private static let chunkBytes = 16 << 10

    /// The content of a file as text.
    ///
    /// - Parameter limit: The maximum size in bytes.
    /// - Returns: nil if the file cannot be read; `errno` has the reason (`EFBIG`: it is longer than the limit).
    package static func read(_ path: String, limit: Int = maximumBytes) -> String? {
        bytes(path, limit: limit).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The content of a file as bytes. See ``read(_:limit:)``.
    ///
    /// - Parameter isLast: Whether to stop after a chunk.
    package static func bytes(
        _ path: String,
        limit: Int = maximumBytes,
        until isLast: (ArraySlice<UInt8>) -> Bool = { _ in false }
    ) -> [UInt8]? {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: chunkBytes)
        while true {
            let count = Glibc.read(descriptor, &chunk, chunk.count)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return count == 0 ? bytes : nil }
            guard bytes.count + count <= limit else {
                errno = EFBIG
                return nil
            }
            bytes += chunk[..<count]
            if isLast(chunk[..<count]) { return bytes }
        }
    }

    /// The arguments of a process (/proc/PID/cmdline, proc(5)): none for a kernel thread, nil if there is no such
    /// process.
    package static func commandLine(of pid: Int32) -> [String]? {
        bytes("/proc/\(pid)/cmdline")?.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Whether a process is in the same namespace as this one (namespaces(7)). `kind` is a type such as `mnt` or `net`.
    package static func sharesNamespace(_ kind: String, with pid: Int32) -> Bool {
        let own = Disk.linkTarget("/proc/self/ns/\(kind)")
        return !own.isEmpty && own == Disk.linkTarget("/proc/\(pid)/ns/\(kind)")
    }

    /// Splits a process's `stat` file into fields, starting with the third, its state (proc_pid_stat(5)). Empty if the
    /// text is malformed.
    ///
    /// The second field is the process name in parentheses. It can contain anything, including parentheses, spaces, and
    /// code points that combine with the closing parenthesis into one `Character`.
    package static func fields(ofStat text: String) -> [Substring] {
        guard let end = text.unicodeScalars.lastIndex(of: ")") else { return [] }
        return String(text.unicodeScalars[end...].dropFirst()).split(separator: " ")
    }
}

extension ProcFile {
    /// Reads the number that follows the first occurrence of a label, such as `MemTotal:` in `/proc/meminfo`.
    package static func number(after label: String = "", in path: String) -> Int? {
        guard let bytes = bytes(path), let start = label.isEmpty ? 0 : bytes.firstRange(of: label.utf8)?.upperBound
        else {
            return nil
        }
        let space = UInt8(ascii: " ")
        return Int(String(decoding: bytes[start...].drop { $0 <= space }.prefix { $0 > space }, as: UTF8.self))
    }
}
