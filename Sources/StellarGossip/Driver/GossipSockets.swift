import Glibc
internal import NIOCore
internal import NIOPosix
import StellarCore
import SystemPackage

/// A node's UDP and TCP sockets, bound to the same port.
struct GossipSockets: Sendable {
    /// The requested receive buffer size, enough for a few thousand datagrams. Halved until the kernel accepts it.
    static let receiveBufferBytes = 2 << 20
    /// The smallest buffer size to request. The kernel's default is larger.
    private static let leastReceiveBufferBytes = 64 << 10
    /// The requested send buffer size. A datagram to an unused address on the local link occupies the buffer for
    /// seconds while ARP runs. With the default size, a few hundred forged nodes would block all sending.
    private static let sendBufferBytes = 8 << 20
    /// The maximum number of datagrams read before yielding to other events.
    private static let datagramsPerRead = 64
    /// The number of attempts to bind port 0. The UDP port that the kernel picks may be in use for TCP.
    private static let portTries = 32

    /// The UDP socket, used directly for sending. NIO would close the socket on errors that are harmless here, such as
    /// a missing route or a firewall rejection.
    let descriptor: CInt
    let family: CInt
    let datagrams: any Channel
    let streams: any Channel
    let bound: GossipEndpoint

    /// - Throws: `StellarError`; nothing stays bound.
    static func bind(_ endpoint: GossipEndpoint, to loop: NIOLoopBoundBox<GossipLoop>) async throws -> GossipSockets {
        var tries = endpoint.port == 0 ? portTries : 1
        while true {
            tries -= 1
            do {
                return try await bindBoth(endpoint, to: loop)
            } catch let error as StellarError where error.code == .alreadyExists && tries > 0 {
                continue
            }
        }
    }

    private static func bindBoth(
        _ endpoint: GossipEndpoint,
        to loop: NIOLoopBoundBox<GossipLoop>
    ) async throws -> GossipSockets {
        let (descriptor, bound) = try datagramSocket(endpoint)
        let eventLoop = loop.eventLoop
        let datagrams: any Channel
        do {
            datagrams = try await DatagramBootstrap(group: eventLoop)
                .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: WireLimits.datagram))
                .channelOption(.maxMessagesPerRead, value: UInt(datagramsPerRead))
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(DatagramReceiver(loop.value))
                    }
                }
                .withBoundSocket(descriptor).get()
        } catch {
            close(descriptor)
            throw StellarError(.unavailable, "cannot bind gossip to \(bound)/udp: \(error)")
        }
        do {
            let streams = try await ServerBootstrap(group: eventLoop)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .serverChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        // If the process has no descriptors left, wait before the next accept.
                        try channel.pipeline.syncOperations.addHandler(AcceptBackoffHandler())
                    }
                }
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(InboundStream(loop.value))
                    }
                }
                .bind(host: bound.address.description, port: Int(bound.port)).get()
            return GossipSockets(
                descriptor: descriptor,
                family: endpoint.address.family,
                datagrams: datagrams,
                streams: streams,
                bound: bound
            )
        } catch {
            try? await datagrams.close()
            throw (error as? IOError).map { failure($0.errnoCode, bound, "tcp") } ?? error
        }
    }

    private static func datagramSocket(_ endpoint: GossipEndpoint) throws -> (CInt, GossipEndpoint) {
        let family = endpoint.address.family
        let kind = CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue)
        let descriptor = socket(family, kind, 0)
        guard descriptor >= 0 else { throw failure(errno, endpoint, "udp") }
        var size = CInt(receiveBufferBytes)
        while size >= leastReceiveBufferBytes,
            setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &size, socklen_t(MemoryLayout<CInt>.size)) != 0
        {
            size /= 2
        }
        // Without CAP_NET_ADMIN, the size is capped by the host's limit.
        var sendSize = CInt(sendBufferBytes)
        for option in [SO_SNDBUFFORCE, SO_SNDBUF]
        where setsockopt(descriptor, SOL_SOCKET, option, &sendSize, socklen_t(MemoryLayout<CInt>.size)) == 0 { break }
        let result = endpoint.withSocketAddress(family: family) { Glibc.bind(descriptor, $0, $1) }
        guard result == 0, let bound = LocalAddress.bound(descriptor) else {
            let number = errno
            close(descriptor)
            throw failure(number, endpoint, "udp")
        }
        return (descriptor, bound)
    }

    private static func failure(_ number: CInt, _ endpoint: GossipEndpoint, _ transport: String) -> StellarError {
        let place = "\(endpoint)/\(transport)"
        switch number {
        case EADDRINUSE:
            let option = transport == "udp" ? "u" : "t"
            return StellarError(
                .alreadyExists,
                "cannot bind gossip to \(place): the port is in use by another process; find it with "
                    + "`ss -lnp\(option) 'sport = :\(endpoint.port)'` and stop it, or choose another port"
            )
        case EADDRNOTAVAIL:
            return StellarError(
                .notFound,
                "cannot bind gossip to \(place): no interface of this host has \(endpoint.address); bind a local "
                    + "address, and advertise the address that other nodes can reach"
            )
        case EACCES, EPERM:
            return StellarError(
                .permissionDenied,
                "cannot bind gossip to \(place): it needs root or CAP_NET_BIND_SERVICE; choose a port above 1023"
            )
        default:
            return StellarError(.unavailable, "cannot bind gossip to \(place): \(Errno(rawValue: number))")
        }
    }
}

/// Receives datagrams from the socket. Confined to the event loop.
final class DatagramReceiver: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    private let loop: GossipLoop

    init(_ loop: GossipLoop) {
        self.loop = loop
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let envelope = unwrapInboundIn(data)
        guard let source = GossipEndpoint(envelope.remoteAddress) else { return }
        loop.received(Array(envelope.data.readableBytesView), from: source)
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        loop.drainEffects()
    }

    func channelInactive(context: ChannelHandlerContext) {
        loop.datagramsClosed()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // An error of an earlier datagram (ICMP port unreachable) must not close the socket.
    }
}
