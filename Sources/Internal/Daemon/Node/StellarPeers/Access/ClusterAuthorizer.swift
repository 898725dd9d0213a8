package import Logging
package import StellarAPI
import StellarCore
package import StellarRPC
package import StellarState
import StellarSystem

/// The API's authorizer. A client with a cluster certificate may call the methods whose `MethodRule`
/// allows its role. Local users are trusted only on the Unix socket: over TCP, root looks the same as root in a
/// container on the host network.
///
/// This is the only place that decides who may use the API, on both the TCP port and the Unix socket.
package struct ClusterAuthorizer: RPCAuthorizer {
    /// The cluster's id.
    package var cluster: String
    package var isRevoked: @Sendable (AccessIdentity, RPCPeerCertificate) -> Bool
    /// If nil, the certificate is checked on every call.
    var acceptedNodes: AcceptedNodes?
    package var events: EventLog?
    package var logger: Logger

    package init(
        cluster: String,
        isRevoked: @escaping @Sendable (AccessIdentity, RPCPeerCertificate) -> Bool,
        acceptedNodes: AcceptedNodes? = nil,
        events: EventLog? = nil,
        logger: Logger
    ) {
        self.cluster = cluster
        self.isRevoked = isRevoked
        self.acceptedNodes = acceptedNodes
        self.events = events
        self.logger = logger
    }

    package func authorize(_ caller: Caller, calling method: RPCMethod) throws {
        guard case .role(let needed) = MethodAccess.needed(for: method) else { return }
        guard let role = role(of: caller) else {
            let advice =
                caller.identity?.role == .node
                ? "The node that you are calling from was removed or replaced. If it has only just joined, try again"
                : "Run \(Remedy("login")) with a new login file from: \(Remedy("access", "grant", "NAME", "--role", "ROLE"))"
            throw RPCError(.unauthenticated, "you are not logged in to this cluster. \(advice)")
        }
        guard role.includes(needed) else {
            let advice =
                needed == .node
                ? "Only nodes have that role."
                : "An admin can create such a login with: \(Remedy("access", "grant", "NAME", "--role", needed.rawValue))"
            let service = method.service.split(separator: ".").last ?? ""
            throw RPCError(
                .permissionDenied,
                "your role (\(role.rawValue)) does not allow this; it requires the \(needed.rawValue) role. "
                    + "\(advice) (API method: \(service)/\(method.name))"
            )
        }
    }

    package func recognizes(_ caller: Caller) -> Bool { role(of: caller) != nil }

    package func ended(_ call: RPCServerCall, after duration: Duration, _ error: RPCError?) {
        CallLog(logger: logger, events: events).ended(call, duration, error)
    }

    /// Returns the caller's role, or nil for an unauthenticated client.
    package func role(of caller: Caller) -> AccessRole? {
        if case .unix = caller { return caller.identity?.role ?? (caller.user == 0 ? .node : .admin) }
        if case .bearer = caller { return caller.identity?.role }
        return certifiedRole(of: caller)
    }

    private func certifiedRole(of caller: Caller) -> AccessRole? {
        func check() -> AccessRole? {
            guard let certificate = caller.certificate, let owner = caller.identity, owner.cluster == cluster else {
                return nil
            }
            return isRevoked(owner, certificate) ? nil : owner.role
        }
        guard let acceptedNodes, let fingerprint = caller.certificate?.fingerprint else { return check() }
        return acceptedNodes.role(of: fingerprint, check: check)
    }
}
