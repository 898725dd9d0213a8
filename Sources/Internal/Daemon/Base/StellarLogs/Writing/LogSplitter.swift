#if hasFeature(Embedded)
import CStellarLibc
#else
import Glibc
#endif

/// Splits one output stream of a container, which arrives in chunks of any size, into log records.
package struct LogSplitter: Sendable {
    /// The maximum text per record in bytes, as in CRI. Longer lines are split to bound memory use.
    package static let maximumText = 16 << 10

    private let stream: LogRecord.Stream
    /// The buffered start of an unfinished line.
    private var rest: [UInt8] = []
    /// Whether the last record written was a partial one.
    private var isOpen = false

    package init(_ stream: LogRecord.Stream) {
        self.stream = stream
    }

    package var hasRest: Bool { !rest.isEmpty }

    /// Appends the records for a chunk of output to `log`.
    ///
    /// - Parameter time: A timestamp formatted by ``LogTime``.
    package mutating func add(_ bytes: ArraySlice<UInt8>, at time: [UInt8], to log: inout [UInt8]) {
        let (part, full) = (
            LogRecord.header(time, stream, isEnd: false), LogRecord.header(time, stream, isEnd: true)
        )
        var bytes = bytes
        while !bytes.isEmpty {
            let end = Self.firstNewline(in: bytes)
            let line = bytes[..<(end ?? bytes.endIndex)]
            let room = Self.maximumText - rest.count
            if line.count > room {
                Self.write(part, rest, line.prefix(room), to: &log)
                bytes = bytes.dropFirst(room)
                rest.removeAll(keepingCapacity: true)
            } else if let end {
                Self.write(full, rest, line, to: &log)
                bytes = bytes[(end + 1)...]
                isOpen = false
                rest.removeAll(keepingCapacity: true)
            } else {
                rest += line
                return
            }
        }
    }

    /// Writes the buffered part of an unfinished line, such as a prompt.
    ///
    /// - Parameter isOver: Whether the stream has ended.
    package mutating func flush(at time: [UInt8], isOver: Bool, to log: inout [UInt8]) {
        guard hasRest || isOver && isOpen else { return }
        isOpen = !isOver
        Self.write(LogRecord.header(time, stream, isEnd: isOver), rest, [], to: &log)
        rest.removeAll(keepingCapacity: true)
    }

    /// This sees every byte that a container writes, and `firstIndex(of:)` is very slow in a debug build.
    private static func firstNewline(in bytes: ArraySlice<UInt8>) -> Int? {
        bytes.withUnsafeBytes { buffer in
            guard let start = buffer.baseAddress, let found = memchr(start, Int32(UInt8(ascii: "\n")), buffer.count)
            else { return nil }
            return bytes.startIndex + start.distance(to: UnsafeRawPointer(found))
        }
    }

    private static func write(_ header: [UInt8], _ start: [UInt8], _ end: ArraySlice<UInt8>, to log: inout [UInt8]) {
        log += header
        log += start
        log += end
        log.append(UInt8(ascii: "\n"))
    }
}
