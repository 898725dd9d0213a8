import Glibc

/// Reads a rotated log from its oldest file to its newest, and then follows it while another process writes.
package struct LogReader: ~Copyable {
    /// The read size in bytes. Longer lines are split into parts.
    private static let chunk = 64 << 10
    /// How many times to list the files again if the writer has just rotated them.
    private static let maximumTries = 8
    /// Enough for the timestamp of a file's first record.
    private static let headBytes = 64

    /// The paths to try for the newest file, in order.
    private let paths: [String]
    private var descriptor: Int32 = -1
    private var file: ino_t = 0
    /// The first bytes of the open file.
    private var head: [UInt8] = []
    /// The start of an incomplete line.
    private var rest: [UInt8] = []
    /// Whether reading began in the middle of a line.
    private var isCut = false
    /// The inode and size of the file at which to stop reading. Inode 0 means that there was no file.
    private var end: (file: ino_t, size: off_t)?

    /// - Parameters:
    ///   - path: The path of the newest file.
    ///   - otherPath: A second path, if the log's files can be renamed from one to the other while they are read.
    package init(_ path: String, or otherPath: String? = nil) {
        // A file can move back between the first two lookups.
        paths = otherPath.map { [path, $0, path] } ?? [path]
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
    }

    /// Stops at the current end of the log until ``goOn()`` is called, because a process can write faster than the log
    /// is read.
    package mutating func stopAtCurrentEnd() {
        end = find(rotated: 0).map { ($0.number, $0.size) } ?? (0, 0)
    }

    package mutating func goOn() { end = nil }

    /// Restarts from the oldest file.
    package mutating func rewind() {
        if descriptor >= 0 { close(descriptor) }
        descriptor = -1
    }

    /// The number of bytes that may still be read from the open file; nil if there is no limit.
    private var room: Int? {
        guard let end, file == end.file else { return nil }
        return max(0, Int(end.size - lseek(descriptor, 0, SEEK_CUR)))
    }

    /// Returns the next records, or an empty array if there are none yet.
    package mutating func next() -> [LogRecord] {
        while true {
            guard end?.file != 0, descriptor >= 0 || advance() else { return [] }
            recoverFromTruncation()
            let room = room ?? Self.chunk
            guard room > 0 else { return [] }
            var buffer = [UInt8](repeating: 0, count: min(room, Self.chunk))
            let count = read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            if count > 0 {
                // The chunk may contain only part of a long line.
                let records = take(buffer[..<count])
                if !records.isEmpty { return records }
            } else if count < 0 || !advance() {
                return []
            }
        }
    }

    /// Moves back if the open file was truncated. Its size alone does not show that, because it may have grown again.
    private mutating func recoverFromTruncation() {
        var current = [UInt8](repeating: 0, count: Self.headBytes)
        let count = pread(descriptor, &current, Self.headBytes, 0)
        var status = stat()
        guard count >= 0, fstat(descriptor, &status) == 0 else { return }
        current.removeLast(Self.headBytes - count)
        let wasEmptied = zip(head, current).contains { $0 != $1 }
        head = current
        guard wasEmptied || status.st_size < lseek(descriptor, 0, SEEK_CUR) else { return }
        // If only the end was removed, as the writer does on a full disk, do not repeat the earlier lines.
        lseek(descriptor, wasEmptied ? 0 : status.st_size, SEEK_SET)
        rest = []
        isCut = false
    }

    private mutating func take(_ bytes: ArraySlice<UInt8>) -> [LogRecord] {
        rest += bytes
        var (records, start) = ([LogRecord](), 0)
        while let end = rest[start...].firstIndex(of: UInt8(ascii: "\n")) {
            if isCut { isCut = false } else { records.append(LogRecord(line: rest[start..<end])) }
            start = end + 1
        }
        rest.removeFirst(start)
        if rest.count > Self.chunk {
            var part = LogRecord(line: rest[...])
            part.isEnd = false
            records.append(part)
            rest = []
        }
        return records
    }

    /// Moves on to the next file.
    ///
    /// - Returns: Whether there may be more to read.
    private mutating func advance() -> Bool {
        for _ in 0..<Self.maximumTries {
            let files = listFiles()
            // The last file to read was deleted, so all remaining files are newer.
            if let end, !files.contains(where: { $0.number == end.file }) { return false }
            // If the open file was deleted, it was either the oldest or the whole log was replaced.
            let current = descriptor < 0 ? nil : files.firstIndex { $0.number == file }
            guard let next = files.dropFirst(current.map { $0 + 1 } ?? 0).first else { return false }
            // The writer may have appended lines between our last read and the rotation.
            if hasUnread || open(next, at: 0) { return true }
        }
        return false
    }

    private var hasUnread: Bool {
        var status = stat()
        return descriptor >= 0 && fstat(descriptor, &status) == 0 && status.st_size > lseek(descriptor, 0, SEEK_CUR)
    }

    private typealias File = (path: String, number: ino_t, size: off_t)

    /// Looks up the file that has been rotated this many times.
    private func find(rotated count: Int) -> File? {
        for path in paths {
            let name = count == 0 ? path : "\(path).\(count)"
            var status = stat()
            if stat(name, &status) == 0 { return (name, status.st_ino, status.st_size) }
        }
        return nil
    }

    /// Lists the files of a log, oldest first.
    ///
    /// During a rotation, one name is missing and a file may appear under two names.
    private func listFiles() -> [File] {
        var (files, missing) = ([File](), 0)
        for count in 0... {
            let found = find(rotated: count)
            missing = found == nil ? missing + 1 : 0
            guard missing < 2 else { break }
            if let found, !files.contains(where: { $0.number == found.number }) { files.append(found) }
        }
        return files.reversed()
    }

    /// - Returns: false if the file cannot be opened, or if its name now refers to another file.
    private mutating func open(_ wanted: File, at offset: Int) -> Bool {
        let opened = Glibc.open(wanted.path, O_RDONLY | O_CLOEXEC)
        guard opened >= 0 else { return false }
        var status = stat()
        guard fstat(opened, &status) == 0, status.st_ino == wanted.number else {
            close(opened)
            return false
        }
        if descriptor >= 0 { close(descriptor) }
        lseek(opened, off_t(offset), SEEK_SET)
        // A nonzero offset is treated as the middle of a line.
        (descriptor, file, rest, isCut) = (opened, wanted.number, [], offset > 0)
        head = []
        return true
    }
}

extension LogReader {
    /// A generous estimate of the average line length, in bytes.
    private static let usualLine = 512

    /// The maximum number of text bytes that ``last(_:where:)`` keeps. A single line could be as long as the whole log.
    package static let maximumLastBytes = 1 << 20

    /// Skips all but the last lines.
    ///
    /// - Parameter isWanted: A filter. Records that it rejects are not counted.
    /// - Returns: The records of the last `count` lines. If they reach ``maximumLastBytes``, the beginning may be
    ///   missing.
    package mutating func last(_ count: Int, where isWanted: (LogRecord) -> Bool = { _ in true }) -> [LogRecord] {
        var files = listFiles()
        if let end, let last = files.firstIndex(where: { $0.number == end.file }) { files = Array(files[...last]) }
        // Try the end of the newest file, then that whole file, then all files. The first is usually enough.
        if let newest = files.last {
            let size = Int(end.flatMap { $0.file == newest.number ? $0.size : nil } ?? newest.size)
            let tail = size - min(count + 1, size) * Self.usualLine
            for offset in tail > 0 ? [tail, 0] : [0] where open(newest, at: offset) {
                let found = rest(count, isWanted)
                if found.isFull { return Array(found.records) }
            }
        }
        rewind()
        return Array(rest(count, isWanted).records)
    }

    /// Reads to the end, and keeps the last lines.
    private mutating func rest(_ count: Int, _ isWanted: (LogRecord) -> Bool) -> LastLines {
        var kept = LastLines(count)
        while case let records = next(), !records.isEmpty {
            for record in records where isWanted(record) { kept.add(record) }
        }
        return kept
    }
}

/// The last lines of a log, within ``LogReader/maximumLastBytes``.
private struct LastLines {
    private let limit: Int
    private var lines = 0
    private var bytes = 0
    private(set) var records: ArraySlice<LogRecord> = []
    /// Whether a record was dropped, which means that reading earlier records would not change the result.
    private(set) var isFull = false

    init(_ limit: Int) { self.limit = limit }

    mutating func add(_ record: LogRecord) {
        records.append(record)
        count(record, 1)
        while let first = records.first, lines > limit || bytes - first.text.count >= LogReader.maximumLastBytes {
            count(records.removeFirst(), -1)
            isFull = true
        }
    }

    private mutating func count(_ record: LogRecord, _ sign: Int) {
        bytes += sign * record.text.count
        if record.isEnd { lines += sign }
    }
}
