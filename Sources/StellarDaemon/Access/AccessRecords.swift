import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarState
import StellarStore
import SwiftProtobuf

/// What the store has about access: the admission window, tokens, credentials, and certificates that are refused.
struct AccessRecords: Sendable {
    /// Clocks of nodes differ; a window is open this much earlier than it begins.
    private static let clockTolerance: Int64 = 300

    private static let gossipKeyKey = "gossip-key"
    private static let (tokens, credentials, revoked, removed) = ("token/", "credential/", "revoked/", "removed/")

    var store: any StorePort

    /// A period in which hosts join without approval.
    enum Window: String, CaseIterable {
        /// Opened by `sctl cluster admission open`, for all directly connected networks.
        case manual = "window"
        /// Opened when the cluster is created, for private addresses only.
        case initial = "initial-window"
    }

    /// When the last of the windows closes, in seconds since 1970; nil if all are closed.
    func windowEnd(of windows: [Window] = Window.allCases, now: Int64) -> Int64? {
        windows.compactMap { kind -> Int64? in
            guard let window: AccessWindow = value(kind.rawValue) else { return nil }
            // A clock that jumps back must not reopen an old window.
            let isOpen = now >= window.start.seconds - Self.clockTolerance && now < window.end.seconds
            return isOpen ? window.end.seconds : nil
        }.max()
    }

    /// Opens a window for `length` seconds, in place of any other.
    func openWindow(_ kind: Window, length: Int64, now: Int64) async throws {
        let window = AccessWindow.with { ($0.start.seconds, $0.end.seconds) = (now, now + length) }
        let bytes: [UInt8] = try window.serializedBytes()
        try await store.write(
            Window.allCases.map { StoreChange(StoreBucket.access, $0.rawValue, $0 == kind ? bytes : nil) }
        )
    }

    func closeWindow() async throws {
        try await store.write(Window.allCases.map { StoreChange(StoreBucket.access, $0.rawValue, nil) })
    }

    /// When the gossip key was changed last, in seconds since 1970; nil where nobody knows.
    var gossipKeyTime: Int64? { (value(Self.gossipKeyKey) as Google_Protobuf_Timestamp?)?.seconds }

    func setGossipKeyTime(_ now: Int64) async throws {
        try await write(Self.gossipKeyKey, Google_Protobuf_Timestamp.with { $0.seconds = now })
    }

    func token(_ id: String) -> AccessToken? { value(Self.tokens + id) }
    func allTokens() -> [AccessToken] { values(Self.tokens) }

    /// - Parameter token: nil deletes it.
    func setToken(_ id: String, _ token: AccessToken?) async throws { try await write(Self.tokens + id, token) }

    /// Nodes, people and programs, by name.
    func allCredentials() -> [AccessCredential] { values(Self.credentials) }

    /// The keys that a node may have: one, unless two sides of a split admitted its name.
    func publicKeys(of node: String, in cluster: String) -> [[UInt8]] {
        let found: [AccessCredential] = values("\(Self.credentials)\(AccessRole.node.rawValue)/\(node)/")
        return found.filter { $0.name == node && $0.cluster == cluster }.map { Array($0.publicKey) }
    }

    func add(_ credential: AccessCredential) async throws {
        try await write(Self.key(of: credential), credential)
    }

    /// For a certificate that counts no longer by itself.
    func remove(_ credential: AccessCredential) async throws {
        try await store.write([StoreChange(StoreBucket.access, Self.key(of: credential), nil)])
    }

    /// All nodes refuse the certificate from now on.
    func revoke(_ credential: AccessCredential) async throws {
        let name = Array(credential.name.utf8)
        try await store.write([
            StoreChange(StoreBucket.access, Self.revoked + credential.fingerprint, name),
            StoreChange(StoreBucket.access, Self.key(of: credential), nil),
        ])
    }

    /// - Parameter fingerprint: SHA-256 of a certificate or of a node's key, in hexadecimal.
    func isRevoked(_ fingerprint: String) -> Bool {
        store.value(StoreBucket.access, Self.revoked + fingerprint) != nil
    }

    /// Whether a certificate was revoked, or its node removed.
    func isRevoked(_ owner: AccessIdentity, _ certificate: RPCPeerCertificate) -> Bool {
        if isRevoked(certificate.fingerprint) { return true }
        if owner.role == .node { return isRemoved(owner.name) || isRevoked(certificate.keyFingerprint) }
        // An ECDSA signature has a second valid encoding, which gives a revoked certificate another fingerprint.
        return !isListed(owner, certificate)
            && store.entries(StoreBucket.access, prefix: Self.revoked).contains { $0.value == Array(owner.name.utf8) }
    }

    /// Whether a certificate with a valid signature is refused. A removed node still has the CA key, so a signature is not enough.
    ///
    /// Nodes must be listed from the first removal or revocation on. Until then only members have the CA key, and nodes that
    /// have no list yet (a new one, or all after `cluster secure`) need each other to get it.
    func refuses(_ owner: AccessIdentity, _ certificate: RPCPeerCertificate) -> Bool {
        if isRevoked(owner, certificate) { return true }
        if isListed(owner, certificate) { return false }
        return owner.role != .node
            || [Self.removed, Self.revoked].contains { !store.entries(StoreBucket.access, prefix: $0).isEmpty }
    }

    /// Whether `sctl cluster access list` shows a certificate. A node is listed by its key, because it renews its certificate.
    private func isListed(_ owner: AccessIdentity, _ certificate: RPCPeerCertificate) -> Bool {
        let fingerprint = owner.role == .node ? certificate.keyFingerprint : certificate.fingerprint
        let key = Self.key(
            of: .with { ($0.role, $0.name, $0.fingerprint) = (owner.role.rawValue, owner.name, fingerprint) }
        )
        return (value(key) as AccessCredential?)?.fingerprint == fingerprint
    }

    /// Whether people removed a node: no node serves it or calls it, until it is admitted again.
    func isRemoved(_ node: String) -> Bool { store.value(StoreBucket.access, Self.removed + node) != nil }

    /// Whether a node of this name is or was part of the cluster.
    func knows(node: String, in cluster: String) -> Bool {
        isRemoved(node) || !publicKeys(of: node, in: cluster).isEmpty
    }

    func setRemoved(_ node: String, _ isRemoved: Bool) async throws {
        guard self.isRemoved(node) != isRemoved else { return }
        try await store.write([StoreChange(StoreBucket.access, Self.removed + node, isRemoved ? [1] : nil)])
    }

    /// What changes from now on.
    func changes() -> StoreFeed { store.changes(in: StoreBucket.access) }

    private static func key(of credential: AccessCredential) -> String {
        // A renewed one does not take the place of the one before, which still counts.
        "\(credentials)\(credential.role)/\(credential.name)/\(credential.fingerprint.prefix(8))"
    }

    private func value<Value: Message>(_ key: String) -> Value? {
        store.value(StoreBucket.access, key)?.value.flatMap { try? Value(serializedBytes: $0) }
    }

    private func values<Value: Message>(_ prefix: String) -> [Value] {
        store.entries(StoreBucket.access, prefix: prefix).compactMap { entry in
            entry.value.flatMap { try? Value(serializedBytes: $0) }
        }
    }

    private func write(_ key: String, _ value: (some Message)?) async throws {
        let bytes: [UInt8]? = try value.map { try $0.serializedBytes() }
        try await store.write([StoreChange(StoreBucket.access, key, bytes)])
    }
}
