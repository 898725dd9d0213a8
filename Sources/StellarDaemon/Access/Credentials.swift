import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarState
import StellarSystem
import SwiftProtobuf

/// Makes and revokes the certificates of people and programs.
struct Credentials: Sendable {
    /// Long enough that nobody is locked out by surprise, and short enough that a lost file ends.
    private static let defaultLifetime = Duration.seconds(365 * 86_400)
    /// People read names in logs and lists.
    private static let maximumNameBytes = 64

    var identity: NodeIdentity
    var records: AccessRecords

    var bearerTokens: BearerTokens { BearerTokens(store: records.store, cluster: identity.own.cluster, clock: .system) }

    /// They are part of the certificate.
    private static let maximumPatterns = 16

    /// Checks a request, and returns the name of its certificate.
    func owner(of request: AccessGrantRequest) throws -> AccessIdentity {
        let name = request.name
        guard !name.isEmpty, name.utf8.count <= Self.maximumNameBytes,
            name.utf8.allSatisfy({ (0x21...0x7E).contains($0) && $0 != UInt8(ascii: "/") })
        else {
            throw AccessError(
                .invalidArgument,
                "name: \"\(name.prefix(80))\" has not 1-64 characters of ASCII without spaces and slashes"
            )
        }
        guard let role = AccessRole(rawValue: request.role), role != .node else {
            throw AccessError(.invalidArgument, "unknown role \"\(request.role)\"; use admin, deploy or view")
        }
        guard request.apps.count <= Self.maximumPatterns, request.apps.allSatisfy(AccessIdentity.isPattern) else {
            throw AccessError(
                .invalidArgument,
                "apps: give at most \(Self.maximumPatterns) names such as shop or shop-*"
            )
        }
        guard request.apps.isEmpty || role != .admin else {
            throw AccessError(.invalidArgument, "apps: an admin can give itself all apps; use the role deploy")
        }
        var owner = AccessIdentity(cluster: identity.own.cluster, role: role, name: name)
        owner.apps = request.apps
        return owner
    }

    /// - Parameter caller: who grants it.
    func grant(_ request: AccessGrantRequest, by caller: String) async throws -> AccessGrantResponse {
        let owner = try owner(of: request)
        let lifetime = request.hasLifetime ? request.lifetime.duration : Self.defaultLifetime
        guard lifetime > .zero else { throw AccessError(.invalidArgument, "lifetime: it must be longer than 0") }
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
        // Before anyone has it: what is not in the store cannot be revoked.
        try await records.add(response.credential)
        return response
    }

    /// Whether a certificate that passed the handshake counts no more. The handshake goes by the slowest clock of the cluster,
    /// which is for the sake of nodes alone.
    func refuses(_ owner: AccessIdentity, _ certificate: RPCPeerCertificate) -> Bool {
        owner.role != .node && certificate.expiry < identity.clock.now.median || records.refuses(owner, certificate)
    }

    /// Revokes all certificates and tokens of a person or program, and the tokens that it has made.
    func revoke(_ name: String) async throws {
        let found = all(of: name, areNodes: false)
        let makers = found.map { "\($0.role) \($0.name)" }
        let tokens = records.allTokens().filter {
            $0.hasLogin && $0.login.name == name || makers.contains($0.createdBy)
        }
        for token in tokens { try await records.setToken(token.id, nil) }
        let hadBearerTokens = try await bearerTokens.revoke { AccessIdentity(uri: $0.identity)?.name == name }
        guard !found.isEmpty || !tokens.isEmpty || hadBearerTokens else {
            throw AccessError(.notFound, "nobody named \(name) has access")
        }
        for credential in found { try await records.revoke(credential) }
    }

    /// Revokes the certificates of a node.
    ///
    /// - Parameter isKnown: whether gossip knows it. A hostile node reports no certificate.
    func removeNode(_ name: String, isKnown: Bool) async throws {
        guard name != identity.own.name else {
            throw AccessError(.failedPrecondition, "\(name) is this node; call another one to remove it")
        }
        let found = all(of: name, areNodes: true)
        guard isKnown || !found.isEmpty else { throw AccessError(.notFound, "there is no node \(name)") }
        // Otherwise the host could come back under another name.
        try await records.closeWindow()
        try await records.setRemoved(name, true)
        // Root on that node may have opened a dashboard session.
        try await bearerTokens.revoke { $0.kind != .api }
        for credential in found { try await records.revoke(credential) }
    }

    /// Lists the key of a node that is being admitted, and revokes the earlier keys of its name.
    func register(node new: AccessCredential) async throws {
        // While a cluster is being secured, it must have no credentials yet. Its nodes report their keys afterwards.
        guard !records.allCredentials().isEmpty else { return }
        let lost = all(of: new.name, areNodes: true).filter { $0.fingerprint != new.fingerprint }
        try await records.add(new)
        for credential in lost { try await records.revoke(credential) }
    }

    /// Notes this node's own key, so that it can be verified and revoked.
    func reportOwn() async throws {
        let own = AccessCredential(
            node: identity.own,
            publicKey: try identity.keyPair.publicKey,
            expiry: identity.expiry
        )
        let known = all(of: own.name, areNodes: true)
        guard !records.isRevoked(own.fingerprint) else { return }
        if !known.contains(own) { try await records.add(own) }
        // Those of a backup, and of an earlier release.
        for other in known where other.cluster != own.cluster { try await records.remove(other) }
    }

    private func all(of name: String, areNodes: Bool) -> [AccessCredential] {
        records.allCredentials().filter { $0.name == name && ($0.role == AccessRole.node.rawValue) == areNodes }
    }
}

extension AccessCredential {
    /// A node is known by its key, so that a renewal escapes no revocation.
    init(node: AccessIdentity, publicKey: [UInt8], expiry: Int64) {
        self = .with {
            ($0.name, $0.role, $0.cluster) = (node.name, node.role.rawValue, node.cluster)
            ($0.publicKey, $0.fingerprint) = (Data(publicKey), Digest.sha256(publicKey).hexadecimal)
            ($0.created.seconds, $0.expiry.seconds) = (expiry - CertificateTime.lifetime, expiry)
        }
    }
}
