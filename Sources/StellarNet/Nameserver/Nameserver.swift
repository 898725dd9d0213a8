import Glibc
public import Logging
public import NIOCore
public import NIOPosix
public import ServiceLifecycle
import StellarCore
import StellarSystem
import Synchronization
import SystemPackage

/// A DNS server for UDP and TCP over IPv4 (RFC 1035, RFC 7766).
///
/// It answers from a ``LiveZone``, and can forward other names to upstream servers. Call ``run()``, for example through a
/// `ServiceGroup`, or call ``start()`` and ``stop()``. A server that has stopped cannot start again.
///
/// UDP has a dedicated thread, and everything else runs on one event loop. A malformed message from a client or an upstream
/// server never stops the server.
public final class Nameserver: ServiceLifecycle.Service {
    /// The interval between attempts to bind the port.
    static let retryInterval = Duration.seconds(2)

    private let configuration: NameserverConfiguration
    private let sources: NameserverSources
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let driver: NIOLoopBoundBox<NameserverDriver>
    private let state = Mutex(State())
    /// Held while the server starts or stops.
    private let transition = AsyncLock()

    private struct Sockets {
        var port: Int
        /// The TCP listener. Closing it also closes the UDP socket.
        var streams: any Channel
        /// Completes when both are closed.
        var closed: EventLoopFuture<Void>
    }

    private struct State {
        var sockets: Sockets?
        var connections: [ObjectIdentifier: any Channel] = [:]
        var hasRun = false
        var isStopped = false
        var problem: String?
    }

    /// Creates a server that is not listening yet. Several servers can share a zone.
    public convenience init(
        _ configuration: NameserverConfiguration,
        zone: LiveZone,
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "stellar.nameserver")
    ) {
        let sources = NameserverSources(configuration, zone: zone)
        self.init(configuration, sources, eventLoopGroup: eventLoopGroup, logger: logger)
    }

    package init(
        _ configuration: NameserverConfiguration,
        _ sources: NameserverSources,
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger
    ) {
        self.configuration = configuration
        self.sources = sources
        let eventLoop = eventLoopGroup.next()
        self.eventLoop = eventLoop
        driver = NIOLoopBoundBox.makeBoxSendingValue(
            NameserverDriver(configuration: configuration, sources: sources, eventLoop: eventLoop),
            eventLoop: eventLoop
        )
        self.logger = logger
    }

    /// The reason the nameserver is not serving, or nil if it is.
    package var problem: String? {
        state.withLock { $0.problem }
    }

    /// Starts the server if necessary, and serves until graceful shutdown, ``stop()`` or cancellation.
    ///
    /// - Throws: The errors of ``start()``; `StellarError` `failedPrecondition` if it is already running; or `CancellationError`,
    ///   after the sockets are closed.
    public func run() async throws {
        try await start()
        guard !state.withLock({ exchange(&$0.hasRun, with: true) }) else {
            throw StellarError(.failedPrecondition, "nameserver: run() was already called")
        }
        await withGracefulShutdownHandler {
            await untilClosed()
        } onGracefulShutdown: {
            self.state.withLock { $0.sockets }?.streams.close(promise: nil)
        }
        await stop()
        try Task.checkCancellation()
    }

    /// Serves until ``stop()`` is called or the task is cancelled. If the sockets cannot be bound or close
    /// unexpectedly, it sets ``problem`` and retries every two seconds.
    package func runRetrying() async {
        while !Task.isCancelled, !state.withLock({ $0.isStopped }) {
            _ = try? await start()
            await untilClosed()
            if !state.withLock({ $0.isStopped }) { try? await Task.sleep(for: Self.retryInterval) }
        }
        await stop()
    }

    /// Starts serving in the background, unless the server is already serving, and returns the port.
    ///
    /// It serves until you call ``stop()``, even if you release it.
    ///
    /// - Throws: `StellarError`: `invalidArgument` for an invalid setting; `unavailable` if the port is in use or no interface has
    ///   the address; `permissionDenied` if the port needs root; `failedPrecondition` after the server has stopped. No socket stays
    ///   bound after an error.
    @discardableResult
    public func start() async throws -> Int {
        try await transition.withLock {
            guard !state.withLock({ $0.isStopped }) else {
                throw StellarError(
                    .failedPrecondition,
                    "nameserver: cannot start after it has stopped; create a new one"
                )
            }
            if let port = state.withLock({ $0.sockets?.port }) { return port }
            try Task.checkCancellation()
            do {
                try configuration.validate()
                let port = try await bindBoth()
                state.withLock { $0.problem = nil }
                logger.debug("nameserver listening", metadata: ["stellar.address": "\(configuration.address):\(port)"])
                return port
            } catch {
                state.withLock { $0.problem = "\(error)" }
                throw error
            }
        }
    }

    /// Resolves a name as a client does. The nameserver does not have to be started.
    ///
    /// - Parameters:
    ///   - type: The record type, such as `A` or `TYPE65`.
    ///   - app: The app to query as, or nil to query as the host.
    /// - Throws: `StellarError`: `invalidArgument` for an invalid name or type.
    package func ask(_ name: String, type: String, app: String?) async throws -> NameserverAnswer {
        guard let owner = DNSName(name) else {
            throw StellarError(.invalidArgument, "invalid DNS name \"\(name)\"")
        }
        guard let type = DNSType(text: type) else {
            throw StellarError(.invalidArgument, "invalid record type \"\(type)\": use a type such as A or SRV")
        }
        let answer = eventLoop.makePromise(of: NameserverAnswer?.self)
        eventLoop.execute { [driver] in driver.value.ask(owner, type, app: app) { answer.succeed($0) } }
        guard let found = try await answer.futureResult.get() else {
            throw StellarError(.internalError, "cannot decode the response")
        }
        return found
    }

    private func bindBoth(attempts: Int = 10) async throws -> Int {
        let eventLoop = eventLoop
        let resolver = driver
        let connections = NIOLoopBoundBox.makeBoxSendingValue(
            ClientQuota(limit: StreamClientHandler.maximumConnections),
            eventLoop: eventLoop
        )
        let streams = ServerBootstrap(group: eventLoop)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelOption(.socketOption(.init(rawValue: SO_REUSEPORT)), value: configuration.takesOver ? 1 : 0)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    // Back off from accepting when file descriptors run out.
                    try channel.pipeline.syncOperations.addHandler(AcceptBackoffHandler())
                }
            }
            .childChannelOption(.writeBufferWaterMark, value: StreamClientHandler.unsentBytes)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    self.track(channel)
                    let handler = StreamClientHandler(resolver.value, connections: connections)
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
        let host = configuration.address.description
        let datagrams = try await bind("udp", configuration.port) {
            try DatagramSocket(configuration.address, port: configuration.port, takesOver: configuration.takesOver)
        }
        let closed = DatagramServer.start(datagrams, QueryRules(configuration, sources), resolver)
        let port = datagrams.port
        let streamChannel: any Channel
        do {
            streamChannel = try await bind("tcp", port) { try await streams.bind(host: host, port: port).get() }
        } catch {
            datagrams.shutDown()
            try? await closed.get()
            // The UDP port that the kernel chose may be in use for TCP.
            if configuration.port == 0, attempts > 1 { return try await bindBoth(attempts: attempts - 1) }
            throw error
        }
        streamChannel.closeFuture.whenComplete { _ in datagrams.shutDown() }
        state.withLock { $0.sockets = Sockets(port: port, streams: streamChannel, closed: closed) }
        return port
    }

    /// Remembers an open connection, so that ``stop()`` can close it.
    private func track(_ connection: any Channel) {
        let id = ObjectIdentifier(connection)
        state.withLock { $0.connections[id] = connection }
        connection.closeFuture.whenComplete { _ in self.state.withLock { $0.connections[id] = nil } }
    }

    /// Waits until the sockets close, whether through ``stop()`` or unexpectedly.
    private func untilClosed() async {
        guard let sockets = state.withLock({ $0.sockets }) else { return }
        await withTaskCancellationHandler {
            try? await sockets.closed.get()
        } onCancel: {
            sockets.streams.close(promise: nil)
        }
        state.withLock { $0.sockets = nil }
    }

    /// Closes the listening sockets and the clients' connections. Calling it again does nothing.
    public func stop() async {
        await transition.withLock {
            let sockets = state.withLock { state in
                state.isStopped = true
                return state.sockets.take()
            }
            try? await sockets?.streams.close()
            try? await sockets?.closed.get()
            for connection in state.withLock({ $0.connections.values }) { try? await connection.close() }
        }
    }

    private func bind<Socket>(
        _ transport: String,
        _ port: Int,
        _ body: () async throws -> Socket
    ) async throws -> Socket {
        do {
            return try await body()
        } catch let error as IOError {
            let place = "\(configuration.address):\(port)/\(transport)"
            switch error.errnoCode {
            case EADDRINUSE:
                throw StellarError(
                    .unavailable,
                    "nameserver: \(place) is in use by another process; find it with "
                        + "`ss -lnp\(transport == "udp" ? "u" : "t") 'sport = :\(port)'` and stop it, or bind it to other addresses"
                )
            case EADDRNOTAVAIL:
                throw StellarError(
                    .unavailable,
                    "nameserver: \(configuration.address) is not assigned to any interface on this host"
                        + (sources.log == nil
                            ? "" : "; the daemon restores the bridge and its address within 30 seconds")
                )
            case EACCES, EPERM:
                throw StellarError(
                    .permissionDenied,
                    "nameserver: cannot bind \(place): run as root (or with CAP_NET_BIND_SERVICE)"
                )
            default:
                throw StellarError(
                    .internalError,
                    "nameserver: cannot bind \(place): \(Errno(rawValue: error.errnoCode))"
                )
            }
        }
    }
}
