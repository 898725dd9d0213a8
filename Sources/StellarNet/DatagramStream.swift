import NIOCore
import NIOPosix

/// Reads datagrams from kinds of socket that SwiftNIO has no channel for.
enum DatagramStream {
    private static let bufferBytes = 64 << 10

    /// Takes over the sockets, and yields the datagrams that `parse` accepts. Finishes on an error or cancellation.
    ///
    /// - Parameters:
    ///   - descriptors: Negative ones are ignored.
    ///   - limit: How many unread elements to keep. Older ones are dropped.
    static func read<Element: Sendable>(
        _ descriptors: [Int32],
        buffering limit: Int,
        parse: @escaping @Sendable ([UInt8]) -> Element?
    ) -> AsyncStream<Element> {
        let (stream, continuation) = AsyncStream.makeStream(of: Element.self, bufferingPolicy: .bufferingNewest(limit))
        let channels = descriptors.filter { $0 >= 0 }.map { socket in
            NIOPipeBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: bufferBytes))
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(ParsingHandler(continuation, parse))
                    }
                }
                .takingOwnershipOfDescriptor(input: socket)
        }
        if channels.isEmpty { continuation.finish() }
        for channel in channels { channel.whenFailure { _ in continuation.finish() } }
        continuation.onTermination = { _ in
            for channel in channels { channel.whenSuccess { $0.close(promise: nil) } }
        }
        return stream
    }
}

private final class ParsingHandler<Element: Sendable>: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let continuation: AsyncStream<Element>.Continuation
    private let parse: @Sendable ([UInt8]) -> Element?

    init(_ continuation: AsyncStream<Element>.Continuation, _ parse: @escaping @Sendable ([UInt8]) -> Element?) {
        (self.continuation, self.parse) = (continuation, parse)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if let element = parse(Array(unwrapInboundIn(data).readableBytesView)) { continuation.yield(element) }
    }

    func channelInactive(context: ChannelHandlerContext) { continuation.finish() }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
