import Glibc
import NIOCore
import NIOPosix
import StellarCore
import Synchronization

/// Drains a command's output and keeps the last few kilobytes in memory.
final class CommandOutput: Sendable {
    /// Enough for an error message with its context.
    private static let keptBytes = 4096
    /// The last bytes may arrive this long after the exit.
    private static let limit = TimeAmount.seconds(1)

    /// The path at which the shim opens the pipe.
    let path: String
    /// This process's write end, which prevents EOF while it is open.
    private let writer: Mutex<Int32?>
    private let channel: any Channel
    private let bytes: EventLoopFuture<[UInt8]>

    /// - Throws: `StellarError` if this process has too many open files.
    init() async throws {
        let pipe = try ShimPipe()
        path = ShimPipe.path(pipe.writer)
        writer = Mutex(pipe.writer)
        let loop = MultiThreadedEventLoopGroup.singleton.any()
        let done = loop.makePromise(of: [UInt8].self)
        bytes = done.futureResult
        do {
            channel = try await NIOPipeBootstrap(group: loop)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(LastBytes(Self.keptBytes, done))
                    }
                }
                .takingOwnershipOfDescriptor(input: pipe.reader).get()
        } catch {
            done.fail(error)
            Glibc.close(pipe.writer)
            throw error
        }
    }

    /// Waits for the shim to close the pipe, and returns the captured output.
    func text() async -> String {
        closeWriter()
        let timer = channel.eventLoop.scheduleTask(in: Self.limit) { [channel] in channel.close(promise: nil) }
        defer { timer.cancel() }
        return String(decoding: (try? await bytes.get()) ?? [], as: UTF8.self)
    }

    func close() {
        closeWriter()
        channel.close(promise: nil)
    }

    private func closeWriter() {
        if let descriptor = writer.withLock({ $0.take() }) { Glibc.close(descriptor) }
    }
}

/// Keeps the last bytes of a stream.
private final class LastBytes: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let limit: Int
    private let done: EventLoopPromise<[UInt8]>
    private var bytes: [UInt8] = []

    init(_ limit: Int, _ done: EventLoopPromise<[UInt8]>) {
        (self.limit, self.done) = (limit, done)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var buffer = unwrapInboundIn(data)
        buffer.moveReaderIndex(forwardBy: max(buffer.readableBytes - limit, 0))
        bytes += Array(buffer: buffer)
        if bytes.count > limit { bytes.removeFirst(bytes.count - limit) }
    }

    func channelInactive(context: ChannelHandlerContext) { done.succeed(bytes) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
