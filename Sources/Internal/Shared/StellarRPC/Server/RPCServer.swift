public import Logging
public import NIOCore
public import NIOPosix
import StellarLimits
import StellarPlatform
import Synchronization

/// A gRPC server that listens on one or more TCP addresses or Unix sockets.
///
/// It implements gRPC over HTTP/2 (RFC 9113; gRPC's PROTOCOL-HTTP2). See ``RPCServerLimits`` for its protections
/// against abusive clients.
public final class RPCServer: Sendable {
    private struct State {
        var listeners: [any Channel] = []
        var socketPaths: [String] = []
        var tls: TLSContextSource?
        var isShutDown = false
    }

    private let shared: ServerShared
    private let eventLoopGroup: any EventLoopGroup
    private let state = Mutex(State())
    private let finished = Eventually<Void>()

    /// The listen(2) backlog, sized for a burst of reconnecting clients.
    private static let backlog: CInt = 256

    public init(
        services: [RPCService],
        configuration: RPCServerConfiguration = .init(),
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "stellar.rpc.server", factory: { _ in SwiftLogNoOpLogHandler() })
    ) {
        shared = ServerShared(methods: MethodTable(services), configuration: configuration, logger: logger)
        self.eventLoopGroup = eventLoopGroup
    }

    /// Starts listening on an address, replacing a stale Unix socket file if there is one.
    ///
    /// - Parameter accepts: If `false`, connections wait in the kernel's backlog until ``accept()`` is called. Use this
    ///   to reserve the address while the services start.
    /// - Returns: The bound address. For port 0, it contains the port that the kernel chose.
    /// - Throws: ``RPCError`` with code `unavailable`, `alreadyExists` or `permissionDenied`.
    public func bind(_ address: RPCAddress, accepts: Bool = true) async throws -> RPCAddress {
        let tls = try contextSource(for: address)
        let bootstrap = ServerBootstrap(group: eventLoopGroup)
            .serverChannelOption(.backlog, value: Self.backlog)
            .serverChannelOption(.autoRead, value: accepts)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelInitializer { [shared] channel in
                channel.eventLoop.makeCompletedFuture { try Self.set(up: channel, at: address, shared, tls) }
            }
        do {
            switch address {
            case .tcp(let host, let port):
                let channel =
                    try await bootstrap
                    .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
                    .bind(host: host, port: port).get()
                try keep(channel, path: nil)
                return .tcp(host: host, port: channel.localAddress?.port ?? port)
            case .unix(let path):
                let socket = try UnixListenerSocket.bind(path, mode: shared.configuration.unixSocketMode)
                try keep(try await bootstrap.withBoundSocket(socket).get(), path: path)
                return address
            }
        } catch let error as RPCError {
            throw error
        } catch let error as IOError where error.errnoCode == EADDRINUSE {
            throw RPCError(.alreadyExists, "cannot listen on \(address): the port is in use")
        } catch let error as IOError where error.errnoCode == EACCES {
            throw RPCError(.permissionDenied, "cannot listen on \(address): permission denied")
        } catch let error as IOError where error.errnoCode == EADDRNOTAVAIL {
            throw RPCError(
                .failedPrecondition,
                "cannot listen on \(address): no interface of this host has that address"
            )
        } catch {
            throw RPCError(.unavailable, "cannot listen on \(address): \(error)")
        }
    }

    /// Accepts connections on all bound addresses.
    public func accept() async throws {
        for listener in state.withLock({ $0.listeners }) {
            try await listener.setOption(.autoRead, value: true).get()
        }
    }

    /// Waits until the server has shut down. Cancelling the task shuts the server down without a grace period.
    public func run() async throws {
        do {
            try await finished.get()
        } catch {
            await shutdown(grace: .zero)
        }
    }

    /// Immediately closes every connection whose caller matches `isRefused`, ending its calls.
    public func closeConnections(where isRefused: @escaping @Sendable (Caller) -> Bool) {
        for connection in shared.connections { connection.send(.closeIf(isRefused)) }
    }

    /// Stops listening, sends GOAWAY, waits up to `grace` for open calls and then cancels them.
    public func shutdown(grace: Duration) async {
        let (listeners, paths) = state.withLock { state in
            state.isShutDown = true
            defer {
                state.listeners = []
                state.socketPaths = []
            }
            return (state.listeners, state.socketPaths)
        }
        // Unlink first: once the listener closes, the path may belong to another server.
        for path in paths { unlink(path) }
        for listener in listeners { try? await listener.close().get() }
        let emptied = shared.drain()
        // A timer of an event loop: a sleep would end early when the calling task is cancelled.
        let abort = eventLoopGroup.next().scheduleTask(in: TimeAmount(grace)) { [shared] in shared.abort() }
        await Self.wait(emptied)
        abort.cancel()
        finished.set(.success(()))
    }

    /// Waits even if the task is cancelled. The grace period bounds the wait.
    private static func wait(_ emptied: Eventually<Void>) async {
        await Task.detached { try? await emptied.get() }.value
    }

    private func contextSource(for address: RPCAddress) throws -> TLSContextSource? {
        // The mode of a unix socket's file decides who can connect; it needs no TLS.
        guard let configuration = shared.configuration.tls, case .tcp = address else { return nil }
        if let known = state.withLock({ $0.tls }) { return known }
        do throws(RPCTLSError) {
            let made = try TLSContextSource(server: configuration, logger: shared.logger)
            state.withLock { $0.tls = made }
            return made
        } catch {
            throw RPCError(.failedPrecondition, "cannot listen on \(address) with TLS: \(error)", tls: error)
        }
    }

    private func keep(_ channel: any Channel, path: String?) throws {
        let isShutDown = state.withLock { state in
            guard !state.isShutDown else { return true }
            state.listeners.append(channel)
            if let path { state.socketPaths.append(path) }
            return false
        }
        guard isShutDown else { return }
        if let path { unlink(path) }
        channel.close(promise: nil)
        throw RPCError(.unavailable, "the server is shut down")
    }

    private static func set(
        up channel: any Channel,
        at address: RPCAddress,
        _ shared: ServerShared,
        _ tls: TLSContextSource?
    ) throws {
        let connection = ServerConnection(
            shared: shared,
            caller: caller(channel, at: address),
            eventLoop: channel.eventLoop
        )
        guard shared.add(connection.mailbox, from: channel.remoteAddress?.hostKey ?? "", calls: connection.openCalls)
        else {
            connection.mailbox.connect(nil)
            shared.logger.warning(
                "connection refused: too many connections",
                metadata: ["limit": "\(shared.configuration.limits.maxConnections)"]
            )
            throw RPCError(.resourceExhausted, "too many connections")
        }
        if case .tcp = address { channel.limitUnsentBytes() }
        let pipeline = channel.pipeline.syncOperations
        do {
            if let tls { try pipeline.addHandler(try tls.makeHandler()) }
            try pipeline.addHandler(HTTP2ChannelHandler(session: try connection.makeSession(), connection: connection))
        } catch {
            connection.closing(error)
            connection.ended()
            throw error
        }
    }

    /// The client of an accepted connection. The TLS handshake comes later.
    private static func caller(_ channel: any Channel, at address: RPCAddress) -> Caller {
        switch address {
        case .unix(let path):
            let pipeline = channel.pipeline.syncOperations
            let user = try? pipeline.withUnsafeTransportIfAvailable(of: NIOBSDSocket.Handle.self, peerUser(of:))
            return .unix(path: path, user: user.flatMap { $0 })
        case .tcp:
            return .tcp(Caller.Ends(client: text(of: channel.remoteAddress), server: text(of: channel.localAddress)))
        }
    }

    /// A client that has disconnected already has no address.
    private static func text(of address: SocketAddress?) -> String {
        guard let address, let host = address.ipAddress, let port = address.port else { return "unknown" }
        // A dual-stack socket reports IPv4 addresses as IPv6 ones (RFC 4291, section 2.5.5.2).
        let isMapped = host.hasPrefix("::ffff:") && host.utf8.contains(UInt8(ascii: "."))
        return RPCAddress.tcp(host: isMapped ? String(host.dropFirst(7)) : host, port: port).description
    }
}
