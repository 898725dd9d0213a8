import DequeModule
import NIOCore

/// A queue of messages that takes little more memory than their bytes, however small they are.
///
/// Flow control counts only bytes, and a buffer of its own would make a tiny message many times larger.
struct MessageQueue {
    private enum Entry {
        case single(ByteBuffer)
        /// Small messages, each after its length.
        case packed(ByteBuffer)
    }

    /// A shorter queue copies nothing.
    private static let entriesBeforePacking: Int = 64
    /// In bytes.
    private static let largestPackedMessage: Int = 1024
    private static let packSize: Int = 32 << 10

    private var entries: Deque<Entry> = []
    private(set) var count: Int = 0

    var isEmpty: Bool { count == 0 }
    var bufferCount: Int { entries.count }

    mutating func append(_ message: ByteBuffer) {
        count += 1
        guard entries.count >= Self.entriesBeforePacking, message.readableBytes <= Self.largestPackedMessage else {
            return entries.append(.single(message))
        }
        var pack: ByteBuffer = takeOpenPack() ?? ByteBuffer()
        pack.writeInteger(UInt16(message.readableBytes))
        pack.writeImmutableBuffer(message)
        entries.append(.packed(pack))
    }

    mutating func popFirst() -> ByteBuffer? {
        guard let entry = entries.popFirst() else { return nil }
        count -= 1
        switch entry {
        case .single(let message): return message
        case .packed(var pack):
            let message: ByteBuffer? = pack.readLengthPrefixedSlice(as: UInt16.self)
            if pack.readableBytes > 0 { entries.prepend(.packed(pack)) }
            return message
        }
    }

    /// Removes the last entry if it has room for another message, so that appending to it makes no copy.
    private mutating func takeOpenPack() -> ByteBuffer? {
        guard case .packed(let pack) = entries.last, pack.writerIndex + 2 + Self.largestPackedMessage <= Self.packSize
        else { return nil }
        entries.removeLast()
        return pack
    }
}
