import CStellarLinux
import Glibc
import NIOCore
import NIOPosix

/// Subscribes to kernel notifications about interfaces or the firewall, through netlink multicast groups (netlink(7)).
enum NetlinkNotifications {
    /// Larger than any datagram of these groups.
    private static let bufferBytes = 64 << 10

    /// Yields when a matching notification arrives. Several notifications may be coalesced. Finishes if the
    /// subscription fails or the task is cancelled.
    static func arrivals(
        family: Int32,
        groups: [UInt32],
        where isWanted: @escaping @Sendable ([UInt8]) -> Bool = { _ in true }
    ) -> AsyncStream<Void> {
        let (stream, continuation) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        let sockets = groups.map { CStellar_netlink_group(family, $0) }.filter { $0 >= 0 }
        if sockets.isEmpty { continuation.finish() }
        let channels = sockets.map { socket in
            NIOPipeBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: bufferBytes))
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(NewsHandler(continuation, isWanted))
                    }
                }
                .takingOwnershipOfDescriptor(input: socket)
        }
        for channel in channels { channel.whenFailure { _ in continuation.finish() } }
        continuation.onTermination = { _ in
            for channel in channels { channel.whenSuccess { $0.close(promise: nil) } }
        }
        return stream
    }
}

private final class NewsHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let continuation: AsyncStream<Void>.Continuation
    private let isWanted: @Sendable ([UInt8]) -> Bool

    init(_ continuation: AsyncStream<Void>.Continuation, _ isWanted: @escaping @Sendable ([UInt8]) -> Bool) {
        (self.continuation, self.isWanted) = (continuation, isWanted)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isWanted(Array(unwrapInboundIn(data).readableBytesView)) { continuation.yield() }
    }

    func channelInactive(context: ChannelHandlerContext) { continuation.finish() }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
