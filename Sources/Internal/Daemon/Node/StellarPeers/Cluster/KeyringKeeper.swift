import StellarCore
package import StellarGossip
package import StellarState
import StellarSystem

/// Manages this node's gossip keys. Changes are saved before they take effect, so that a crash cannot lose a key that
/// other nodes use.
package actor KeyringKeeper {
    /// The limit is low because an undecryptable packet is tried with every key. A rotation needs only two.
    static let maximumKeys = 16

    private var keyring: Keyring
    private let file: KeyringFile
    private let gossip: any GossipBackend
    private let turn = AsyncLock()

    package init(_ keyring: Keyring, file: KeyringFile, gossip: any GossipBackend) {
        self.keyring = keyring
        self.file = file
        self.gossip = gossip
    }

    /// The keys, with the primary key first.
    package var keys: [GossipKey] { keyring.keys }

    /// Adds, activates or removes a key. Repeating a change has no effect.
    package func apply(_ request: GossipKeyChange) async throws {
        try await turn.withLock { try await self.applyInTurn(request) }
    }

    private func applyInTurn(_ request: GossipKeyChange) async throws {
        let (change, fingerprint) = (request.change, request.fingerprint)
        var changed = keyring
        guard let key = request.key ?? changed.keys.first(where: { $0.fingerprint == fingerprint }) else {
            if change == .remove { return }
            throw StellarError(.notFound, "key \(fingerprint) not found on this node; add it first")
        }
        do {
            switch change {
            case .add: changed.add(key)
            case .use: try changed.use(key)
            case .remove: try changed.remove(key)
            }
        } catch let error as StellarError where error.code == .failedPrecondition {
            throw StellarError(
                .failedPrecondition,
                "\(key.fingerprint) is the primary key on this node; switch to another key first"
            )
        } catch {
            throw StellarError(.notFound, "key \(key.fingerprint) not found on this node; add it first")
        }
        guard changed.keys.count <= Self.maximumKeys else {
            throw StellarError(.resourceExhausted, "the keyring is full (\(Self.maximumKeys) keys); remove one first")
        }
        guard changed != keyring else { return }
        let (file, written) = (file, changed)
        try await blocking { try file.save(written) }
        keyring = changed
        try await gossip.change(change, key)
    }
}
