import NIOCore

/// Detects whether a client uses TLS, for servers that set ``RPCTLSConfiguration/Server/allowsPlaintext``.
///
/// It must be the first handler in the pipeline. It delays `channelActive` until the first byte arrives, adds a
/// ``TLSHandler`` if needed, and then removes itself.
final class TLSProbe: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    /// The type of a record of the handshake, with which a client begins (RFC 8446, section 5.1). HTTP/2 begins with
    /// `P`.
    private static let handshake: UInt8 = 22

    private let source: TLSContextSource
    private var timeout: Scheduled<Void>?

    init(_ source: TLSContextSource) {
        self.source = source
    }

    func channelActive(context: ChannelHandlerContext) {
        let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
        let limit = source.handshakeTimeout
        timeout = context.eventLoop.scheduleTask(in: TimeAmount(limit)) {
            bound.value.fireErrorCaught(RPCTLSError(.timeout, "the client sent nothing within \(limit)"))
            bound.value.close(promise: nil)
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        timeout?.cancel()
        context.fireChannelInactive()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        timeout?.cancel()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let first = unwrapInboundIn(data).readableBytesView.first else { return }
        let pipeline = context.pipeline.syncOperations
        do {
            if first == Self.handshake {
                try pipeline.addHandler(try source.makeHandler(), position: .after(self))
            }
        } catch {
            context.fireErrorCaught(error)
            context.close(promise: nil)
            return
        }
        context.fireChannelActive()
        context.fireChannelRead(data)
        pipeline.removeHandler(self, promise: nil)
    }
}
