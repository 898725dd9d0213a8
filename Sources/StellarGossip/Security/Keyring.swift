import COpenSSL
import StellarSystem

/// The gossip encryption keys. The primary key encrypts, and any key can decrypt.
///
/// To rotate keys without downtime, add the new key on every node, then make it primary on every node, then remove the
/// old key from every node.
package struct Keyring: Sendable, Hashable {
    /// The keys, the primary one first. Never empty.
    package private(set) var keys: [GossipKey]

    package var primary: GossipKey { keys[0] }

    package init(_ primary: GossipKey) {
        keys = [primary]
    }

    /// Creates a keyring whose primary key is the first element of `keys`.
    ///
    /// - Throws: ``KeyringError/isEmpty`` if `keys` is empty.
    package init(_ keys: [GossipKey]) throws(KeyringError) {
        guard let first = keys.first else { throw .isEmpty }
        self.init(first)
        for key in keys.dropFirst() { add(key) }
    }

    /// Adds a decryption key. Does nothing if the key is already present.
    package mutating func add(_ key: GossipKey) {
        if !keys.contains(key) { keys.append(key) }
    }

    /// Sets the primary key.
    ///
    /// - Throws: ``KeyringError/isUnknown`` if the key is not in the keyring.
    package mutating func use(_ key: GossipKey) throws(KeyringError) {
        guard let index = keys.firstIndex(of: key) else { throw .isUnknown }
        keys.insert(keys.remove(at: index), at: 0)
    }

    /// Removes a key. Does nothing if the key is not present.
    ///
    /// - Throws: ``KeyringError/isPrimary`` if it is the primary key.
    package mutating func remove(_ key: GossipKey) throws(KeyringError) {
        guard key != primary else { throw .isPrimary }
        keys.removeAll { $0 == key }
    }
}

package enum KeyringError: Error, Sendable, Hashable {
    case isEmpty
    case isUnknown
    case isPrimary
}

/// An AES key: 16, 24 or 32 bytes.
package struct GossipKey: Sendable, Hashable {
    package let bytes: [UInt8]

    /// Generates a random 32-byte key.
    package init(using random: inout some RandomNumberGenerator) {
        bytes = random.bytes(32)
    }

    /// Creates a key from raw bytes. Returns nil unless there are 16, 24 or 32 bytes.
    package init?(_ bytes: [UInt8]) {
        guard [16, 24, 32].contains(bytes.count) else { return nil }
        self.bytes = bytes
    }
}

extension GossipKey {
    /// Derives a 32-byte key for another purpose without revealing this key (HKDF-Expand, RFC 5869 section 2.3).
    package func derived(for purpose: String) -> GossipKey {
        var code = [UInt8](repeating: 0, count: 32)
        let message = Array(purpose.utf8) + [1]
        HMAC(EVP_sha256(), bytes, CInt(bytes.count), message, message.count, &code, nil)
        return GossipKey(code) ?? self
    }
}

extension GossipKey: CustomStringConvertible {
    /// The key type only. The key bytes are omitted because descriptions may be logged.
    package var description: String { "AES-\(8 * bytes.count) key" }
}
