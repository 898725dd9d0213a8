public import Logging
package import StellarAPI
import StellarCompose
public import StellarCore
package import StellarRPC
import SwiftProtobuf

/// The cluster that a client connects to.
public enum ClusterEndpoint: Sendable, Hashable {
    /// The cluster that `sctl` uses by default.
    ///
    /// That is the first of these that exists: the context in `STELLAR_CONTEXT`, the address in `STELLAR_ADDR`, the local
    /// daemon's socket if this user can open it, the current context, and `127.0.0.1:9000`.
    case standard
    /// A context from `sctl context list`, with its login. It uses any node that responds, and learns new ones.
    case context(String)
    /// One daemon: `HOST[:PORT]`, `unix:///PATH` or `ssh://[USER@]HOST[:PORT]`.
    ///
    /// The default port for `HOST` is 9000. The saved context of the cluster that responds there provides the login.
    case address(String)
    /// A daemon with a certificate from your own CA. The last three values are the paths of PEM files.
    case mutualTLS(address: String, certificate: String, key: String, authorities: String)

    fileprivate func resolve() throws -> StellarEndpoint {
        switch self {
        case .standard: try .standard()
        case .context(let name): try .context(name)
        case .address(let address): try .known(address)
        case .mutualTLS(let address, let certificate, let key, let authorities):
            try StellarEndpoint(address, tls: ClientTLS(certificate: certificate, key: key, authorities: authorities))
        }
    }
}

/// A connection to a Stellar cluster. Any node answers for the whole cluster, and many tasks can share one client.
///
/// A failed call throws `StellarError`. Its code is `unavailable` if the node is unreachable, `permissionDenied` if the login
/// lacks the role, and `notFound` for an unknown name. A cancelled task throws `CancellationError`.
public struct ClusterClient: Sendable {
    /// The timeout of a query: long enough for a busy daemon, but a hung daemon cannot block a script forever.
    package static let queryTimeout = Duration.seconds(30)

    /// The connection settings. The keepalive detects a dead daemon or a broken connection during a long call.
    package static var connectionSettings: RPCClientConfiguration {
        var configuration = RPCClientConfiguration()
        configuration.connectTimeout = .seconds(5)
        configuration.keepalive = RPCKeepalive(interval: .seconds(30), timeout: .seconds(20))
        return configuration
    }

    let api: APIClient

    package init(_ api: APIClient) { self.api = api }

    /// Runs `body` with a client, and then closes the connection.
    ///
    /// The client picks one node, and reconnects to the same node when needed. Connecting times out after 5
    /// seconds, and a query after 30. Deploys and logs have no timeout.
    ///
    /// - Parameters:
    ///   - endpoint: The cluster. An `ssh://` address runs `ssh` to open a tunnel.
    ///   - domains: DNS names that may lead to a node, such as an app's host names. A saved login tries them last.
    ///   - logger: Receives connection events. By default, nothing is logged.
    ///   - body: Uses the client. Calls that are made after it has returned throw.
    /// - Returns: The result of `body`.
    /// - Throws: `StellarError` if the endpoint is invalid or no node responds, or the error of `body`.
    public nonisolated(nonsending) static func withClient<Result>(
        to endpoint: ClusterEndpoint = .standard,
        domains: [String] = [],
        logger: Logger = Logger(label: "stellar.client", factory: { _ in SwiftLogNoOpLogHandler() }),
        _ body: nonisolated(nonsending) (ClusterClient) async throws -> Result
    ) async throws -> Result {
        let target = try endpoint.resolve().trying(domains: domains)
        do {
            return try await APIClient.connected(to: target, configuration: connectionSettings, logger: logger) {
                try await body(ClusterClient($0))
            }
        } catch let error as RPCError {
            throw StellarError(.init(rawValue: error.code.rawValue) ?? .unknown, error.message)
        }
    }

    /// Returns all apps, sorted by name.
    public func apps() async throws -> [AppStatus] {
        try await query { try await $0.application.list() }.map(AppStatus.init).sorted { $0.name < $1.name }
    }

    /// Returns the status of one app.
    public func status(of app: String) async throws -> AppStatus {
        AppStatus(try await query { try await $0.application.get(app) })
    }

    /// Returns the current definition of an app, which you can change and deploy again.
    ///
    /// For the `view` role, it omits environment variables, passwords and headers.
    public func definition(of app: String) async throws -> App {
        guard let app = try await query({ try await $0.application.get(app) }).definition.decodedSpec else {
            throw StellarError(.unimplemented, "cannot decode \(app); use a client that is as new as the cluster")
        }
        return app
    }

    /// Returns the versions of an app that the cluster keeps, newest first.
    public func history(of app: String) async throws -> [AppRevision] {
        try await query { try await $0.application.history(app) }.map(AppRevision.init).sorted { $0.number > $1.number }
    }

    /// Returns all nodes, including those that are down.
    public func nodes() async throws -> [NodeSummary] {
        try await query { try await $0.cluster.nodes() }.map {
            NodeSummary(node: Node($0), status: $0.nodeStatus ?? .unknown)
        }
    }

    /// Returns an entry for each volume on each node that has, or should have, its data.
    ///
    /// - Parameter app: The app's name, or nil for all apps.
    public func volumes(of app: String? = nil) async throws -> [VolumeSummary] {
        try await query { try await $0.volumeSummaries(of: app) }
    }

    private func query<Result>(_ call: (APIClient) async throws -> Result) async throws -> Result {
        try await Self.convertingErrors {
            try await call(APIClient(api.rpc, options: .init(timeout: Self.queryTimeout)))
        }
    }

    static func convertingErrors<Result>(
        _ body: () async throws -> Result
    ) async throws -> Result {
        do {
            return try await body()
        } catch let error as RPCError {
            try Task.checkCancellation()
            throw StellarError(.init(rawValue: error.code.rawValue) ?? .unknown, error.message)
        }
    }
}

extension APIClient {
    package func volumeSummaries(of app: String?) async throws -> [VolumeSummary] {
        try await volumes.list(.with { $0.names = app.map { [$0] } ?? [] }).volumes.compactMap(VolumeSummary.init)
    }
}
