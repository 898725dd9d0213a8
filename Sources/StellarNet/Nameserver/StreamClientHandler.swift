import NIOCore
import StellarCore

/// Serves queries over TCP: several on one connection, with responses in the order they are ready (RFC 7766).
final class StreamClientHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The maximum number of open connections. Each uses a descriptor and a few kilobytes.
    static let maximumConnections = 128
    /// The maximum number of queries per connection that wait for upstream servers.
    static let maximumWaiting = 32
    /// RFC 7766, section 6.2.3, recommends seconds. Sending a query slowly does not extend the timeout.
    static let idleTimeout = TimeAmount.seconds(10)
    /// Limits the responses that the client has not read. The connection is closed above `high`.
    static let unsentBytes = ChannelOptions.Types.WriteBufferWaterMark(low: 128 << 10, high: 1 << 20)

    private let resolver: NameserverDriver
    private let connections: NIOLoopBoundBox<ClientQuota>
    private var framing = StreamFraming()
    private var waiting = 0
    private var isCounted = false
    private var client: IPv4Address?
    private var idleTimer: Scheduled<Void>?

    init(_ resolver: NameserverDriver, connections: NIOLoopBoundBox<ClientQuota>) {
        self.resolver = resolver
        self.connections = connections
    }

    func channelActive(context: ChannelHandlerContext) {
        client = context.channel.remoteAddress.flatMap { IPv4Address($0) }
        guard connections.value.take(client) else { return context.close(promise: nil) }
        isCounted = true
        restartTimer(context)
    }

    func channelInactive(context: ChannelHandlerContext) {
        idleTimer?.cancel()
        if isCounted { connections.value.giveBack(client) }
        isCounted = false
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        framing.append(unwrapInboundIn(data))
        while let message = framing.next() {
            restartTimer(context)
            guard waiting < Self.maximumWaiting else { return context.close(promise: nil) }
            waiting += 1
            let channel = context.channel
            resolver.resolve(message, from: channel.remoteAddress, overStream: true) { [weak self] response in
                guard let self, channel.isActive else { return }
                waiting -= 1
                channel.writeAndFlush(StreamFraming.framed(response), promise: nil)
            }
        }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        // A client that reads nothing would fill memory with responses.
        if !context.channel.isWritable { context.close(promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    private func restartTimer(_ context: ChannelHandlerContext) {
        idleTimer?.cancel()
        idleTimer = context.eventLoop.assumeIsolated().scheduleTask(in: Self.idleTimeout) {
            context.close(promise: nil)
        }
    }
}
