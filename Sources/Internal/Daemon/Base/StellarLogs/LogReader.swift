import Glibc

/// Reads a rotated log from its oldest file to its newest, and then follows it while another process writes.
package struct LogReader: Sendable {
    private let files: LogFileSet
    private let times: LogTimeRange
    private let indexes: LogIndexCache
    private var file: OpenLogFile?
    /// The position of the next read in the open file.
    private var offset: Int = 0
    /// The first bytes of the open file.
    private var head: [UInt8] = []
    /// The bytes before `offset` that have not been decoded yet.
    private var rest: [UInt8] = []
    /// The inode and size of the file at which to stop reading. Inode 0 means that there was no file.
    private var end: (file: ino_t, size: Int)?

    /// - Parameters:
    ///   - path: The path of the newest file.
    ///   - otherPath: A second path, if the log's files can be renamed from one to the other while they are read.
    ///   - times: The reader leaves out the records outside this range.
    package init(
        _ path: String,
        or otherPath: String? = nil,
        times: LogTimeRange = LogTimeRange(),
        indexes: LogIndexCache = .shared
    ) {
        files = LogFileSet(path, or: otherPath)
        self.times = times
        self.indexes = indexes
    }

    /// Stops at the current end of the log until ``goOn()`` is called, because a process can write faster than the log
    /// is read.
    package mutating func stopAtCurrentEnd() {
        end = files.find(rotated: 0).map { ($0.number, $0.size) } ?? (0, 0)
    }

    package mutating func goOn() { end = nil }

    /// Moves to the start of the last lines.
    ///
    /// - Parameter isWanted: Whether to count the line that ends with this record.
    package mutating func skip(toLast count: Int, where isWanted: (RawLogRecord) -> Bool = { _ in true }) {
        var search: LogTailSearch = LogTailSearch(remaining: count, times: times, indexes: indexes)
        let newest: ino_t? = end?.file
        var older: OpenLogFile? = files.open { $0.last { newest == nil || $0.number == newest } }
        while let file = older {
            let start: Int? = search.start(in: file, size: min(limit(of: file) ?? .max, file.size), counting: isWanted)
            move(to: start ?? 0, in: file)
            guard start == nil else { return }
            older = files.open { entries in
                entries.firstIndex { $0.number == file.number }.flatMap { entries[..<$0].last }
            }
        }
    }

    /// Returns the next records, or an empty array if there are none yet.
    package mutating func next() -> [LogRecord] {
        while let records = search(for: { _ in true }) {
            if !records.isEmpty { return records }
        }
        return []
    }

    /// Reads up to the next wanted records, but no more than a few MiB.
    ///
    /// - Parameter isWanted: Receives each record in the time range once, in order.
    /// - Returns: The records, or an empty array if the search has to continue; nil at the current end of the log.
    package mutating func search(for isWanted: (RawLogRecord) -> Bool) -> [LogRecord]? {
        for _ in 0..<OpenLogFile.chunksPerStep {
            guard let file = readChunk() else { return nil }
            let times: LogTimeRange = self.times
            var records: [LogRecord] = []
            var isInRange: Bool = false
            let hasRecords: Bool = decode { record in
                guard times.contains(record.time) else { return }
                isInRange = true
                if isWanted(record) { records.append(LogRecord(record)) }
            }
            if !records.isEmpty { return records }
            guard hasRecords, !isInRange else { continue }
            let next: Int = indexes.index(of: file).skipForward(from: offset - rest.count, to: times)
            if next >= offset {
                offset = next
                rest = []
            }
            break
        }
        return []
    }

    /// Passes the complete lines that have been read to `body`. A line that is longer than a chunk is passed in parts.
    ///
    /// - Returns: Whether there were any.
    private mutating func decode(_ body: (RawLogRecord) -> Void) -> Bool {
        let length: Int = RawLogRecord.forEach(in: rest) { record, _ in body(record) }
        rest.removeFirst(length)
        guard rest.count > OpenLogFile.chunk else { return length > 0 }
        rest.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in
            var part: RawLogRecord = RawLogRecord(line: bytes)
            part.isEnd = false
            body(part)
        }
        rest = []
        return true
    }

    /// Appends the next bytes of the log to `rest`.
    ///
    /// - Returns: The file that they are from, or nil if there are none yet.
    private mutating func readChunk() -> OpenLogFile? {
        guard end?.file != 0, file != nil || advance() else { return nil }
        while let file = self.file {
            recoverFromTruncation(of: file)
            let room: Int = min((limit(of: file) ?? .max) - offset, OpenLogFile.chunk)
            guard room > 0, let bytes = file.read(at: offset, count: room) else { break }
            if !bytes.isEmpty {
                rest += bytes
                offset += bytes.count
                return file
            }
            guard advance() else { break }
        }
        return nil
    }

    /// The offset at which to stop reading; nil if there is none in this file.
    private func limit(of file: OpenLogFile) -> Int? { file.number == end?.file ? end?.size : nil }

    /// Moves back if the open file was truncated. Its size alone does not show that, because it may have grown again.
    private mutating func recoverFromTruncation(of file: OpenLogFile) {
        guard let current = file.read(at: 0, count: OpenLogFile.headBytes) else { return }
        let wasEmptied: Bool = !current.starts(with: head.prefix(current.count))
        let size: Int = file.size
        head = current
        guard wasEmptied || size < offset else { return }
        // If only the end was removed, as the writer does on a full disk, do not repeat the earlier lines.
        offset = wasEmptied ? 0 : size
        rest = []
    }

    /// Moves on to the next file.
    ///
    /// - Returns: Whether there may be more to read.
    private mutating func advance() -> Bool {
        let current: ino_t? = file?.number
        let last: ino_t? = end?.file
        let next: OpenLogFile? = files.open { entries in
            // The last file to read was deleted, so all remaining files are newer.
            if let last, !entries.contains(where: { $0.number == last }) { return nil }
            // If the open file was deleted, it was either the oldest or the whole log was replaced.
            let position: Int? = entries.firstIndex { $0.number == current }
            return entries.dropFirst(position.map { $0 + 1 } ?? 0).first
        }
        guard let next else { return false }
        // The writer may have appended lines between our last read and the rotation.
        if let file, file.size > offset { return true }
        move(to: 0, in: next)
        return true
    }

    private mutating func move(to offset: Int, in file: OpenLogFile) {
        self.file = file
        self.offset = offset
        head = file.read(at: 0, count: OpenLogFile.headBytes) ?? []
        rest = []
    }
}

extension LogReader {
    /// The maximum number of text bytes that ``last(_:)`` keeps. A single line could be as long as the whole log.
    package static let maximumLastBytes: Int = 1 << 20

    /// Returns the records of the last `count` lines. If they reach ``maximumLastBytes``, the beginning may be missing.
    package mutating func last(_ count: Int) -> [LogRecord] {
        let earlierEnd: (file: ino_t, size: Int)? = end
        defer { end = earlierEnd }
        if end == nil { stopAtCurrentEnd() }
        skip(toLast: count)
        var kept: ArraySlice<LogRecord> = []
        var bytes: Int = 0
        while case let records = next(), !records.isEmpty {
            kept += records
            bytes += records.reduce(0) { $0 + $1.text.count }
            while let first = kept.first, bytes - first.text.count >= Self.maximumLastBytes {
                bytes -= kept.removeFirst().text.count
            }
        }
        return Array(kept)
    }
}
