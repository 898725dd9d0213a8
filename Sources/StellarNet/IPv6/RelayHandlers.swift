import NIOCore
import NIOPosix

/// Copies one direction of a TCP connection. It reads more only after the peer's socket has taken the previous data.
final class StreamCopier: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let peer: any Channel

    init(to peer: any Channel) { self.peer = peer }

    /// Closes a channel, or its output, after its pending writes.
    static func finish(_ channel: any Channel, mode: CloseMode = .all) {
        channel.writeAndFlush(ByteBuffer()).whenComplete { _ in channel.close(mode: mode, promise: nil) }
    }

    func channelActive(context: ChannelHandlerContext) {
        // Writes may have been queued before.
        context.flush()
        context.read()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { peer.write(unwrapInboundIn(data), promise: nil) }

    func channelReadComplete(context: ChannelHandlerContext) {
        peer.writeAndFlush(ByteBuffer()).whenSuccess { [channel = context.channel] in channel.read() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed { Self.finish(peer, mode: .output) }
    }

    func channelInactive(context: ChannelHandlerContext) { Self.finish(peer) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}

/// Records when a connection last carried data in either direction.
final class ActivityRecorder: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer

    private(set) var last = NIODeadline.now()

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        last = .now()
        context.fireChannelRead(data)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        last = .now()
        context.write(data, promise: promise)
    }
}

/// Passes each datagram of a UDP socket to a closure.
final class DatagramReader: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>
    typealias Receiver = @Sendable (any Channel, AddressedEnvelope<ByteBuffer>) -> Void

    /// The largest UDP datagram.
    private static let bufferBytes = 64 << 10

    private let receive: Receiver

    private init(_ receive: @escaping Receiver) { self.receive = receive }

    /// - Parameter idleTimeout: The time without traffic after which the socket closes.
    static func bootstrap(
        on loop: any EventLoop,
        idleTimeout: TimeAmount? = nil,
        receive: @escaping Receiver
    ) -> DatagramBootstrap {
        DatagramBootstrap(group: loop)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: bufferBytes))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandlers(
                        IdleStateHandler(allTimeout: idleTimeout),
                        DatagramReader(receive)
                    )
                }
            }
    }

    /// Sends a datagram, or drops it if the socket is congested.
    static func send(_ data: ByteBuffer, to address: SocketAddress, on channel: any Channel) {
        guard channel.isWritable else { return }
        // A copy, so that a queued datagram does not hold a whole receive buffer.
        let copy = ByteBuffer(bytes: data.readableBytesView)
        channel.writeAndFlush(AddressedEnvelope(remoteAddress: address, data: copy), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { receive(context.channel, unwrapInboundIn(data)) }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent { context.close(promise: nil) }
    }
}
