import Glibc
internal import NIOCore
internal import NIOPosix
import SystemPackage

/// Sends one message to a peer and receives the response, if any. Confined to the event loop.
final class OutboundStream: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let message: [UInt8]
    private let hasResponse: Bool
    private let done: EventLoopPromise<StreamMessage?>
    private var assembler: StreamAssembler

    /// - Parameters:
    ///   - message: The framed message, including the preamble.
    ///   - hasResponse: Whether to wait for a response. If `false`, the stream completes once the message is sent.
    ///   - done: The result promise. The caller fails it on timeout.
    init(_ codec: StreamCodec, message: [UInt8], hasResponse: Bool, done: EventLoopPromise<StreamMessage?>) {
        self.message = message
        self.hasResponse = hasResponse
        self.done = done
        assembler = StreamAssembler(codec, hasPreamble: false)
    }

    func channelActive(context: ChannelHandlerContext) {
        let sent = context.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: message))).assumeIsolated()
        guard !hasResponse else { return }
        sent.whenComplete { [self] result in
            switch result {
            case .success: done.succeed(nil)
            case .failure(let error): done.fail(error)
            }
            context.close(promise: nil)
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard hasResponse else { return }
        do throws(WireError) {
            guard let message = try assembler.append(unwrapInboundIn(data).readableBytesView) else { return }
            done.succeed(message)
        } catch {
            done.fail(error)
        }
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        done.fail(StreamFailure.closed)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        done.fail(error)
        context.close(promise: nil)
    }
}

/// The reason an outbound stream failed.
enum StreamFailure: Error, Hashable {
    /// The peer closed the stream.
    case closed
    case timedOut
    /// The peer sent an error.
    case refused(String)
    /// The response type does not match the request.
    case unexpected
    case noAddress

    /// Returns a readable description of an error.
    static func text(_ error: any Error) -> String {
        switch error {
        case StreamFailure.closed:
            "the peer closed the stream without a response: it is not a memberlist node, "
                + "or its cluster name or key differs"
        case StreamFailure.timedOut: "timed out"
        case StreamFailure.refused(let reason): "the peer refused: \(Self.printable(reason))"
        case StreamFailure.unexpected: "the response does not match the request"
        case StreamFailure.noAddress: "the peer has no address in an IP family that this node uses"
        case let error as WireError: DropReason(error).explanation
        case let error as IOError: Errno(rawValue: error.errnoCode).description
        case let error as NIOConnectionError:
            error.connectionErrors.first.map { text($0.error) } ?? "no address could be reached"
        case ChannelError.connectTimeout: "timed out"
        default: "\(error)"
        }
    }

    /// Replaces control characters in text from a peer, so that it is safe to log or print.
    private static func printable(_ text: String) -> String {
        String(text.unicodeScalars.map { $0.value < 0x20 || (0x7F...0x9F).contains($0.value) ? "?" : Character($0) })
    }
}
