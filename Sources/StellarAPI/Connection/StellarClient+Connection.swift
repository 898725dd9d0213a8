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
        func run(_ endpoint: StellarEndpoint, isLast: Bool) async throws -> Result? {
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
                let isReachable = isLast ? true : try await client.isReachable(at: endpoint)
                let result = isReachable ? try await body(client) : nil
                await rpc.close()
                return result
            } catch {
                await rpc.close()
                throw error
            }
        }
        func run(through host: SSHHost, isLast: Bool) async throws -> Result? {
            let tunnel: SSHTunnel
            do { tunnel = try await SSHTunnel.open(host) } catch is StellarEndpointError where !isLast { return nil }
            defer { tunnel.close() }
            do {
                return try await run(endpoint.through(tunnel), isLast: isLast)
            } catch let error as RPCError where error.code == .unavailable && error.message.contains(tunnel.socket) {
                throw StellarEndpointError(.unavailable, "no daemon responds at \(host)")
            }
        }
        let known = endpoint.ssh.map { [$0] + endpoint.otherHosts } ?? []
        // Hosts with an open tunnel go first, so that a host that is down delays only the first connection.
        let open = known.filter { SSHTunnel.existing(to: $0) != nil }
        let hosts = open + known.filter { !open.contains($0) }
        for (index, host) in hosts.enumerated() {
            if let result = try await run(through: host, isLast: index == hosts.count - 1) { return result }
        }
        var node = endpoint
        while true {
            if let result = try await run(node, isLast: node.next == nil) { return result }
            node = node.next ?? node
        }
    }

    private func isReachable(at endpoint: StellarEndpoint) async throws -> Bool {
        // A tunnel accepts the connection even if the daemon is down, so only a call can tell.
        if case .unix = endpoint.address { return (try? await version()) != nil }
        do {
            try await rpc.connect(options: options)
        } catch let error as RPCError where error.tls == nil {
            return false
        }
        return true
    }
}
