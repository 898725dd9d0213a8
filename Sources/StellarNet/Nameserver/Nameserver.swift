import Glibc
package import Logging
package import NIOCore
import NIOPosix
package import StellarCore
import Synchronization
import SystemPackage

/// The nameserver's listen address and allowed clients.
package struct NameserverConfiguration: Sendable, Hashable {
    /// The bridge's gateway address; the interface must have it already.
    package var address: IPv4Address
    /// 0 lets the kernel choose, for tests.
    package var port: Int
    /// The networks allowed to query, or empty to allow all. An open resolver can be abused for amplification attacks.
    package var clients: [IPv4Subnet]
    /// An additional domain for the cluster's names, such as `apps.example.com`, or empty for none.
    package var domain: String
    /// Whether to share the port with an earlier nameserver of the same user, which then gets no more datagrams. This replaces
    /// a nameserver without losing queries.
    package var takesOver = false

    package init(address: IPv4Address, port: Int = 53, clients: [IPv4Subnet] = [], domain: String = "") {
        self.address = address
        self.port = port
        self.clients = clients
        self.domain = domain
    }

    /// Returns the default client networks: the node's subnet and loopback. The subnet also covers the host, whose
    /// queries come from the gateway address.
    package static func clients(of subnet: IPv4Subnet) -> [IPv4Subnet] {
        [subnet] + [IPv4Subnet(containing: IPv4Address(127, 0, 0, 1), prefixLength: 8)].compactMap { $0 }
    }
}

/// The DNS server on the node's gateway address, over UDP and TCP.
///
/// It answers cluster names from a ``LiveZone`` and forwards other names to the upstream servers. UDP has a dedicated
/// thread, and everything else runs on one event loop. A malformed message from a client or an upstream server never
/// stops the server.
package final class Nameserver: Sendable {
    /// The interval between attempts to bind the port.
    static let retryInterval = Duration.seconds(2)

    private let configuration: NameserverConfiguration
    private let sources: NameserverSources
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let driver: NIOLoopBoundBox<NameserverDriver>
    private let state = Mutex(State())

    private struct Sockets {
        /// The TCP listener. Closing it also closes the UDP socket.
        var streams: any Channel
        /// Completes when both are closed.
        var closed: EventLoopFuture<Void>
    }

    private struct State {
        var sockets: Sockets?
        var isStopped = false
        var problem: String?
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

    /// Serves until ``stop()`` is called or the task is cancelled. If the sockets cannot be bound or close
    /// unexpectedly, it logs the reason once, sets ``problem`` and retries every two seconds.
    package func run() async {
        while !Task.isCancelled, !state.withLock({ $0.isStopped }) {
            if state.withLock({ $0.sockets == nil }) { _ = try? await start() }
            await untilClosed()
            if !state.withLock({ $0.isStopped }) { try? await Task.sleep(for: Self.retryInterval) }
        }
        await stop()
    }

    /// Binds both sockets, starts serving and returns the port. ``run()`` calls this if necessary.
    ///
    /// - Throws: `StellarError` `unavailable` if the port is in use or no interface has the address, or
    ///   `permissionDenied` if binding is not permitted. No socket stays bound after an error.
    @discardableResult
    package func start() async throws -> Int {
        do {
            let port = try await bindBoth()
            let before = state.withLock { state in
                defer { state.problem = nil }
                return state.problem
            }
            let place: Logger.Metadata = ["stellar.address": "\(configuration.address):\(port)"]
            logger.log(level: before == nil ? .debug : .notice, "nameserver listening", metadata: place)
            return port
        } catch {
            let reason = (error as? StellarError)?.message ?? "\(error)"
            let isNews = state.withLock { state in
                defer { state.problem = reason }
                return state.problem != reason
            }
            if isNews {
                logger.error("cannot start the nameserver; retrying", metadata: ["reason": "\(reason)"])
            }
            throw error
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

    private func bindBoth() async throws -> Int {
        let eventLoop = eventLoop
        let resolver = driver
        let connections = NIOLoopBoundBox.makeBoxSendingValue(
            ClientQuota(
                limit: StreamClientHandler.maximumConnections,
                ofOne: StreamClientHandler.maximumConnectionsOfOne
            ),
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
            throw error
        }
        streamChannel.closeFuture.whenComplete { _ in datagrams.shutDown() }
        let wasStopped = state.withLock { state in
            state.sockets = Sockets(streams: streamChannel, closed: closed)
            return state.isStopped
        }
        if wasStopped { await stop() }
        return port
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

    /// Closes both sockets.
    package func stop() async {
        let sockets = state.withLock { state in
            state.isStopped = true
            return state.sockets
        }
        try? await sockets?.streams.close()
        try? await sockets?.closed.get()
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
                    "nameserver: \(configuration.address) is not assigned to any interface on this host: "
                        + "the bridge is missing or has a different address; the daemon restores it within 30 seconds"
                )
            case EACCES, EPERM:
                throw StellarError(
                    .permissionDenied,
                    "nameserver: cannot bind \(place): the daemon must run as root (or have CAP_NET_BIND_SERVICE)"
                )
            default:
                throw StellarError(
                    .internalError,
                    "nameserver: cannot bind \(place): \(Errno(rawValue: error.errnoCode).description)"
                )
            }
        }
    }
}
