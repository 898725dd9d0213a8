import Glibc

/// A record in a read buffer. It is valid only as long as the buffer, and lets a search pass over lines without copying them.
package struct RawLogRecord {
    /// Nanoseconds since 1970; 0 if the line has no timestamp.
    package var time: Int64 = 0
    package var stream: LogRecord.Stream = .stdout
    /// Whether the line ends here.
    package var isEnd: Bool = true
    package var text: UnsafeRawBufferPointer

    /// Decodes a log line without its newline. A line in any other format is treated as plain text, because a
    /// node without `stellar-log` writes logs without timestamps.
    init(line: UnsafeRawBufferPointer) {
        text = line
        guard line.count >= LogRecord.headerLength, let start = line.baseAddress,
            let time = LogTime.parse(UnsafeRawBufferPointer(start: start, count: LogTime.length))
        else { return }
        let name: UnsafeRawPointer = start + LogTime.length + 1
        let tag: UInt8 = line[LogRecord.headerLength - 2]
        let isError: Bool = Self.bytes(at: name, are: "stderr")
        guard isError || Self.bytes(at: name, are: "stdout"), tag == UInt8(ascii: "F") || tag == UInt8(ascii: "P")
        else { return }
        self.time = time
        stream = isError ? .stderr : .stdout
        isEnd = tag == UInt8(ascii: "F")
        text = UnsafeRawBufferPointer(start: start + LogRecord.headerLength, count: line.count - LogRecord.headerLength)
    }

    @inline(__always)
    private static func bytes(at start: UnsafeRawPointer, are word: StaticString) -> Bool {
        memcmp(start, word.utf8Start, word.utf8CodeUnitCount) == 0
    }

    /// Passes each complete line to `body`, with the offset after its newline.
    ///
    /// - Parameter first: The offset of the first line.
    /// - Returns: The offset after the last complete line.
    @discardableResult
    static func forEach(in bytes: [UInt8], from first: Int = 0, _ body: (RawLogRecord, _ end: Int) -> Void) -> Int {
        bytes.withUnsafeBytes { (buffer: UnsafeRawBufferPointer) -> Int in
            guard let base = buffer.baseAddress else { return first }
            var offset: Int = first
            while let newline = memchr(base + offset, Int32(UInt8(ascii: "\n")), buffer.count - offset) {
                let start: UnsafeRawPointer = base + offset
                let line: UnsafeRawBufferPointer = .init(start: start, count: UnsafeRawPointer(newline) - start)
                offset += line.count + 1
                body(RawLogRecord(line: line), offset)
            }
            return offset
        }
    }
}

extension LogRecord {
    init(_ raw: RawLogRecord) {
        self.init(time: raw.time, stream: raw.stream, isEnd: raw.isEnd, text: Array(raw.text))
    }

    /// Decodes a log line without its newline.
    package init(line: ArraySlice<UInt8>) {
        self = line.withUnsafeBytes { LogRecord(RawLogRecord(line: $0)) }
    }
}
