import StellarAPI
import StellarRPC
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Gives the cluster a new authority, so that no certificate of the old one counts any more. Each node also
/// encrypts its database with a new key.
///
/// ```
///            accepted     signs
/// before     old          old
/// 1. accept  old, new     old
/// 2. use     new, old     new, and each node has a new certificate
/// 3. finish  new          new
/// ```
///
/// Each step begins when all nodes have done the one before, so at no time does one node refuse another. After a failure the
/// command can be repeated: it begins with another new authority.
struct AuthorityRotation: Sendable {
    typealias Step = PeerNodeChangeAuthorityRequest.Step

    /// Between two steps: the nodes read their files again when they connect, at most each second.
    private static let pause = Duration.seconds(2)

    var credentials: Credentials
    var cluster: ClusterOperations
    /// Woken when only the new authority counts on this node.
    var finished: Alarm

    func run() async throws {
        // Otherwise the holder of the old key could join and get the new one.
        try await credentials.records.closeWindow()
        // This includes a node whose daemon was stopped. It could not come back with a certificate of the old authority.
        let unavailable = await nodes().filter { !$0.isAvailable }
        guard unavailable.isEmpty else {
            throw AccessError(
                .failedPrecondition,
                "\(unavailable.map(\.standing).joined(separator: "; ")); each node must get the new authority: start it, or remove it"
            )
        }
        let identity = credentials.identity
        let new = try CertificateAuthority.make(cluster: identity.own.cluster)
        // One that is granted from now on may be of the new authority: it stays in the list, where people can revoke it.
        let logins = credentials.records.allCredentials().filter { $0.role != AccessRole.node.rawValue }
        for step in [Step.accept, .use, .finish] {
            let request = PeerNodeChangeAuthorityRequest.with {
                ($0.step, $0.certificate, $0.key) = (step, new.certificate, new.key)
            }
            let shares = await cluster.everywhere(
                nodes(),
                here: { try await apply(request) },
                there: { try await $0.changeAuthority(request) }
            )
            if let failure = shares.firstFailure() {
                throw AccessError(.unavailable, "\(failure); both authorities count until you repeat this")
            }
            try await cluster.clock.sleep(for: Self.pause)
        }
        for token in credentials.records.allTokens() { try await credentials.records.setToken(token.id, nil) }
        for login in logins { try await credentials.records.remove(login) }
    }

    /// Those that need the new authority. Gossip knows a removed node until it is forgotten.
    private func nodes() async -> [NodeView] {
        await cluster.nodes().filter { $0.isSelf || !credentials.records.isRemoved($0.id) }
    }

    /// This node's share of a step.
    func apply(_ request: PeerNodeChangeAuthorityRequest) async throws {
        let (identity, new) = (
            credentials.identity, CertificateAuthority(certificate: request.certificate, key: request.key)
        )
        guard !new.fingerprint.isEmpty else {
            throw AccessError(.invalidArgument, "certificate: not a certificate in PEM")
        }
        let old = try identity.authority
        switch request.step {
        case .accept:
            // This key never leaves the node, so it needs no coordination. The last step closes connections, and could
            // lose the result.
            try await cluster.store.database.rotateKey()
            try identity.change(
                to: CertificateAuthority(certificate: old.certificate + new.certificate, key: old.key),
                renews: false
            )
        case .use:
            let both = CertificateAuthority(certificate: new.certificate + old.certificate, key: new.key)
            try identity.change(to: both, renews: true)
        case .finish:
            try identity.change(to: new, renews: false)
            finished.wake()
        case .unknown, .UNRECOGNIZED: throw AccessError(.invalidArgument, "step: it is unknown")
        }
    }
}

extension CertificateAuthority {
    /// Whether it has the certificates of both the old and the new authority.
    var isInRotation: Bool { certificate.ranges(of: "BEGIN CERTIFICATE").count > 1 }
}
