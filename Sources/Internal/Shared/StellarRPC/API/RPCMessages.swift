public import NIOCore

/// An ordered stream of request or response messages. It can be iterated only once, by one task at a time.
public struct RPCMessages: AsyncSequence, Sendable {
    public typealias Element = ByteBuffer

    /// Nil if the handler received its single request as an argument.
    let inbox: MessageInbox?

    public struct AsyncIterator: AsyncIteratorProtocol {
        let inbox: MessageInbox?

        /// Returns the next message, or nil at the end of the stream.
        ///
        /// - Throws: ``RPCError`` if the call failed, with code `cancelled` if the reading task was cancelled.
        public mutating func next() async throws -> ByteBuffer? {
            try await inbox?.next()
        }
    }

    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(inbox: inbox) }
}
