import Logging
import StellarAPI
import StellarCore
import StellarRPC
import StellarState
import StellarSystem

/// The authorizer of a secured cluster: who has a certificate of it may call what ``MethodAccess`` allows its role, and root on
/// this host everything.
///
/// It is the one place that decides who may use the API, on the port and on the unix socket alike.
struct MembersOnly: RPCAuthorizer {
    /// The cluster's id.
    var cluster: String
    var isRevoked: @Sendable (AccessIdentity, RPCPeerCertificate) -> Bool
    /// nil checks the certificate of each call.
    var acceptedNodes: AcceptedNodes?
    /// Whether a container has the address that may do what root may. A gateway's address is a host's, and any user's there.
    var isTrustedContainer: (@Sendable (IPv4Address) -> Bool)?
    /// Its users have the role `admin`; nil for none.
    var admins: HostGroup?
    var events: EventLog?
    var logger: Logger

    func authorize(_ caller: Caller, calling method: RPCMethod) throws {
        guard case .role(let needed) = MethodAccess.needed(for: method) else { return }
        guard let role = role(of: caller) else {
            throw RPCError(
                .unauthenticated,
                "this cluster serves only clients that it knows: run sctl as root on one of its nodes, or log in with a file of "
                    + "sctl cluster access grant"
            )
        }
        guard role.includes(needed) else {
            throw RPCError(
                .permissionDenied,
                "this call (\(method.name)) needs the role \(needed.rawValue), but you have the role \(role.rawValue)"
            )
        }
    }

    func ended(_ call: RPCServerCall, after duration: Duration, _ error: RPCError?) {
        CallLog(logger: logger, events: events).ended(call, duration, error)
    }

    /// What a caller may do; nil for a stranger.
    func role(of caller: Caller) -> AccessRole? {
        if case .unix = caller { return caller.identity?.role ?? (caller.user == 0 ? .node : .admin) }
        if case .bearer = caller { return caller.identity?.role }
        if let role = certifiedRole(of: caller) { return role }
        guard let ends = caller.ends else { return nil }
        if let host = HostPort(ends.client).flatMap({ IPv4Address($0.host) }), isTrustedContainer?(host) == true {
            return .node
        }
        // Where the kernel cannot say whose the connection is, root still has the unix socket.
        guard let user = ends.user else { return nil }
        if user == 0 { return .node }
        return admins?.contains(user: user) ?? false ? .admin : nil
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

extension MembersOnly {
    /// Creates an authorizer for callers whose identity is already verified: the sockets of apps, and the HTTP gateway. Their
    /// roles apply in an open cluster too.
    init(rolesOnlyWith events: EventLog, logger: Logger) {
        self.init(cluster: "", isRevoked: { _, _ in false }, events: events, logger: logger)
    }
}
