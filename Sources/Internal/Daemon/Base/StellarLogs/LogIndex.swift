import Glibc
import Synchronization

/// The earliest and the latest time in each block of a log file, so that a reader can skip blocks.
///
/// A binary search would miss lines, because the clock can step back anywhere in a file. Only one pass over the file can
/// rule that out, so ``LogIndexCache`` keeps the result.
struct LogIndex: Sendable {
    private struct Block: Sendable {
        var bytes: Range<Int>
        /// 0 if the block has a record without a timestamp, or a part of a very long line.
        var earliest: Int64 = .max
        var latest: Int64 = 0

        func merged(with next: Block) -> Block {
            Block(
                bytes: bytes.lowerBound..<next.bytes.upperBound,
                earliest: min(earliest, next.earliest),
                latest: max(latest, next.latest)
            )
        }

        func overlaps(_ times: LogTimeRange) -> Bool { times.overlaps(earliest: earliest, latest: latest) }
    }

    /// Limits an index to 8 KiB. A larger file gets larger blocks.
    private static let maximumBlocks: Int = 256

    private var blocks: [Block] = []
    /// The last block grows until it has this many bytes.
    private var blockSize: Int = OpenLogFile.chunk / 2
    /// Whether the last block ends in the middle of a line.
    private var isInLine: Bool = false
    /// The beginnings of the first and the last indexed line. Their timestamps show whether the file has been rewritten.
    private var head: [UInt8] = []
    private var tail: (offset: Int, bytes: [UInt8]) = (0, [])

    private var end: Int { blocks.last?.bytes.upperBound ?? 0 }

    /// Returns the first offset from `offset` on at which a record in the range may start.
    func skipForward(from offset: Int, to times: LogTimeRange) -> Int {
        let block: Block? = blocks.first { $0.bytes.upperBound > offset && $0.overlaps(times) }
        return max(block?.bytes.lowerBound ?? end, offset)
    }

    /// Returns the last offset up to `offset` at which a record in the range may end.
    func skipBack(from offset: Int, to times: LogTimeRange) -> Int {
        guard offset <= end else { return offset }
        let block: Block? = blocks.last { $0.bytes.lowerBound < offset && $0.overlaps(times) }
        return min(block?.bytes.upperBound ?? 0, offset)
    }

    /// Indexes the next few MiB of the file. It starts again if the file has been truncated or replaced.
    fileprivate mutating func extend(from file: OpenLogFile) {
        if !describes(file) { self = LogIndex() }
        for _ in 0..<OpenLogFile.chunksPerStep {
            guard let bytes = file.read(at: end), add(bytes) else { return }
        }
    }

    private func describes(_ file: OpenLogFile) -> Bool {
        guard file.size >= end, file.read(at: 0, count: head.count) == head else { return false }
        return file.read(at: tail.offset, count: tail.bytes.count) == tail.bytes
    }

    /// - Returns: false if the bytes are only the start of a line that is still being written.
    private mutating func add(_ bytes: [UInt8]) -> Bool {
        var block: Block = Block(bytes: end..<end)
        let whole: Int = RawLogRecord.forEach(in: bytes) { record, _ in
            block.earliest = min(block.earliest, record.time)
            block.latest = max(block.latest, record.time)
        }
        guard whole > 0 || bytes.count == OpenLogFile.chunk else { return false }
        if isInLine || whole == 0 { block.earliest = 0 }
        isInLine = whole == 0
        let indexed: ArraySlice<UInt8> = isInLine ? bytes[...] : bytes[..<whole]
        if blocks.isEmpty { head = Array(indexed.prefix(OpenLogFile.headBytes)) }
        let lastLine: Int = indexed.dropLast().lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
        tail = (end + lastLine, Array(indexed[lastLine...].prefix(OpenLogFile.headBytes)))
        block.bytes = end..<(end + indexed.count)
        append(block)
        return true
    }

    private mutating func append(_ block: Block) {
        if let last = blocks.last, last.bytes.count < blockSize {
            blocks[blocks.count - 1] = last.merged(with: block)
            return
        }
        if blocks.count == Self.maximumBlocks {
            let small: [Block] = blocks
            blocks = stride(from: 0, to: small.count, by: 2).map { small[$0].merged(with: small[$0 + 1]) }
            blockSize *= 2
        }
        blocks.append(block)
    }
}

/// The indexes of the log files that have been searched by time. They are kept only in memory.
package final class LogIndexCache: Sendable {
    private struct Key: Hashable, Sendable {
        var device: dev_t
        var number: ino_t
    }

    package static let shared: LogIndexCache = LogIndexCache()
    /// Limits the cache to about 4 MiB. That is enough for 100 replicas with the default number of files.
    private static let maximumFiles: Int = 512

    private let indexes: Mutex<[Key: LogIndex]> = Mutex([:])

    package init() {}

    /// Returns the file's index. If that does not reach the end of the file, each call extends it by a few MiB.
    func index(of file: OpenLogFile) -> LogIndex {
        let key: Key = Key(device: file.device, number: file.number)
        var index: LogIndex = indexes.withLock { $0[key] } ?? LogIndex()
        index.extend(from: file)
        indexes.withLock { [index] indexes in
            if indexes[key] == nil, indexes.count >= Self.maximumFiles, let other = indexes.keys.randomElement() {
                indexes[other] = nil
            }
            indexes[key] = index
        }
        return index
    }
}
