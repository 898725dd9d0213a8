package import Logging
package import NIOCore
internal import Synchronization

/// Creates TLS handlers for new connections, and reloads the certificate files when they change.
///
/// The files are checked when a connection opens, at most once per second. If any has changed, all are reloaded.
/// Established connections keep their certificates.
package final class TLSContextSource: Sendable {
    private struct State: ~Copyable {
        var context: TLSContext
        var stamps: [TLSFileStamp]
        var checked: NIODeadline
    }

    private let role: TLSRole
    private let isRevoked: TLSEngine.Revocation?
    private let logger: Logger
    private let state: Mutex<State>

    /// - Throws: ``RPCTLSError/Code/configuration`` when a file is missing or wrong.
    package convenience init(
        client: RPCTLSConfiguration.Client,
        isRevoked: TLSEngine.Revocation? = nil,
        logger: Logger
    ) throws(RPCTLSError) {
        try self.init(.client(client), isRevoked: isRevoked, logger: logger)
    }

    /// - Throws: ``RPCTLSError/Code/configuration`` when a file is missing or wrong.
    package convenience init(server: RPCTLSConfiguration.Server, logger: Logger) throws(RPCTLSError) {
        try self.init(.server(server), logger: logger)
    }

    private init(_ role: TLSRole, isRevoked: TLSEngine.Revocation? = nil, logger: Logger) throws(RPCTLSError) {
        self.isRevoked = isRevoked
        self.role = role
        self.logger = logger
        // Stamps first: the next check then sees a file that changes while it is read.
        let stamps = role.paths.map(TLSFileStamp.init(path:))
        state = Mutex(State(context: try TLSContext(role), stamps: stamps, checked: .now()))
    }

    /// Creates the TLS handler for a connection. It must be the first handler in the pipeline.
    ///
    /// - Parameters:
    ///   - host: For a client, the host it connected to, which the server's certificate must match.
    ///   - uri: Overrides the configuration's `serverURI`.
    /// - Throws: ``RPCTLSError/Code/configuration`` if `host` is not a valid host name or IP address.
    package func makeHandler(host: String? = nil, uri: String? = nil) throws(RPCTLSError) -> TLSHandler {
        TLSHandler(engine: try makeEngine(host: host, uri: uri), handshakeTimeout: role.handshakeTimeout)
    }

    /// Creates a TLS engine for use without a channel pipeline.
    ///
    /// - Parameter now: decides whether the files are due for a check.
    package func makeEngine(
        host: String? = nil,
        uri: String? = nil,
        now: NIODeadline = .now()
    ) throws(RPCTLSError) -> TLSEngine {
        try state.withLock { state throws(RPCTLSError) in
            if now - state.checked >= TimeAmount(RPCTLSConfiguration.reloadInterval) {
                state.checked = now
                do throws(RPCTLSError) {
                    if try Self.refresh(&state, role) { logger.info("reloaded changed TLS files") }
                } catch {
                    logger.error(
                        "cannot use changed TLS files; the previous ones stay in use",
                        metadata: ["error": "\(error)"]
                    )
                }
            }
            var engine = try state.context.makeEngine(host: host, uri: uri)
            engine.isRevoked = isRevoked
            return engine
        }
    }

    /// Reads the files again if a stamp changed. Keeps the new stamps even if a file cannot be used, so that the log
    /// reports each change once and not every second.
    ///
    /// - Returns: whether a stamp changed.
    private static func refresh(_ state: inout State, _ role: TLSRole) throws(RPCTLSError) -> Bool {
        let stamps = role.paths.map(TLSFileStamp.init(path:))
        guard stamps != state.stamps else { return false }
        state.stamps = stamps
        state.context = try TLSContext(role)
        return true
    }
}
