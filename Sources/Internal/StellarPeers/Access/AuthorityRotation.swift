package import StellarAPI
import StellarCore
import StellarRPC
import StellarState
import StellarStore
package import StellarSystem
import SwiftProtobuf

/// Replaces the cluster's CA, which invalidates all certificates from the old one. Each node also re-encrypts its
/// database with a new key, and gets a new gossip key.
///
/// ```
///            accepted     signs
/// before     old          old
/// 1. accept  old, new     old
/// 2. use     new, old     new, and each node has a new certificate
/// 3. finish  new          new
/// ```
///
/// A step starts only after all nodes have finished the previous one, so nodes never reject each other. After a
/// failure, the command can be run again and starts over with another new CA. From step 2 until the old connections are
/// closed, a node serves only the nodes that take part: the holder of the old key may have listed a node of their own.
///
/// A node that is offline cannot get the new CA later by itself: whoever has the old key could pose as that node.
package struct AuthorityRotation: Sendable {
    package typealias Step = PeerNodeChangeAuthorityRequest.Step

    /// The delay between steps. Nodes reload their certificate files when they connect, at most once per second.
    private static let pause = Duration.seconds(2)

    package var credentials: Credentials
    package var gossipKeys: GossipKeys
    /// Woken when this node stops accepting some certificates.
    package var narrowed: Alarm

    private var cluster: ClusterOperations { gossipKeys.cluster }

    /// - Parameter isForced: Whether to leave out the nodes that are offline.
    /// - Returns: See ``RecoverySteps``.
    package func run(isForced: Bool) async throws -> [String] {
        // Otherwise the holder of the old key could join and get the new one.
        try await credentials.records.closeWindow()
        // This includes stopped nodes, which could not rejoin with a certificate from the old CA.
        let all = await nodes()
        let offline = all.filter { !$0.isAvailable }
        guard offline.isEmpty || isForced else {
            throw StellarError(
                .failedPrecondition,
                "\(offline.map(\.standing).joined(separator: "; ")). A node that misses the new CA is cut off until an admin "
                    + "adds it again. Start or remove it first, or run: \(Remedy("cluster", "rotate", "--force"))"
            )
        }
        try await pauseBackups()
        try await credentials.records.addNotice(ofReplacing: credentials.identity.authority)
        let new = try CertificateAuthority.make(cluster: credentials.identity.own.cluster)
        let included = all.filter(\.isAvailable)
        func failure(_ reason: String, at step: Step) -> StellarError {
            let retry = Remedy(arguments: ["cluster", "rotate"] + (isForced ? ["--force"] : []))
            return StellarError(.unavailable, "\(reason); \(Self.state(afterFailing: step)). To try again: \(retry)")
        }
        func perform(_ step: Step, among nodeKeys: [String] = []) async throws -> [String] {
            let request = PeerNodeChangeAuthorityRequest.with {
                ($0.step, $0.certificate, $0.key) = (step, new.certificate, new.key)
                $0.nodeKeys = nodeKeys
            }
            let shares = await cluster.everywhere(
                included,
                here: { try await apply(request) },
                there: { try await $0.changeAuthority(request) }
            )
            if let reason = shares.firstFailure() { throw failure(reason, at: step) }
            try await cluster.clock.sleep(for: Self.pause)
            return shares.compactMap { try? $0.result?.get().nodeKey }
        }
        func endLogins() async throws -> [String] {
            await cluster.store.sync(with: included.filter { !$0.isSelf }.map(\.id))
            try await credentials.records.closeWindow()
            return try await credentials.endAllLogins()
        }
        // No node grants access from here on. An old login must end before any signs with the new CA, or it could renew itself.
        let nodeKeys = try await perform(.accept)
        var logins = try await endLogins()
        _ = try await perform(.use, among: nodeKeys)
        // Gossip carries writes of the store too, and an impostor could fetch its key until now.
        try await gossipKeys.change(among: included)
        if let late = await nodes().first(where: { node in node.isAvailable && !included.contains { $0.id == node.id } }
        ) {
            throw failure("\(late.id) appeared during the rotation", at: .use)
        }
        // An old login may have opened the window again, and an impostor node may have written a token.
        logins += try await endLogins()
        _ = try await perform(.finish)
        return RecoverySteps(
            store: cluster.store,
            nodes: (included.map(\.id), offline.map(\.id)),
            logins: logins,
            now: cluster.clock.unixSeconds
        ).lines
    }

    private static func state(afterFailing step: Step) -> String {
        guard step != .accept else { return "this attempt replaced no certificates, and the old CA is still valid" }
        let accepting = step == .use ? "the nodes still accept" : "some nodes may still accept"
        return "\(accepting) the old CA, but all logins have ended, so use SSH or run sctl on a node"
    }

    private func pauseBackups() async throws {
        var settings = cluster.store.backupSettings
        settings?.predatesRotation = true
        _ = try await cluster.store.write([
            Tables.backupSettings.put(settings, at: .only), Tables.generatedBackupPassword.put(nil, at: .only),
        ])
    }

    /// Returns the nodes that need the new CA. Removed nodes are skipped, although gossip lists them until they are
    /// forgotten.
    private func nodes() async -> [NodeView] {
        await cluster.nodesIncludingUnseen().filter { $0.isSelf || !credentials.records.isRemoved($0.id) }
    }

    /// Applies one step on this node.
    package func apply(_ request: PeerNodeChangeAuthorityRequest) async throws -> PeerNodeChangeAuthorityResponse {
        let (identity, new) = (
            credentials.identity, CertificateAuthority(certificate: request.certificate, key: request.key)
        )
        guard !new.fingerprint.isEmpty else {
            throw StellarError(.invalidArgument, "invalid certificate: expected PEM")
        }
        let old = try identity.authority
        switch request.step {
        case .accept:
            identity.rotationKeys = nil
            // This key never leaves the node, so it needs no coordination. The last step closes connections, and could
            // lose the result.
            try await cluster.store.database.rotateKey()
            try identity.change(
                to: CertificateAuthority(certificate: old.certificate + new.certificate, key: old.key),
                renews: false
            )
        case .use:
            let both = CertificateAuthority(certificate: new.certificate + old.certificate, key: new.key)
            identity.rotationKeys = Set(request.nodeKeys)
            // The write also empties the cache of accepted nodes.
            try await credentials.records.closeWindow()
            narrowed.wake()
            try identity.change(to: both, renews: true)
        case .finish:
            try identity.change(to: new, renews: false)
            narrowed.wake()
        case .unknown, .UNRECOGNIZED: throw StellarError(.invalidArgument, "unknown CA rotation step")
        }
        return .with { $0.nodeKey = identity.fingerprint }
    }
}

extension CertificateAuthority {
    /// Whether the bundle contains both the old and the new CA certificate.
    package var isInRotation: Bool { certificate.ranges(of: "BEGIN CERTIFICATE").count > 1 }

    /// Throws during a rotation, in which the holder of the old key must not get anything from the new one.
    func requireSettled() throws(StellarError) {
        guard isInRotation else { return }
        throw StellarError(
            .unavailable,
            "the cluster is rotating its CA; if the rotation failed, run it again: \(Remedy("cluster", "rotate"))"
        )
    }
}
