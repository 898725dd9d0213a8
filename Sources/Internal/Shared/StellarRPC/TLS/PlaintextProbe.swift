import NIOCore

/// Detects a TLS server from the alert it sends to a plaintext client. Must be the first handler in the pipeline.
///
/// It checks the first bytes and then removes itself.
final class PlaintextProbe: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    /// The first two bytes of a TLS alert (RFC 8446, section 5.1). As HTTP/2 they would declare a frame of over a
    /// megabyte, which cannot be the initial SETTINGS frame.
    private static let alert: [UInt8] = [21, 3]

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard unwrapInboundIn(data).readableBytesView.starts(with: Self.alert) else {
            context.fireChannelRead(data)
            context.pipeline.syncOperations.removeHandler(self, promise: nil)
            return
        }
        context.fireErrorCaught(RPCTLSError(.tlsRequired, "the server speaks TLS"))
        context.close(promise: nil)
    }
}
