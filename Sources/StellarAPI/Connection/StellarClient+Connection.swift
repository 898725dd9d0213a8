public import Logging
public import NIOCore
public import NIOPosix
public import StellarRPC

extension StellarClient {
    /// Connects to a cluster for as long as `body` runs.
    ///
    ///     let apps = try await StellarClient.connected(to: .standard()) { try await $0.application.list() }
    ///
    /// Of a cluster with several known nodes, it uses the first that it reaches. It starts `ssh` where the endpoint needs that.
    ///
    /// - Parameters:
    ///   - endpoint: the cluster.
    ///   - configuration: its `tls` is replaced by that of the endpoint.
    ///   - options: of every call.
    ///   - eventLoopGroup: runs the connection.
    ///   - logger: gets what the connection does.
    ///   - body: uses the client.
    /// - Throws: ``StellarEndpointError``, `RPCError`, and what `body` throws.
    public static func connected<Result>(
        to endpoint: StellarEndpoint,
        configuration: RPCClientConfiguration = .init(),
        options: RPCCallOptions = .init(),
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "stellar.client", factory: { _ in SwiftLogNoOpLogHandler() }),
        _ body: (StellarClient) async throws -> Result
    ) async throws -> Result {
        // nil: the node cannot be reached, and there are others.
        func run(_ endpoint: StellarEndpoint) async throws -> Result? {
            var configuration = configuration
            configuration.tls = endpoint.tls
            let rpc = RPCClient(
                address: endpoint.address,
                configuration: configuration,
                eventLoopGroup: eventLoopGroup,
                logger: logger
            )
            let client = StellarClient(rpc, options: options)
            do {
                // Not by a call of the body: it must not begin again at another node.
                let isReachable = endpoint.next == nil ? true : try await client.isReachable(at: endpoint)
                let result = isReachable ? try await body(client) : nil
                await rpc.close()
                return result
            } catch {
                await rpc.close()
                throw error
            }
        }
        var endpoint = endpoint
        var tunnel: SSHTunnel?
        defer { tunnel?.close() }
        if let host = endpoint.ssh {
            let opened = try await SSHTunnel.open(host)
            (tunnel, endpoint) = (opened, endpoint.through(opened))
        }
        while true {
            do {
                if let result = try await run(endpoint) { return result }
            } catch let error as RPCError {
                guard let tunnel, error.code == .unavailable, error.message.contains(tunnel.socket) else { throw error }
                throw StellarEndpointError(.unavailable, "no daemon responds at \(tunnel.host)")
            }
            endpoint = endpoint.next ?? endpoint
        }
    }

    private func isReachable(at endpoint: StellarEndpoint) async throws -> Bool {
        do {
            try await rpc.connect(options: options)
        } catch let error as RPCError where error.message.hasPrefix("cannot connect to \(endpoint)") {
            return false
        }
        return true
    }
}
