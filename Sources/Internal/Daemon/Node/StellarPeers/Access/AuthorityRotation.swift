package import StellarAPI
import StellarCore
import StellarGossip
import StellarPlatform
import StellarRPC
package import StellarState
import StellarStore
package import StellarSystem
import SwiftProtobuf

/// Replaces the cluster's CA, which invalidates all certificates from the old one. Each node also gets new keys for itself,
/// its database, gossip and the proxy's CA, and a new preshared key for WireGuard, so that no copy of its disk gives access.
///
/// Each node saves the new CA, restarts its daemon, and installs the CA before it opens a port. So no process ever trusts
/// both CAs, and no connection or call of a thief outlives the old one. Containers keep running.
///
/// A node that misses the new CA cannot get it later by itself: whoever has the old key could pose as that node.
package struct AuthorityRotation: Sendable {
    /// The timeout for a nearby node. The first step rewrites its database.
    private static let limit = Duration.seconds(20)

    private let credentials: Credentials
    private let cluster: ClusterOperations
    private let restart: Alarm

    /// - Parameter restart: Restarts this daemon when it is woken.
    package init(credentials: Credentials, cluster: ClusterOperations, restart: Alarm) {
        self.credentials = credentials
        self.cluster = cluster
        self.restart = restart
    }

    /// - Parameter isForced: Whether to leave out the nodes that are offline or not ready.
    package func run(isForced: Bool) async throws -> AccessChangeAuthorityResponse {
        let (records, store) = (credentials.records, cluster.store)
        // This includes stopped nodes. Gossip lists removed ones until they are forgotten.
        let all = await cluster.nodesIncludingUnseen().filter { $0.isSelf || !records.isRemoved($0.id) }
        let others = all.filter { !$0.isSelf }
        func requireAll(_ problems: [String]) throws {
            guard !problems.isEmpty, !isForced else { return }
            throw StellarError(
                .failedPrecondition,
                "\(problems.joined(separator: "; ")). A node that misses the new CA is cut off, also from the tunnels, until an admin adds it again. "
                    + "Start or remove it first, or run: \(Remedy("cluster", "rotate", "--force"))"
            )
        }
        try requireAll(others.filter { !$0.isAvailable }.map(\.standing))

        // The old CA's key can sign any name, but a node's own key never leaves it.
        let clients = await cluster.clients.restricted(to: records.isListed)
        defer { Task { await clients.close() } }
        let preparation = PeerNodeChangeAuthorityRequest.with { $0.step = .prepare }
        let own = try await apply(preparation)
        let ready = await send(preparation, to: others.filter(\.isAvailable), with: clients)
        try requireAll(ready.failures)
        // A node that restarts late would otherwise pause the backups that have been set up since.
        try await store.writeAndReplicate(Self.pausingBackups(in: store))

        let new = try CertificateAuthority.make(cluster: credentials.identity.own.cluster)
        let request = PeerNodeChangeAuthorityRequest.with {
            ($0.step, $0.certificate, $0.key) = (.install, new.certificate, new.key)
            $0.nodes = [own] + ready.keys
        }
        return try await uninterrupted {
            let (installed, _, failures) = await send(request, to: ready.nodes, with: clients)
            let current = [cluster.own.id] + installed.map(\.id)
            let steps = RecoverySteps(
                store: store,
                nodes: (current, others.map(\.id).filter { !current.contains($0) }),
                logins: (records.logins + credentials.bearerTokens.credentials).map(\.name),
                now: cluster.clock.unixSeconds
            ).lines
            // This node is last, so that its failure cuts off no other.
            try await apply(request)
            return .with {
                ($0.steps, $0.nodes, $0.certificate, $0.failures) = (steps, current, new.certificate, failures)
            }
        }
    }

    /// - Returns: The nodes that have confirmed the step, their next keys, and the errors of the others.
    private func send(
        _ request: PeerNodeChangeAuthorityRequest,
        to nodes: [NodeView],
        with clients: NodeClients
    ) async -> (nodes: [NodeView], keys: [AccessCredential], failures: [String]) {
        var outcome: (nodes: [NodeView], keys: [AccessCredential], failures: [String]) = ([], [], [])
        let results = await clients.call(nodes, limit: Self.limit) { try await $0.peerNode.changeAuthority(request) }
        for (node, result) in results {
            switch result {
            case .success(let key):
                outcome.nodes.append(node)
                outcome.keys.append(key)
            case .failure(let error): outcome.failures.append("\(node.id): \(error.message)")
            }
        }
        return outcome
    }

    /// Applies one step on this node.
    ///
    /// - Returns: The credential of this node's next key.
    @discardableResult
    package func apply(_ request: PeerNodeChangeAuthorityRequest) async throws -> AccessCredential {
        let own = try credentials.nextOwn()
        switch request.step {
        case .prepare: try await cluster.store.database.rotateKey()
        case .install:
            guard request.nodes.contains(where: { $0.fingerprint == own.fingerprint }) else {
                throw StellarError(.aborted, "\(own.name) has restarted during the rotation")
            }
            // After the restart, a node could not get these from nodes whose keys it does not know.
            try await credentials.records.add(request.nodes.filter { $0.role == AccessRole.node.rawValue })
            try credentials.identity.saveNext(CertificateAuthority(certificate: request.certificate, key: request.key))
            restart.wake()
        case .unknown, .UNRECOGNIZED: throw StellarError(.invalidArgument, "unknown CA rotation step")
        }
        return own
    }

    /// Installs the CA that an earlier run of the daemon has saved, if any. After a crash, it can be called again.
    ///
    /// Call it before the daemon opens a port: a thief could write to the store until the earlier run ended.
    package static func finish(identity: NodeIdentity, store: any StoreBackend, keyring: KeyringFile) async throws {
        try await identity.installNext { old, new in
            let records = AccessRecords(store: store)
            if old.fingerprint != new.fingerprint { try await records.addNotice(ofReplacing: old) }
            try await records.unlistEarlierKeys(of: identity)
            try await records.endAllLogins()
            try await records.closeWindow()
            // Every node derives the same values, so none has to wait for another.
            let generation = Tables.proxyGeneration.put(new.fingerprint.prefix(16).hexadecimal, at: .only)
            try await store.write(pausingBackups(in: store) + [generation])
            guard let key = GossipKey(Digest.sha256(Array("stellar gossip key\0\(new.key)".utf8))) else {
                throw StellarError(.internalError, "cannot derive the gossip key")
            }
            try keyring.save(Keyring(key))
        }
    }

    /// The holder of the old keys knows the backups' password, and the next backup would contain the new keys.
    private static func pausingBackups(in store: any StoreBackend) -> [StoreChange] {
        var changes: [StoreChange] = []
        if var settings = store.backupSettings, !settings.predatesRotation {
            settings.predatesRotation = true
            changes.append(Tables.backupSettings.put(settings, at: .only))
        }
        if store.contains(.only, in: Tables.generatedBackupPassword) {
            changes.append(Tables.generatedBackupPassword.delete(.only))
        }
        return changes
    }
}
