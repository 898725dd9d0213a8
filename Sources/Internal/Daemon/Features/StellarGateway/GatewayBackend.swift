package import StellarAPI

/// The parts of the daemon that the gateway needs besides the gRPC handlers.
package protocol GatewayBackend: Sendable {
    /// This node's name.
    var node: String { get }
    /// The host name under which the proxy serves the gateway; nil if there is none.
    var publishedHost: String? { get }
    /// A number that changes with every write to this node's copy of the store.
    var revision: Int { get }

    /// The owner of a bearer token; nil if the token is unknown, expired or revoked.
    func owner(ofToken token: String, inTunnel: Bool) -> AccessIdentity?
    /// Exchanges the code of a login link for a session token; nil if the code is unknown, expired or used.
    func startSession(code: String) async throws -> String?
    /// Deletes a session token. Does nothing for an API token.
    func endSession(token: String) async throws
}
