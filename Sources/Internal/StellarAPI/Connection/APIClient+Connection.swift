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
    /// If the endpoint lists several nodes, the first reachable one is used. For an `ssh://` endpoint, this method
    /// starts `ssh` to open a tunnel. `body` runs at most once, and is not retried on another node.
    ///
    /// On a node, a plaintext endpoint with that node's address uses the daemon's Unix socket if this user may open it.
    ///
    /// - Parameters:
    ///   - endpoint: The cluster to connect to.
    ///   - configuration: The connection settings. Its `tls` property is replaced with the endpoint's TLS settings.
    ///   - options: The options that are applied to every call.
    ///   - eventLoopGroup: The event loop group that runs the connection.
    ///   - logger: The logger for connection events. By default, nothing is logged.
    ///   - body: A closure that uses the client. Do not use the client after the closure returns.
    /// - Returns: The value that `body` returns.
    /// - Throws: `StellarError` if the SSH tunnel fails, `RPCError` if a call fails, or any error that `body`
    ///   throws.
    public nonisolated(nonsending) static func connected<Result>(
        to endpoint: StellarEndpoint,
        configuration: RPCClientConfiguration = .init(),
        options: RPCCallOptions = .init(),
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "stellar.client", factory: { _ in SwiftLogNoOpLogHandler() }),
        _ body: nonisolated(nonsending) (APIClient) async throws -> Result
    ) async throws -> Result {
        // Returns nil if the node is unreachable and there are more nodes to try.
        nonisolated(nonsending) func run(_ endpoint: StellarEndpoint, isLast: Bool) async throws -> Result? {
            var configuration = configuration
            configuration.tls = endpoint.tls
            let socket = endpoint.tls == nil ? SocketLink.socket(for: endpoint.address) : nil
            let rpc = RPCClient(
                address: socket ?? endpoint.address,
                configuration: configuration,
                eventLoopGroup: eventLoopGroup,
                logger: logger
            )
            let client = APIClient(rpc, options: options)
            do {
                // Check reachability separately, because body must not run again on another node.
                let isReachable = isLast ? true : try await client.isReachable(at: endpoint)
                let result = isReachable ? try await body(client) : nil
                await rpc.close()
                return result
            } catch {
                await rpc.close()
                throw error
            }
        }
        nonisolated(nonsending) func run(through host: SSHHost, isLast: Bool) async throws -> Result? {
            let tunnel: SSHTunnel
            do { tunnel = try await SSHTunnel.open(host) } catch is StellarError where !isLast { return nil }
            defer { tunnel.close() }
            do {
                return try await run(endpoint.through(tunnel), isLast: isLast)
            } catch let error as RPCError where error.code == .unavailable && error.message.contains(tunnel.socket) {
                throw StellarError(.unavailable, "no daemon responds at \(host)")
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
        } catch let error as RPCError {
            // A node that fails the TLS handshake is up. The first call reports that error.
            return error.tls != nil
        }
        return true
    }
}
