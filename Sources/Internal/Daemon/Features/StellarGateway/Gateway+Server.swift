import AsyncAlgorithms
import HTTPTypes
import HummingbirdCore
package import Logging
import NIOCore
import NIOPosix
import StellarAPI
import StellarCore
import StellarLimits
package import StellarRPC
import Synchronization

extension Gateway {
    private static let idleTimeout = TimeAmount.seconds(30)
    private static let maximumHeaderBytes = 16 << 10

    /// The page may load only its own files, and scripts cannot turn strings into markup (Trusted Types).
    private static let securityHeaders: HTTPFields = [
        .contentSecurityPolicy: "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
            + "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
            + "require-trusted-types-for 'script'; trusted-types 'none'",
        .xContentTypeOptions: "nosniff", .crossOriginResourcePolicy: "same-origin", .cacheControl: "no-store",
    ]

    /// Serves HTTP/1.1 on an address until the task is cancelled.
    ///
    /// - Parameters:
    ///   - isTunnel: Whether the requests come through the tunnel of `sctl dashboard`.
    ///   - tls: nil serves plain HTTP.
    /// - Throws: If the address cannot be bound.
    package func serve(
        at address: RPCAddress,
        isTunnel: Bool = false,
        tls: TLSContextSource? = nil,
        logger: Logger,
        onListening: @escaping @Sendable () async -> Void
    ) async throws {
        let connections = GatewayConnections()
        let http = HTTP1Channel(
            responder: { (request, writer: consuming ResponseWriter, channel) in
                let response = await respond(to: request, on: channel, usesTLS: tls != nil, isInTunnel: isTunnel) {
                    connections.markMember(channel)
                }
                try await write(response, to: writer, on: channel)
            },
            configuration: .init(
                idleTimeout: Self.idleTimeout,
                httpDecoderConfiguration: .init(
                    maxHeaderFieldSize: Self.maximumHeaderBytes,
                    maxHeaderListSize: Self.maximumHeaderBytes,
                    maxHeaderFieldCount: 100
                )
            )
        )
        let bindAddress: BindAddress =
            switch address {
            case .tcp(let host, let port): .hostname(host, port: port)
            case .unix(let path): .unixDomainSocket(path: path)
            }
        // Hummingbird logs its own cancellation as an error, which would happen at every shutdown.
        var logger = logger
        logger.logLevel = .critical
        try await Server(
            childChannelSetup: GatewayChannel(http: http, tls: tls, connections: connections),
            configuration: .init(address: bindAddress),
            onServerRunning: { _ in await onListening() },
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
            logger: logger
        ).run()
    }

    private func respond(
        to request: Request,
        on channel: any Channel,
        usesTLS: Bool,
        isInTunnel: Bool,
        onLogin: () -> Void
    ) async -> GatewayResponse {
        func text(_ address: SocketAddress?) -> String {
            RPCAddress.tcp(host: address?.ipAddress ?? (isInTunnel ? "tunnel" : "proxy"), port: address?.port ?? 0)
                .description
        }
        let deadline = Self.closeIfSlow(channel)
        let body = try? await request.body.collect(upTo: GatewayRequest.maximumBodyBytes)
        deadline.cancel()
        guard let body else { return .plain("Content Too Large", status: 413) }
        return await respond(
            to: GatewayRequest(
                method: request.method.rawValue,
                target: request.head.path ?? "",
                host: request.head.authority ?? "",
                origin: request.headers[.origin],
                authorization: request.headers[.authorization],
                body: Array(body.readableBytesView),
                usesTLS: usesTLS,
                isInTunnel: isInTunnel,
                ends: .init(client: text(channel.remoteAddress), server: text(channel.localAddress))
            ),
            onLogin: onLogin
        )
    }

    /// The idle timeout does not cover a client that sends a byte now and then, or does not read.
    private static func closeIfSlow(_ channel: any Channel) -> Scheduled<Void> {
        channel.eventLoop.scheduleTask(in: idleTimeout) { channel.close(promise: nil) }
    }

    private func write(
        _ response: GatewayResponse,
        to writer: consuming ResponseWriter,
        on channel: any Channel
    ) async throws {
        var head = HTTPResponse(status: .init(code: response.status), headerFields: Self.securityHeaders)
        if response.status == 401 { head.headerFields[.wwwAuthenticate] = "Bearer" }
        switch response.body {
        case .text(let text, let type):
            head.headerFields[.contentType] = type
            head.headerFields[.contentLength] = "\(text.utf8.count)"
            let deadline = Self.closeIfSlow(channel)
            defer { deadline.cancel() }
            try await writer.write(response: head, body: .init(byteBuffer: ByteBuffer(string: text)))
        case .events(let produce):
            let events = AsyncThrowingChannel<ByteBuffer, any Error>()
            async let _ = Self.run(produce, into: events)
            var iterator = events.makeAsyncIterator()
            var next: ByteBuffer?
            do { next = try await iterator.next() } catch {
                return try await write(.failure(error), to: writer, on: channel)
            }
            head.headerFields[.contentType] = "text/event-stream"
            var body = try await writer.writeHead(head)
            while let event = next {
                try await body.write(event)
                do { next = try await iterator.next() } catch {
                    try await body.write(Self.event("error", JSONNode(ErrorBody(error).json)))
                    next = nil
                }
            }
            try await body.finish(nil)
        }
    }

    private static func run(
        _ produce: @Sendable (@escaping GatewayResponse.Send) async throws -> Void,
        into events: AsyncThrowingChannel<ByteBuffer, any Error>
    ) async {
        do {
            try await produce { name, data in
                await events.send(event(name, data))
                try Task.checkCancellation()
            }
            events.finish()
        } catch {
            events.fail(error)
        }
    }

    private static func event(_ name: String, _ data: JSONNode) -> ByteBuffer {
        ByteBuffer(string: "event: \(name)\ndata: \(data.text(indented: false))\n\n")
    }
}

/// Hummingbird's HTTP/1.1 channel behind our own TLS handler, so that the daemon needs no second TLS library.
private struct GatewayChannel: ServerChildChannel {
    var http: HTTP1Channel
    var tls: TLSContextSource?
    var connections: GatewayConnections

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        channel.eventLoop.makeCompletedFuture {
            connections.add(channel)
            // Small reads limit how many pipelined requests are decoded and queued at once.
            try channel.syncOptions?.setOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 2048))
            try channel.syncOptions?.setOption(.maxMessagesPerRead, value: 1)
            if let tls { try channel.pipeline.syncOperations.addHandler(tls.makeHandler()) }
        }.flatMap { http.setup(channel: channel, logger: logger) }
    }

    func handle(value: HTTP1Channel.Value, logger: Logger) async {
        await withTaskCancellationHandler {
            await http.handle(value: value, logger: logger)
        } onCancel: {
            // An event stream never ends by itself, and must not delay the daemon's exit.
            value.channel.close(promise: nil)
        }
    }
}

/// The open connections of one listener.
private final class GatewayConnections: Sendable {
    private struct State {
        var table = ConnectionTable<ObjectIdentifier>(limit: 256)
        var channels: [ObjectIdentifier: any Channel] = [:]
    }

    private let state = Mutex(State())

    /// Tracks a connection until it closes. At the limit, this closes another one.
    func add(_ channel: any Channel) {
        let id = ObjectIdentifier(channel)
        let evicted = state.withLock { state -> (any Channel)? in
            state.channels[id] = channel
            switch state.table.add(id, from: channel.remoteAddress?.hostKey ?? "", isBusy: { false }) {
            case .free: return nil
            case .inPlace(let other): return state.channels[other]
            case .refused: return channel
            }
        }
        channel.closeFuture.whenComplete { [self] _ in
            state.withLock { state in
                state.table.remove(id)
                state.channels[id] = nil
            }
        }
        evicted?.close(promise: nil)
    }

    func markMember(_ channel: any Channel) { state.withLock { $0.table.markMember(ObjectIdentifier(channel)) } }
}
