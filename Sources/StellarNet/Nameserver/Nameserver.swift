import Glibc
package import Logging
package import NIOCore
import NIOPosix
package import StellarCore
import Synchronization

/// Where the nameserver listens, and the clients it serves.
package struct NameserverConfiguration: Sendable, Hashable {
    /// The bridge's gateway address; the interface must have it already.
    package var address: IPv4Address
    /// 0 lets the kernel choose, for tests.
    package var port: Int
    /// The networks that are served, all others are refused; empty means all. A nameserver that serves the whole Internet is
    /// used for attacks.
    package var clients: [IPv4Subnet]
    /// Another domain in which the cluster's names are found, such as `apps.example.com`; empty for none.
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

    /// The clients that every node has: its containers, the host itself (its queries to the gateway have the gateway's source
    /// address), and loopback.
    package static func clients(of subnet: IPv4Subnet) -> [IPv4Subnet] {
        [subnet] + [IPv4Subnet(containing: IPv4Address(127, 0, 0, 1), prefixLength: 8)].compactMap { $0 }
    }
}

/// The DNS server on the node's gateway address, over UDP and TCP: it takes the cluster's names from a ``LiveZone``, and forwards
/// all others to the upstream servers.
///
/// Datagrams have a thread of their own; all else runs on one event loop. No message of a client or an upstream server ends it.
package final class Nameserver: Sendable {
    /// How often it retries to bind a port that another program holds.
    static let retryInterval = Duration.seconds(2)

    private let configuration: NameserverConfiguration
    private let sources: NameserverSources
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let driver: NIOLoopBoundBox<NameserverDriver>
    private let state = Mutex(State())

    private struct Sockets {
        /// The socket for datagrams ends with it.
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

    /// Why it does not serve at the moment; nil when it does.
    package var problem: String? {
        state.withLock { $0.problem }
    }

    /// Serves until ``stop()``, or until the task is cancelled. Where the sockets cannot be bound, or end by themselves, it
    /// logs the reason once, has it in ``problem``, and retries every two seconds.
    package func run() async {
        while !Task.isCancelled, !state.withLock({ $0.isStopped }) {
            if state.withLock({ $0.sockets == nil }) { _ = try? await start() }
            await untilClosed()
            if !state.withLock({ $0.isStopped }) { try? await Task.sleep(for: Self.retryInterval) }
        }
        await stop()
    }

    /// Binds both sockets and begins to serve. Returns the port. ``run()`` does this where it was not done.
    ///
    /// - Throws: ``NetworkError``: `unavailable` when the port is taken or the address is on no interface,
    ///   `permissionDenied` without the right to bind it. Nothing stays bound.
    @discardableResult
    package func start() async throws -> Int {
        do {
            let port = try await bindBoth()
            let before = state.withLock { state in
                defer { state.problem = nil }
                return state.problem
            }
            let place: Logger.Metadata = ["stellar.address": "\(configuration.address):\(port)"]
            logger.log(level: before == nil ? .debug : .notice, "nameserver listens", metadata: place)
            return port
        } catch {
            let reason = (error as? NetworkError)?.message ?? "\(error)"
            let isNews = state.withLock { state in
                defer { state.problem = reason }
                return state.problem != reason
            }
            if isNews {
                logger.error("cannot serve names; retrying", metadata: ["reason": "\(reason)"])
            }
            throw error
        }
    }

    /// Resolves a name as a client does. The nameserver does not have to be started.
    ///
    /// - Parameters:
    ///   - type: such as `A` or `TYPE65`.
    ///   - app: the app whose container asks; nil is the host.
    /// - Throws: ``NetworkError``: `invalidArgument` for an invalid name or type.
    package func ask(_ name: String, type: String, app: String?) async throws -> NameserverAnswer {
        guard let owner = DNSName(name) else {
            throw NetworkError(.invalidArgument, "\"\(name)\" is not a domain name")
        }
        guard let type = DNSType(text: type) else {
            throw NetworkError(.invalidArgument, "\"\(type)\" is not a record type, such as A or SRV")
        }
        let answer = eventLoop.makePromise(of: NameserverAnswer?.self)
        eventLoop.execute { [driver] in driver.value.ask(owner, type, app: app) { answer.succeed($0) } }
        guard let found = try await answer.futureResult.get() else {
            throw NetworkError(.internalError, "cannot decode the response")
        }
        return found
    }

    private func bindBoth() async throws -> Int {
        let eventLoop = eventLoop
        let resolver = driver
        let connections = NIOLoopBoundBox.makeBoxSendingValue(
            ClientShares(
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
                    // Waits before the next accept when no descriptor is left.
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

    /// Waits until the sockets are closed, by ``stop()`` or by themselves.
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
                throw NetworkError(
                    .unavailable,
                    "nameserver: \(place) is taken by another program; find it with "
                        + "`ss -lnp\(transport == "udp" ? "u" : "t") 'sport = :\(port)'` and stop it, or bind it to other addresses"
                )
            case EADDRNOTAVAIL:
                throw NetworkError(
                    .unavailable,
                    "nameserver: \(configuration.address) is on no interface of this host: the bridge is missing or has another "
                        + "address; the daemon restores it within half a minute"
                )
            case EACCES, EPERM:
                throw NetworkError(
                    .permissionDenied,
                    "nameserver: cannot bind \(place): it needs root (or CAP_NET_BIND_SERVICE)"
                )
            default:
                throw NetworkError(
                    .internalError,
                    "nameserver: cannot bind \(place): \(SystemCallError.text(error.errnoCode))"
                )
            }
        }
    }
}
