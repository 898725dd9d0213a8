package import NIOCore

/// Reads from a channel on demand, which applies backpressure to the sender. The channel must have `autoRead` off.
package final class ByteReader: ChannelInboundHandler, @unchecked Sendable {  // why: one event loop uses it
    package typealias InboundIn = ByteBuffer

    private var buffers: CircularBuffer<ByteBuffer> = []
    private var waiting: EventLoopPromise<ByteBuffer?>?
    private var isOver = false

    package init() {}

    /// The next bytes; nil at the end. Cancelling the task closes the channel.
    package func next(from channel: any Channel) async throws -> ByteBuffer? {
        try await withTaskCancellationHandler {
            try await channel.eventLoop.flatSubmit { self.next(channel) }.get()
        } onCancel: {
            channel.close(promise: nil)
        }
    }

    private func next(_ channel: any Channel) -> EventLoopFuture<ByteBuffer?> {
        if isOver || !buffers.isEmpty { return channel.eventLoop.makeSucceededFuture(buffers.popFirst()) }
        let promise = channel.eventLoop.makePromise(of: ByteBuffer?.self)
        waiting = promise
        channel.read()
        return promise.futureResult
    }

    package func channelActive(context: ChannelHandlerContext) {
        // A read requested before the channel became active is lost, so request it again.
        if waiting != nil { context.read() }
        context.fireChannelActive()
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let buffer = unwrapInboundIn(data)
        if let waiting {
            self.waiting = nil
            waiting.succeed(buffer)
        } else {
            buffers.append(buffer)
        }
    }

    package func channelInactive(context: ChannelHandlerContext) {
        isOver = true
        waiting?.succeed(nil)
        waiting = nil
    }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
