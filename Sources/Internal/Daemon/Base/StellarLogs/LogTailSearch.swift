/// Reads a log's files backwards, to find where its last lines start.
///
/// They start after the last record that ends an earlier line, so they include all parts of a long line.
struct LogTailSearch {
    /// The number of lines that the search has yet to pass.
    var remaining: Int
    let times: LogTimeRange
    let indexes: LogIndexCache

    /// Searches one file, from `size` back to its beginning.
    ///
    /// - Returns: The offset of the last lines, or nil if they start in an older file.
    mutating func start(in file: OpenLogFile, size: Int, counting isWanted: (RawLogRecord) -> Bool) -> Int? {
        let newline: UInt8 = UInt8(ascii: "\n")
        var end: Int = size
        while end > 0 {
            let start: Int = max(end - OpenLogFile.chunk, 0)
            guard let bytes = file.read(at: start, count: end - start), !bytes.isEmpty else { return nil }
            // The first line may begin before the chunk, so it is left to the next one.
            let first: Int = start == 0 ? 0 : bytes.firstIndex(of: newline).map { $0 + 1 } ?? bytes.count
            var lineEnds: [Int] = []
            var isInRange: Bool = false
            RawLogRecord.forEach(in: bytes, from: first) { record, recordEnd in
                guard times.contains(record.time) else { return }
                isInRange = true
                if record.isEnd, isWanted(record) { lineEnds.append(start + recordEnd) }
            }
            // Only a log without timestamps has lines that fill a whole chunk.
            let isLongLine: Bool = first == bytes.count
            if isLongLine, bytes.last == newline { lineEnds.append(start + first) }
            if lineEnds.count > remaining { return lineEnds[lineEnds.count - remaining - 1] }
            remaining -= lineEnds.count
            end = isLongLine ? start : start + first
            if !isInRange, !isLongLine { end = indexes.index(of: file).skipBack(from: end, to: times) }
        }
        return nil
    }
}
