import FoundationEssentials
package import StellarAPI
import StellarCore
import StellarPlatform
package import StellarRPC
import StellarState
import StellarSystem
import SwiftProtobuf

/// Issues and revokes client certificates.
package struct Credentials: Sendable {
    /// Long enough to avoid surprise lockouts, and short enough that a lost login file eventually expires.
    private static let defaultLifetime = Duration.seconds(365 * 86_400)
    /// Keeps names readable in logs and lists.
    private static let maximumNameBytes = 64

    package var identity: NodeIdentity
    package var records: AccessRecords

    package var bearerTokens: BearerTokens {
        BearerTokens(store: records.store, identity: identity, clock: .system)
    }

    /// The app patterns are limited because they are embedded in the certificate.
    private static let maximumPatterns = 16

    /// Validates a request, and returns the identity for its certificate.
    private func owner(of request: AccessGrantRequest) throws -> AccessIdentity {
        let name = request.name
        guard !name.isEmpty, name.utf8.count <= Self.maximumNameBytes,
            name.utf8.allSatisfy({ (0x21...0x7E).contains($0) && $0 != UInt8(ascii: "/") })
        else {
            throw StellarError(
                .invalidArgument,
                "invalid name \"\(name.prefix(80))\": use 1-64 ASCII characters, without spaces or slashes"
            )
        }
        guard let role = AccessRole(rawValue: request.role), role != .node else {
            throw StellarError(.invalidArgument, "unknown role \"\(request.role)\"; use admin, deploy or view")
        }
        guard request.apps.count <= Self.maximumPatterns, request.apps.allSatisfy(AccessIdentity.isPattern) else {
            throw StellarError(
                .invalidArgument,
                "invalid app list: use at most \(Self.maximumPatterns) names or patterns, such as shop or shop-*"
            )
        }
        guard request.apps.isEmpty || role != .admin else {
            throw StellarError(.invalidArgument, "an admin login cannot be limited to apps; use the role deploy")
        }
        var owner = AccessIdentity(cluster: identity.own.cluster, role: role, name: name)
        owner.apps = request.apps
        return owner
    }

    /// - Parameter caller: The name of the client that grants the access.
    package func grant(_ request: AccessGrantRequest, by caller: String) async throws -> AccessGrantResponse {
        let owner = try owner(of: request)
        let lifetime = request.hasLifetime ? request.lifetime.duration : Self.defaultLifetime
        guard lifetime > .zero else { throw StellarError(.invalidArgument, "the lifetime must be greater than 0") }
        let (now, authority, key) = (WallClock.now(), try identity.authority, try KeyPair())
        let expiry = now + lifetime.components.seconds
        var response = AccessGrantResponse()
        response.credential = .with {
            ($0.name, $0.role, $0.apps, $0.createdBy) = (owner.name, owner.role.rawValue, owner.apps, caller)
            ($0.created.seconds, $0.expiry.seconds) = (now, expiry)
        }
        response.cluster = identity.own.cluster
        response.authorityCertificate = authority.certificate
        if request.bearer {
            response.bearerToken = try await bearerTokens.grant(to: owner, expiry: expiry, by: caller)
            return response
        }
        response.certificate = try authority.issue(owner, publicKey: key.publicKey, expiry: expiry)
        response.key = key.pem
        response.credential.fingerprint = Certificate(pem: response.certificate)?.fingerprint.hexadecimal ?? ""
        // Record the certificate before handing it out, because only recorded certificates can be revoked.
        try await records.add(response.credential)
        return response
    }

    /// Whether to reject a certificate that passed the TLS handshake. The handshake uses the cluster's slowest clock, a
    /// leniency that is meant only for nodes.
    package func refuses(_ owner: AccessIdentity, _ certificate: RPCPeerCertificate) -> Bool {
        owner.role != .node && certificate.expiry < identity.clock.now.forLogins || records.refuses(owner, certificate)
    }

    /// Revokes all certificates and tokens of a login, and the tokens that it created.
    package func revoke(_ name: String) async throws {
        let found = all(of: name, areNodes: false)
        let makers = found.map { "\($0.role) \($0.name)" }
        let tokens = records.allTokens().filter { makers.contains($0.createdBy) }
        for token in tokens { try await records.setToken(token.id, nil) }
        let hadBearerTokens = try await bearerTokens.revoke { AccessIdentity(uri: $0.identity)?.name == name }
        guard !found.isEmpty || hadBearerTokens else {
            throw StellarError(.notFound, "no login named \(name); see: \(Remedy("access", "list"))")
        }
        for credential in found { try await records.revoke(credential) }
    }

    /// Revokes the certificates of a node.
    ///
    /// - Parameter isKnown: Whether gossip knows the node. A hostile node may not have recorded its certificate.
    package func removeNode(_ name: String, isKnown: Bool) async throws {
        guard name != identity.own.name else {
            throw StellarError(.failedPrecondition, "\(name) cannot remove itself; run the command on another node")
        }
        let found = all(of: name, areNodes: true)
        guard isKnown || !found.isEmpty else { throw StellarError(.notFound, "node \(name) not found") }
        // Otherwise the host could come back under another name.
        try await records.closeWindow()
        try await records.setRemoved(name, true)
        // Root on that node may have opened a dashboard session.
        try await bearerTokens.revoke { $0.kind != .api }
        for credential in found { try await records.revoke(credential) }
    }

    /// Lists the key of a node that is being admitted, and revokes the earlier keys of its name.
    package func register(node new: AccessCredential) async throws {
        // The first entry would lock out all unlisted nodes. Until there is one, nodes report their own keys.
        guard !records.allCredentials().isEmpty else { return }
        let lost = all(of: new.name, areNodes: true).filter { $0.fingerprint != new.fingerprint }
        try await records.add(new)
        for credential in lost { try await records.revoke(credential) }
    }

    /// Records this node's own key, so that it can be verified and revoked.
    package func reportOwn() async throws {
        var own = AccessCredential(
            node: identity.own,
            publicKey: try identity.keyPair.publicKey,
            expiry: identity.expiry
        )
        let known = all(of: own.name, areNodes: true)
        guard !records.isRevoked(own.fingerprint) else { return }
        // A renewal is not a new node.
        if let same = known.first(where: { $0.fingerprint == own.fingerprint }) { own.created = same.created }
        if !known.contains(own) { try await records.add(own) }
        // Remove stale entries from a restored backup.
        try await records.unlist(known.filter { $0.cluster != own.cluster && $0.fingerprint != own.fingerprint })
    }

    /// The credential of the key that this node uses once the CA is replaced.
    func nextOwn() throws -> AccessCredential {
        let key = try identity.nextKeyPair.publicKey
        var next = AccessCredential(node: identity.own, publicKey: key, expiry: identity.expiry)
        if let known = all(of: next.name, areNodes: true).first { next.created = known.created }
        return next
    }

    private func all(of name: String, areNodes: Bool) -> [AccessCredential] {
        records.allCredentials().filter { $0.name == name && ($0.role == AccessRole.node.rawValue) == areNodes }
    }
}

extension AccessCredential {
    /// Creates a node's credential. Nodes are identified by key, so that renewing a certificate cannot bypass a
    /// revocation.
    init(node: AccessIdentity, publicKey: [UInt8], expiry: Int64) {
        self = .with {
            ($0.name, $0.role, $0.cluster) = (node.name, node.role.rawValue, node.cluster)
            ($0.publicKey, $0.fingerprint) = (Data(publicKey), Digest.sha256(publicKey).hexadecimal)
            ($0.created.seconds, $0.expiry.seconds) = (expiry - CertificateTime.lifetime, expiry)
        }
    }
}
