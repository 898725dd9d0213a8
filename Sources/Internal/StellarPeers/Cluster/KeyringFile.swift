import Glibc
import StellarAPI
import StellarCore
package import StellarGossip
import StellarPlatform
import StellarRPC
import StellarSystem
import SystemPackage

/// The keyring file: a JSON list of base64 keys with the primary key first, as in Serf. Only root can read it.
package struct KeyringFile: Sendable {
    package var path: String

    package init(path: String) {
        self.path = path
    }

    /// Far more than ``KeyringKeeper/maximumKeys`` keys need.
    private static let maximumBytes = 64 << 10

    /// - Returns: nil if the file does not exist.
    /// - Throws: ``StartError``, which never includes the file's contents.
    package func load() throws -> Keyring? {
        guard access(path, F_OK) == 0 else { return nil }
        try Disk.requireSecret(path)
        guard let text = ProcFile.read(path, limit: Self.maximumBytes) else {
            throw StartError("cannot read the gossip keys from \(path): \(Errno(rawValue: errno))")
        }
        guard let node = try? JSONReader.read(Array(text.utf8), maximumSize: Self.maximumBytes),
            case .array(let elements) = node.value
        else {
            throw StartError(
                "\(path) is not a JSON list of gossip keys; restore it, or remove it",
                status: .badConfiguration
            )
        }
        var keys: [GossipKey] = []
        for (index, element) in elements.enumerated() {
            guard case .string(let text) = element.value, let bytes = try? GossipKeyText.read(text),
                let key = GossipKey(bytes)
            else {
                throw StartError(
                    "\(path): entry \(index + 1) is not a key of 16, 24 or 32 bytes",
                    status: .badConfiguration
                )
            }
            keys.append(key)
        }
        guard let keyring = try? Keyring(keys) else {
            throw StartError(
                "\(path) contains no keys; remove the file to run without encryption",
                status: .badConfiguration
            )
        }
        return keyring
    }

    /// Saves the keyring atomically and durably.
    package func save(_ keyring: Keyring) throws {
        let list = JSONNode(.array(keyring.keys.map { JSONNode(.string(GossipKeyText.base64($0.bytes))) }))
        try Disk.replace(path, with: list.text(indented: true), mode: 0o600, isDurable: true)
    }
}

extension GossipKey {
    /// An identifier that is safe to display: the first 8 bytes of the key's SHA-256 hash, in hexadecimal. Keys are
    /// random, so it does not help an attacker to guess one.
    package var fingerprint: String {
        Digest.sha256(bytes).prefix(8).hexadecimal
    }
}
