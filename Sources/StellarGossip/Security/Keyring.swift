import CStellarOpenSSL
import StellarCore
import StellarSystem

/// The gossip encryption keys. The primary key encrypts, and any key can decrypt.
///
/// To rotate keys without downtime, add the new key on every node, then make it primary on every node, then remove the
/// old key from every node.
public struct Keyring: Sendable, Hashable {
    /// The keys, the primary one first. Never empty.
    public private(set) var keys: [GossipKey]

    package var primary: GossipKey { keys[0] }

    /// Creates a keyring with one key.
    public init(_ primary: GossipKey) {
        keys = [primary]
    }

    /// Creates a keyring whose primary key is the first element of `keys`.
    ///
    /// - Throws: `StellarError` with code `invalidArgument` if `keys` is empty.
    public init(_ keys: [GossipKey]) throws {
        guard let first = keys.first else { throw StellarError(.invalidArgument, "a keyring needs at least one key") }
        self.init(first)
        for key in keys.dropFirst() { add(key) }
    }

    /// Adds a decryption key. Does nothing if the key is already present.
    package mutating func add(_ key: GossipKey) {
        if !keys.contains(key) { keys.append(key) }
    }

    /// Sets the primary key.
    ///
    /// - Throws: `StellarError` with code `notFound` if the key is not in the keyring.
    package mutating func use(_ key: GossipKey) throws {
        guard let index = keys.firstIndex(of: key) else { throw StellarError.unknownKey }
        keys.insert(keys.remove(at: index), at: 0)
    }

    /// Removes a key. Does nothing if the key is not present.
    ///
    /// - Throws: `StellarError` with code `failedPrecondition` if it is the primary key.
    package mutating func remove(_ key: GossipKey) throws {
        guard key != primary else { throw StellarError.primaryKey }
        keys.removeAll { $0 == key }
    }
}

extension StellarError {
    static let unknownKey = StellarError(.notFound, "the key is not in the keyring; add it first")
    static let primaryKey = StellarError(.failedPrecondition, "cannot remove the primary key; use another key first")
}

/// An AES-GCM key of 16, 24 or 32 bytes (memberlist's `SecretKey`).
public struct GossipKey: Sendable, Hashable {
    /// The secret key material.
    public let bytes: [UInt8]

    /// Generates a random 32-byte key.
    package init(using random: inout some RandomNumberGenerator) {
        bytes = random.bytes(32)
    }

    /// Generates a 32-byte key with the system's secure random number generator.
    public static func random() -> GossipKey {
        var generator = SystemRandomNumberGenerator()
        return GossipKey(using: &generator)
    }

    /// Creates a key from raw bytes. Returns nil unless there are 16, 24 or 32 bytes.
    public init?(_ bytes: [UInt8]) {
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
    public var description: String { "AES-\(8 * bytes.count) key" }
}
