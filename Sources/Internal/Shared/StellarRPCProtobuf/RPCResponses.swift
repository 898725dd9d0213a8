import StellarRPC
public import SwiftProtobuf

/// An ordered stream of decoded messages, which can be iterated once.
public struct RPCResponses<Element: Message>: AsyncSequence, Sendable {
    let messages: RPCMessages
    let code: RPCCode

    public struct AsyncIterator: AsyncIteratorProtocol {
        var iterator: RPCMessages.AsyncIterator
        let code: RPCCode

        /// Returns the next message, or nil at the end of the stream.
        ///
        /// - Throws: `RPCError` if the call failed or the message cannot be decoded.
        public mutating func next() async throws -> Element? {
            guard let bytes = try await iterator.next() else { return nil }
            return try Element(encoded: bytes, failing: code)
        }
    }

    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(iterator: messages.makeAsyncIterator(), code: code)
    }

    /// Returns the next message, or nil at the end of the stream. All iterators share one position.
    package func next() async throws -> Element? {
        var iterator = makeAsyncIterator()
        return try await iterator.next()
    }
}

/// The requests of a streaming method.
public typealias RPCRequests<Element: Message> = RPCResponses<Element>
