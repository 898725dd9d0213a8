public import Logging
public import NIOCore
public import NIOPosix
import StellarCore
public import StellarRPC

extension APIClient {
    /// Connects to a cluster, runs `body` with a client, and then closes the connection.
    ///
    ///     let apps = try await APIClient.connected(to: .standard()) { try await $0.application.list() }
    ///
    /// If the endpoint lists several nodes, the first to respond is used. For an `ssh://` endpoint, this method
    /// starts `ssh`. `body` runs at most once, and is not retried on another node.
    ///
    /// A saved context learns the cluster's current addresses while `body` runs.
    ///
    /// On a node, that node's own address leads to the daemon's Unix socket if this user may open it. For the address of another
    /// node, root uses the local node's certificate.
    ///
    /// - Parameters:
    ///   - endpoint: The cluster to connect to.
    ///   - configuration: The connection settings. Its `tls` property is replaced with the endpoint's TLS settings.
    ///   - options: The options that are applied to every call.
    ///   - eventLoopGroup: The event loop group that runs the connection.
    ///   - logger: The logger for connection events. By default, nothing is logged.
    ///   - body: A closure that uses the client. Do not use the client after the closure returns.
    /// - Returns: The value that `body` returns.
    /// - Throws: `StellarError` if no node responds, `RPCError` if a call fails, or any error that `body`
    ///   throws.
    public nonisolated(nonsending) static func connected<Result>(
        to endpoint: StellarEndpoint,
        configuration: RPCClientConfiguration = .init(),
        options: RPCCallOptions = .init(),
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "stellar.client", factory: { _ in SwiftLogNoOpLogHandler() }),
        _ body: nonisolated(nonsending) (APIClient) async throws -> Result
    ) async throws -> Result {
        try await ClusterConnection.with(
            endpoint,
            configuration: configuration,
            eventLoopGroup: eventLoopGroup,
            logger: logger
        ) {
            try await $0.use(options: options, body)
        }
    }
}
