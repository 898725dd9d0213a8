import FoundationEssentials
package import StellarAPI
import StellarPlanning
import StellarPlatform
package import StellarRPC
package import StellarState
import StellarStore
import SwiftProtobuf

/// Reads and writes the store's access control records: admission windows, tokens, credentials and revocations.
package struct AccessRecords: Sendable {
    /// The allowed clock skew in seconds. A window counts as open this long before its start time.
    private static let clockTolerance: Int64 = 300

    package var store: any StoreBackend

    package init(store: any StoreBackend) {
        self.store = store
    }

    /// A period in which hosts join without approval.
    package enum Window: String, CaseIterable {
        /// Opened by `sctl cluster admission open`, for all directly connected networks.
        case manual
        /// Opened when the cluster is created, for private addresses only. It closes once there is anything to steal.
        case initial
    }

    /// When the last of the windows closes, in seconds since 1970; nil if all are closed.
    package func windowEnd(of windows: [Window] = Window.allCases, now: Int64) -> Int64? {
        // An operator's decision overrides the initial window, even if a new daemon writes that window later.
        let isDecided = store.contains(Window.manual.rawValue, in: Tables.admissionWindow)
        return windows.filter { $0 == .manual || !isDecided }.compactMap { kind -> Int64? in
            guard let window = store.get(kind.rawValue, from: Tables.admissionWindow) else { return nil }
            // A clock that jumps back must not reopen an old window.
            let isOpen = now >= window.start.seconds - Self.clockTolerance && now < window.end.seconds
            return isOpen && (kind == .manual || !hasPrivateData) ? window.end.seconds : nil
        }.max()
    }

    /// Whether the cluster has an app, a secret or anything else that a user would not hand to a neighboring host.
    private var hasPrivateData: Bool {
        let records: [[StoreEntry]] = [
            store.entries(in: Tables.apps), store.entries(in: Tables.secretValues),
            store.entries(in: Tables.pushedImages), store.entries(in: Tables.volumeClaims),
            store.entries(in: Tables.registryLogins), store.entries(in: Tables.backupSettings),
            store.entries(in: Tables.alertReceivers), store.entries(in: Tables.proxyFiles),
        ]
        return records.contains { !$0.isEmpty }
    }

    /// Deletes the initial window once the cluster has private data, so that removing an app does not reopen it.
    package func endInitialWindowIfDue() async throws {
        let key: String = Window.initial.rawValue
        guard store.contains(key, in: Tables.admissionWindow), hasPrivateData else { return }
        try await store.write([Tables.admissionWindow.delete(key)])
    }

    /// The changes that can open or close a window.
    package func windowChanges() -> [TableFeed] {
        [
            store.changes(in: Tables.admissionWindow), store.changes(in: Tables.apps),
            store.changes(in: Tables.secretValues),
        ]
    }

    /// Opens a window for `length` seconds.
    package func openWindow(_ kind: Window, length: Int64, now: Int64) async throws {
        let window = AccessWindow.with { ($0.start.seconds, $0.end.seconds) = (now, now + length) }
        try await store.write([Tables.admissionWindow.put(window, at: kind.rawValue)])
    }

    package func closeWindow() async throws {
        try await openWindow(.manual, length: 0, now: 0)
    }

    /// The time of the last gossip key rotation, in seconds since 1970; nil if unknown.
    package var gossipKeyTime: Int64? { store.get(.only, from: Tables.gossipKeyTime) }

    var retiredGossipKeys: [String] { store.get(.only, from: Tables.retiredGossipKeys) ?? [] }

    /// Records a rotation. The fingerprints of the old keys are kept for over a year of weekly rotations.
    package func setGossipKeyTime(_ now: Int64, retiring old: [String] = []) async throws {
        let retired = Array((retiredGossipKeys + old).suffix(64))
        try await store.write([
            Tables.retiredGossipKeys.put(retired, at: .only), Tables.gossipKeyTime.put(now, at: .only),
        ])
    }

    private static let maximumNotices = 16

    /// Signs the notice that a CA was replaced, while its key is still at hand.
    func addNotice(ofReplacing authority: CertificateAuthority) async throws {
        let key = authority.fingerprint.hexadecimal
        try await store.write([Tables.replacedAuthorities.put(AccessReplacedAuthority(authority), at: key)])
    }

    /// The notices of earlier CAs, the latest first.
    package var notices: [AccessReplacedAuthority] {
        store.rows(in: Tables.replacedAuthorities).sorted { $0.stamp > $1.stamp }.prefix(Self.maximumNotices).map(
            \.value
        )
    }

    package func token(_ id: String) -> AccessToken? { store.get(id, from: Tables.joinTokens) }
    func allTokens() -> [AccessToken] { store.rows(in: Tables.joinTokens).map(\.value) }

    /// - Parameter token: The new value, or nil to delete the token.
    package func setToken(_ id: String, _ token: AccessToken?) async throws {
        try await store.write([Tables.joinTokens.put(token, at: id)])
    }

    /// Returns the credentials of all nodes and clients, ordered by role and name.
    package func allCredentials() -> [AccessCredential] { store.rows(in: Tables.credentials).map(\.value) }

    /// The credentials of clients.
    var logins: [AccessCredential] { allCredentials().filter { $0.role != AccessRole.node.rawValue } }

    /// Deletes the records of all logins and tokens.
    func endAllLogins() async throws {
        let changes =
            logins.map { Tables.credentials.delete(Self.key(of: $0)) }
            + store.keys(in: Tables.bearerTokens).map(Tables.bearerTokens.delete)
            + store.keys(in: Tables.joinTokens).map(Tables.joinTokens.delete)
        if !changes.isEmpty { try await store.write(changes) }
    }

    /// Deletes the records of the keys that a node had before its current one.
    func unlistEarlierKeys(of node: NodeIdentity) async throws {
        let earlier = allCredentials().filter {
            $0.role == AccessRole.node.rawValue && $0.name == node.own.name && $0.fingerprint != node.fingerprint
        }
        if !earlier.isEmpty { try await store.write(earlier.map { Tables.credentials.delete(Self.key(of: $0)) }) }
    }

    /// Returns a node's public keys. There is only one, except during a rotation, or if both sides of a network partition
    /// admitted the same name.
    package func publicKeys(of node: String, in cluster: String) -> [[UInt8]] {
        let found = store.rows(in: Tables.credentials, prefix: "\(AccessRole.node.rawValue)/\(node)/").map(\.value)
        return found.filter { $0.name == node && $0.cluster == cluster }.map { Array($0.publicKey) }
    }

    package func add(_ credential: AccessCredential) async throws { try await add([credential]) }

    func add(_ credentials: [AccessCredential]) async throws {
        try await store.write(credentials.map { Tables.credentials.put($0, at: Self.key(of: $0)) })
    }

    /// Lists a node that got its key while this one was cut off, unless it is known to be removed.
    package func addMissedNode(_ node: AccessCredential) async throws {
        guard node.role == AccessRole.node.rawValue, !isRemoved(node.name), !isRevoked(node.fingerprint),
            !store.contains(Self.key(of: node), in: Tables.credentials)
        else { return }
        try await add(node)
    }

    /// Removes the records of certificates without revoking them, which would also close their connections.
    package func unlist(_ credentials: [AccessCredential]) async throws {
        guard !credentials.isEmpty else { return }
        try await store.writeAndReplicate(credentials.map { Tables.credentials.delete(Self.key(of: $0)) })
    }

    /// Revokes a certificate on all nodes.
    package func revoke(_ credential: AccessCredential) async throws {
        try await store.write([
            Tables.revokedCertificates.put(credential.name, at: credential.fingerprint),
            Tables.credentials.delete(Self.key(of: credential)),
        ])
    }

    /// - Parameter fingerprint: SHA-256 of a certificate or of a node's key, in hexadecimal.
    package func isRevoked(_ fingerprint: String) -> Bool {
        store.contains(fingerprint, in: Tables.revokedCertificates)
    }

    /// Whether a certificate was revoked, or its node removed.
    package func isRevoked(_ owner: AccessIdentity, _ certificate: RPCPeerCertificate) -> Bool {
        if isRevoked(certificate.fingerprint) { return true }
        if owner.role == .node { return isRemoved(owner.name) || isRevoked(certificate.keyFingerprint) }
        // An ECDSA signature has a second valid encoding, which gives a revoked certificate another fingerprint.
        return !isListed(owner, certificate)
            && store.rows(in: Tables.revokedCertificates).contains { $0.value == owner.name }
    }

    /// Whether a certificate with a valid signature is refused. A removed node still has the CA key, so a signature is not enough.
    ///
    /// Nodes must be listed from the first removal or revocation on. Until then only members have the CA key, and nodes that
    /// have no list yet need each other to get it.
    package func refuses(_ owner: AccessIdentity, _ certificate: RPCPeerCertificate) -> Bool {
        if isRevoked(owner, certificate) { return true }
        if isListed(owner, certificate) { return false }
        return owner.role != .node
            || !store.entries(in: Tables.removedNodes).isEmpty || !store.entries(in: Tables.revokedCertificates).isEmpty
    }

    /// Whether `sctl access list` shows a certificate. A node is listed by its key, because it renews its certificate.
    func isListed(_ owner: AccessIdentity, _ certificate: RPCPeerCertificate) -> Bool {
        let fingerprint = owner.role == .node ? certificate.keyFingerprint : certificate.fingerprint
        let key = Self.key(
            of: .with { ($0.role, $0.name, $0.fingerprint) = (owner.role.rawValue, owner.name, fingerprint) }
        )
        return store.get(key, from: Tables.credentials)?.fingerprint == fingerprint
    }

    /// Whether an operator removed the node. Other nodes neither serve nor call it until it is admitted again.
    package func isRemoved(_ node: String) -> Bool { store.contains(node, in: Tables.removedNodes) }

    /// Whether a node of this name is or was part of the cluster.
    func knows(node: String, in cluster: String) -> Bool {
        isRemoved(node) || !publicKeys(of: node, in: cluster).isEmpty
    }

    func setRemoved(_ node: String, _ isRemoved: Bool) async throws {
        try await store.update(node, in: Tables.removedNodes, to: isRemoved ? true : nil)
    }

    /// The changes that can revoke a client's access.
    package func revocations() -> [TableFeed] {
        [
            store.changes(in: Tables.revokedCertificates), store.changes(in: Tables.removedNodes),
            store.changes(in: Tables.credentials),
        ]
    }

    private static func key(of credential: AccessCredential) -> String {
        // The fingerprint keeps a renewed credential from overwriting the previous one, which is still valid.
        "\(credential.role)/\(credential.name)/\(credential.fingerprint.prefix(8))"
    }

}
