import FoundationEssentials
import Glibc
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

    package var exists: Bool { access(path, F_OK) == 0 }

    /// - Throws: ``StartError``, which never includes the file's contents.
    package func load() throws -> Keyring {
        let advice = "copy that file from another node of the cluster"
        try Disk.requireSecret(path)
        guard let text = ProcFile.read(path, limit: Self.maximumBytes) else {
            throw StartError(
                "cannot read the gossip keys from \(path): \(Errno(rawValue: errno)); \(advice)",
                status: .badConfiguration
            )
        }
        let entries = (try? JSONDecoder().decode([Data].self, from: Data(text.utf8))) ?? []
        let keys = entries.compactMap { GossipKey(Array($0)) }
        guard keys.count == entries.count, let keyring = try? Keyring(keys) else {
            throw StartError("\(path) is not a JSON list of gossip keys; \(advice)", status: .badConfiguration)
        }
        return keyring
    }

    /// Saves the keyring atomically and durably.
    package func save(_ keyring: Keyring) throws {
        let list = JSONNode(.array(keyring.keys.map { JSONNode(.string(Data($0.bytes).base64EncodedString())) }))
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
