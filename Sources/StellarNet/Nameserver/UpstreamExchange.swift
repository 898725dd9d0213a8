import CStellarLinux
import Glibc
import NIOCore
import NIOPosix

/// Sends one query to one upstream server on a new socket.
///
/// A new source port for each query makes forgery harder (RFC 5452, section 9.2), and a connected socket accepts
/// datagrams only from that server.
enum UpstreamExchange {
    /// Sends the query and passes each response to `accept` until it returns true. The future fails if the server is
    /// unreachable, closes the connection or times out. Runs on `eventLoop`.
    ///
    /// - Parameter namespace: The path of the network namespace to send from; nil for that of this process.
    static func run(
        _ bytes: [UInt8],
        to server: DNSUpstream,
        over transport: Forwarding.Transport,
        from namespace: String? = nil,
        on eventLoop: any EventLoop,
        accept: @escaping (([UInt8]) -> Bool)
    ) -> EventLoopFuture<Void> {
        let done = eventLoop.makePromise(of: Void.self)
        let accept = NIOLoopBound(accept, eventLoop: eventLoop)
        let initializer: @Sendable (any Channel) -> EventLoopFuture<Void> = { channel in
            channel.eventLoop.makeCompletedFuture {
                let pipeline = channel.pipeline.syncOperations
                switch transport {
                case .datagram:
                    try pipeline.addHandler(DatagramUpstreamHandler(bytes, accept: accept.value, done: done))
                case .stream:
                    try pipeline.addHandler(StreamUpstreamHandler(bytes, accept: accept.value, done: done))
                }
            }
        }
        let connected: EventLoopFuture<any Channel>
        let limit = TimeAmount.milliseconds(Forwarding.timeoutMilliseconds)
        do {
            let address = try SocketAddress(ipAddress: server.host, port: server.port)
            let descriptor: Int32? = try namespace.map { try openSocket(in: $0, to: address, over: transport) }
            switch transport {
            case .datagram:
                let bootstrap: DatagramBootstrap = DatagramBootstrap(group: eventLoop).channelInitializer(initializer)
                connected = descriptor.map { bootstrap.withBoundSocket($0) } ?? bootstrap.connect(to: address)
            case .stream:
                let bootstrap: ClientBootstrap = ClientBootstrap(group: eventLoop).connectTimeout(limit)
                    .channelInitializer(initializer)
                connected = descriptor.map { bootstrap.withConnectedSocket($0) } ?? bootstrap.connect(to: address)
            }
        } catch {
            done.fail(error)
            return done.futureResult
        }
        connected.whenFailure { done.fail($0) }
        let timer = eventLoop.scheduleTask(in: limit) { done.fail(NoResponse()) }
        done.futureResult.whenComplete { _ in
            timer.cancel()
            connected.whenSuccess { $0.close(promise: nil) }
        }
        return done.futureResult
    }

    /// Opens a socket in a network namespace, and starts to connect it. A write waits until the connection is established.
    private static func openSocket(
        in namespace: String,
        to address: SocketAddress,
        over transport: Forwarding.Transport
    ) throws -> Int32 {
        let type: UInt32 = (transport == .stream ? SOCK_STREAM : SOCK_DGRAM).rawValue | SOCK_NONBLOCK.rawValue
        let descriptor: Int32 = CStellar_netns_socket(namespace, address.protocol.rawValue, Int32(type), 0)
        guard descriptor >= 0 else { throw SystemCallError(-descriptor, "open a socket in \(namespace)") }
        let failure: Int32 = address.withSockAddr { Glibc.connect(descriptor, $0, socklen_t($1)) == 0 ? 0 : errno }
        guard failure == 0 || failure == EINPROGRESS else {
            Glibc.close(descriptor)
            throw SystemCallError(failure, "connect to \(address)")
        }
        return descriptor
    }

    /// The server did not respond in time.
    struct NoResponse: Error {}
}

/// Sends the query in a datagram until the exchange ends, and receives messages.
private final class DatagramUpstreamHandler: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    private let query: [UInt8]
    private let accept: ([UInt8]) -> Bool
    private let done: EventLoopPromise<Void>

    init(_ query: [UInt8], accept: @escaping ([UInt8]) -> Bool, done: EventLoopPromise<Void>) {
        self.query = query
        self.accept = accept
        self.done = done
    }

    func channelActive(context: ChannelHandlerContext) {
        guard let server = context.channel.remoteAddress else { return }
        let envelope = AddressedEnvelope(remoteAddress: server, data: ByteBuffer(bytes: query))
        let channel = context.channel
        channel.writeAndFlush(envelope, promise: nil)
        let interval = TimeAmount.milliseconds(Forwarding.resendMilliseconds)
        let resend = channel.eventLoop.scheduleRepeatedTask(initialDelay: interval, delay: interval) { _ in
            channel.writeAndFlush(envelope, promise: nil)
        }
        done.futureResult.whenComplete { _ in resend.cancel() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if accept(Array(unwrapInboundIn(data).data.readableBytesView)) { done.succeed() }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // A closed port on the other side arrives as ECONNREFUSED.
        done.fail(error)
    }
}

/// Sends the query over TCP, and receives messages.
private final class StreamUpstreamHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let query: [UInt8]
    private let accept: ([UInt8]) -> Bool
    private let done: EventLoopPromise<Void>
    private var framing = StreamFraming()

    init(_ query: [UInt8], accept: @escaping ([UInt8]) -> Bool, done: EventLoopPromise<Void>) {
        self.query = query
        self.accept = accept
        self.done = done
    }

    func channelActive(context: ChannelHandlerContext) {
        context.writeAndFlush(wrapOutboundOut(StreamFraming.framed(query)), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        framing.append(unwrapInboundIn(data))
        while let message = framing.next() {
            if accept(message) { return done.succeed() }
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        done.fail(ChannelError.eof)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        done.fail(error)
    }
}
