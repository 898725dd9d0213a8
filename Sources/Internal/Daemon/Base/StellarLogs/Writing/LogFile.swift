#if hasFeature(Embedded)
import CStellarLibc
#else
import Glibc
#endif

/// An append-only log with size-based rotation: the current file is `log`, and older files are `log.1`, `log.2` and so
/// on.
///
/// A record never spans files. If the disk is full, older output is deleted first, and then new records are dropped.
/// Both cases are noted in the log.
package struct LogFile: ~Copyable {
    private let path: String
    private let maximumBytes: Int
    private let maximumFiles: Int
    private var descriptor: Int32 = -1
    private var size = 0
    private var lostBytes = 0
    private var isCut = false

    /// Not world-readable.
    private static let mode: mode_t = 0o640

    /// - Parameters:
    ///   - maximumBytes: The size at which a file is rotated. A file can exceed it by one write.
    ///   - maximumFiles: The number of files to keep, at least 1.
    package init(_ path: String, maximumBytes: Int, maximumFiles: Int) {
        (self.path, self.maximumBytes, self.maximumFiles) = (path, maximumBytes, max(maximumFiles, 1))
        openFile()
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
    }

    private mutating func openFile() {
        descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, Self.mode)
        var status = stat()
        size = descriptor >= 0 && fstat(descriptor, &status) == 0 ? Int(status.st_size) : 0
    }

    /// Appends whole records.
    package mutating func append(_ records: [UInt8]) {
        guard !records.isEmpty else { return }
        if lostBytes > 0, note("\(lostBytes) bytes of output were lost: the disk was full") { lostBytes = 0 }
        if !store(records) { lostBytes += records.count }
        if isCut, note("older output was removed: the disk is full") { isCut = false }
        if size >= maximumBytes { rotate() }
    }

    private mutating func note(_ text: String) -> Bool {
        store(LogRecord.header(LogTime.bytes(Self.now()), .stderr, isEnd: true) + Array("stellar: \(text)\n".utf8))
    }

    private mutating func store(_ bytes: [UInt8]) -> Bool {
        // An operator may have deleted or truncated the file to free space.
        var status = stat()
        if descriptor >= 0, fstat(descriptor, &status) == 0, status.st_nlink == 0 {
            close(descriptor)
            descriptor = -1
        }
        if descriptor < 0 { openFile() }
        while descriptor >= 0 {
            size = max(0, Int(lseek(descriptor, 0, SEEK_END)))
            var written = 0
            while written < bytes.count {
                let count = bytes.withUnsafeBytes { bytes in
                    write(descriptor, bytes.baseAddress?.advanced(by: written), bytes.count - written)
                }
                if count < 0, errno == EINTR { continue }
                guard count > 0 else { break }
                written += count
            }
            if written == bytes.count {
                size += written
                return true
            }
            let isFull = errno == ENOSPC || errno == EDQUOT
            // Remove the partly written record.
            if written > 0 { ftruncate(descriptor, off_t(size)) }
            guard isFull, removeOldest(toFit: bytes.count) else { return false }
        }
        return false
    }

    /// - Returns: Whether anything was removed.
    private mutating func removeOldest(toFit count: Int) -> Bool {
        for number in stride(from: maximumFiles, through: 1, by: -1) where unlink("\(path).\(number)") == 0 {
            isCut = true
            return true
        }
        // Delete even the only file if that makes enough room: the newest lines show how the full disk affects the app.
        guard size >= count, unlink(path) == 0 else { return false }
        // Truncate it too, or a reader that has it open would keep its blocks allocated.
        ftruncate(descriptor, 0)
        close(descriptor)
        openFile()
        isCut = true
        return true
    }

    private mutating func rotate() {
        close(descriptor)
        for number in stride(from: maximumFiles - 1, through: 1, by: -1) {
            rename(number == 1 ? path : "\(path).\(number - 1)", "\(path).\(number)")
        }
        if maximumFiles == 1 { unlink(path) }
        openFile()
    }

    package static func now() -> Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}
