public import Logging
package import StellarAPI
import StellarCompose
public import StellarCore
import StellarPlatform
package import StellarRPC
import SwiftProtobuf

/// The cluster that a client connects to.
public enum ClusterEndpoint: Sendable, Hashable {
    /// The cluster that `sctl` uses by default.
    ///
    /// That is the first of these that exists: the context in `STELLAR_CONTEXT`, the address in `STELLAR_ADDR`, the local
    /// daemon's socket if this user can open it, and the current context.
    case standard
    /// A context from `sctl context list`, with its login. It uses any node that responds, and learns new ones.
    case context(String)
    /// The path of a login file from `sctl access grant`. It uses any node that responds, and saves nothing.
    case login(file: String)
    /// One daemon: `HOST[:PORT]`, `unix:///PATH` or `ssh://[USER@]HOST[:PORT]`.
    ///
    /// The default port for `HOST` is 9000. The saved context of the cluster that responds there provides the login. Root on
    /// a node of that cluster needs none.
    case address(String)

    private static func login(at path: String) throws -> LoginFile {
        let bytes: [UInt8]
        do { bytes = try FileBytes.read(path, limit: LoginFile.maximumBytes) } catch {
            throw StellarError(.invalidArgument, "cannot read the login file: \(error)")
        }
        if let login = LoginFile(String(decoding: TextFile(bytes).bytes, as: UTF8.self)) { return login }
        throw StellarError(
            .invalidArgument,
            "\(path) is not a login file; create one with: \(Remedy("access", "grant"))"
        )
    }

    fileprivate func resolve() throws -> StellarEndpoint {
        switch self {
        case .standard: try .standard()
        case .context(let name): try .context(name)
        case .login(let path): try .of(Self.login(at: path), path: path)
        case .address(let address): try .known(address)
        }
    }
}

/// A connection to a Stellar cluster. Any node answers for the whole cluster, and many tasks can share one client.
///
/// A failed call throws `StellarError`. Its code is `unavailable` if the node is unreachable, `unauthenticated` if the login
/// is no longer valid, `permissionDenied` if it lacks the role, and `notFound` for an unknown name. A cancelled task throws
/// `CancellationError`.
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

    /// How often a read is tried, if the client can move to another node.
    static let maximumAttempts = 3

    package let connection: ClusterConnection

    package init(_ connection: ClusterConnection) { self.connection = connection }

    /// Runs `body` with a client, and then closes the connection.
    ///
    /// The client connects at its first call. With a login or a context, it moves to another node if its own fails. It then
    /// repeats a query, resumes logs and keeps following a deploy's rolling update. Any other change that was under way throws,
    /// because it may have taken effect. Connecting times out after 5 seconds, and a query after 30. Deploys and logs have no timeout.
    ///
    /// - Parameters:
    ///   - endpoint: The cluster. An `ssh://` address runs `ssh`.
    ///   - domains: DNS names that may lead to a node, such as an app's host names. A saved login tries them last.
    ///   - logger: Receives connection events. By default, nothing is logged.
    ///   - body: Uses the client. Calls that are made after it has returned throw.
    /// - Returns: The result of `body`.
    /// - Throws: `StellarError` if the endpoint is invalid, or the error of `body`.
    public nonisolated(nonsending) static func withClient<Result>(
        to endpoint: ClusterEndpoint = .standard,
        domains: [String] = [],
        logger: Logger = Logger(label: "stellar.client", factory: { _ in SwiftLogNoOpLogHandler() }),
        _ body: nonisolated(nonsending) (ClusterClient) async throws -> Result
    ) async throws -> Result {
        let target = try endpoint.resolve().trying(domains: domains)
        return try await ClusterConnection.with(target, configuration: connectionSettings, logger: logger) {
            try await body(ClusterClient($0))
        }
    }

    /// Connects now instead of at the first call. With an `ssh://` address, `ssh` may ask for a password.
    public func connect() async throws { try await call { _ in } }

    /// Returns all apps, sorted by name. The list is partial if the connected node cannot reach most of the cluster.
    public func apps() async throws -> Listing<AppStatus> {
        Listing(json: try await query { try await $0.application.list(.init()).gathered })
    }

    /// Returns the status of one app.
    public func status(of app: String) async throws -> AppStatus {
        AppStatus(json: try await query { try await $0.application.get(app) })
    }

    /// Returns nil if the app does not exist.
    package func existingApp(_ name: String) async throws -> ApplicationApp? {
        do {
            return try await query { try await $0.application.get(name) }
        } catch let error as StellarError where error.code == .notFound {
            return nil
        }
    }

    /// Waits until an app is healthy. A replica without a check is watched for five more seconds, because it may keep crashing.
    ///
    /// - Returns: false if that has not happened within `timeout`.
    public func waitUntilHealthy(_ app: String, timeout: Duration) async throws -> Bool {
        let start = ContinuousClock.now
        var steady: (processes: [Date], since: ContinuousClock.Instant)?
        while true {
            let status = try await status(of: app)
            let unchecked = status.replicas.filter { $0.state == .running && $0.health == nil }.compactMap(\.startTime)
            if status.state != .healthy || steady?.processes != unchecked {
                if steady != nil || status.state != .healthy, .now - start >= timeout { return false }
                steady = status.state == .healthy ? (unchecked, .now) : nil
            }
            if let steady, unchecked.isEmpty || .now - steady.since >= UpdatePolicy.defaultMinHealthyTime {
                return true
            }
            try await Task.sleep(for: .milliseconds(250))
        }
    }

    /// Returns the lines with which `sctl why` explains the state of `APP`, `APP.SERVICE` or `APP.SERVICE.REPLICA`.
    public func explain(_ name: String, verbose: Bool = false) async throws -> [String] {
        try Self.checkSyntax(of: name)
        return try await query { try await $0.application.why(.with { ($0.name, $0.verbose) = (name, verbose) }) }.lines
    }

    /// Returns the current definition of an app, which you can change and deploy again.
    ///
    /// Pass its version as ``DeployOptions/expectedVersion``, so that you do not revert somebody else's deploy. For the `view`
    /// role, the definition omits environment variables, passwords and headers.
    public func definition(of app: String) async throws -> (app: App, version: Int) {
        let message = try await query { try await $0.application.get(app) }
        guard let decoded = message.definition.decodedSpec else {
            throw StellarError(.unimplemented, "cannot decode \(app); use a client that is as new as the cluster")
        }
        return (decoded, Int(message.version))
    }

    /// Returns the ports on which the connected node's proxy serves the apps' URLs.
    public func proxyPorts() async throws -> (http: Int, https: Int) {
        let status = try await query { try await $0.proxy.status() }
        return (Int(status.httpPort), Int(status.httpsPort))
    }

    /// Returns the versions of an app that the cluster keeps, newest first.
    ///
    /// The list is partial if a node that runs the app is unreachable, or if most of the cluster is.
    public func history(of app: String) async throws -> Listing<AppRevision> {
        Listing(json: try await listVersions(of: app))
    }

    /// Makes calls that change nothing, and so can be repeated on another node.
    package func query<Result>(_ body: (APIClient) async throws -> Result) async throws -> Result {
        for _ in 1..<Self.maximumAttempts {
            var isConnected = false
            do {
                return try await call(timeout: Self.queryTimeout) {
                    isConnected = true
                    return try await body($0)
                }
            } catch  where isConnected && connection.canMove && error.mayBeNodeFailure {}
        }
        return try await call(timeout: Self.queryTimeout, body)
    }

    /// Makes calls once. They throw `RPCError` inside `body`, and this method turns that into `StellarError`.
    package func call<Result>(
        timeout: Duration? = nil,
        _ body: (APIClient) async throws -> Result
    ) async throws -> Result {
        do {
            return try await connection.use(options: .init(timeout: timeout)) { try await body($0) }
        } catch let error as RPCError {
            try Task.checkCancellation()
            throw error.clientError
        }
    }
}
