import NIOCore

/// Adds a channel's handlers only once it has connected.
///
/// NIO opens a channel for each address of a DNS name. The ones that fail must not end the connection.
final class DeferredSetup: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let setUp: () throws -> Void

    init(_ setUp: @escaping () throws -> Void) { self.setUp = setUp }

    func channelActive(context: ChannelHandlerContext) {
        do { try setUp() } catch { return context.close(promise: nil) }
        context.fireChannelActive()
    }
}
