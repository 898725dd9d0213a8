import Glibc
import StellarAPI
package import StellarGossip
import StellarSystem
import SystemPackage

/// Loads the gossip keys when the daemon starts.
package enum GossipKeySource {
    /// The loaded keys, with an optional warning.
    package struct Found: Sendable, Hashable {
        package var keyring: Keyring?
        /// Whether the keyring still has to be saved to the file.
        package var isNew = false
        package var warning: String?

        package init(keyring: Keyring? = nil, isNew: Bool = false, warning: String? = nil) {
            self.keyring = keyring
            self.isNew = isNew
            self.warning = warning
        }
    }

    /// Loads the keyring from the file, or creates one from the configured key. The caller saves a new keyring only
    /// after the daemon has bound its ports, so that a failed start leaves nothing behind.
    ///
    /// The file takes precedence, because the keys may have been rotated since the configuration was written.
    package static func load(_ configured: String, file: KeyringFile) throws -> Found {
        let given = try configured.isEmpty ? nil : key(configured)
        if let keyring = try file.load() {
            guard let given, !keyring.keys.contains(given) else { return Found(keyring: keyring) }
            return Found(
                keyring: keyring,
                warning:
                    "ignoring --gossip-key because the keys in \(file.path) take precedence; "
                    + "to use it, remove that file on every node"
            )
        }
        guard let given else { return Found() }
        return Found(keyring: Keyring(given), isNew: true)
    }

    /// - Parameter text: A key, or the path of a key file. Errors include it only if it is a path.
    private static func key(_ text: String) throws -> GossipKey {
        do throws(GossipKeyText.Problem) {
            return try checked(try GossipKeyText.read(text))
        } catch {
            guard access(text, F_OK) == 0 else {
                throw StartError("--gossip-key: \(error), and no file has that path", status: .badConfiguration)
            }
        }
        try Disk.requireSecret(text, option: "--gossip-key")
        guard let content = ProcFile.read(text) else {
            throw StartError("--gossip-key: cannot read \(text): \(Errno(rawValue: errno))")
        }
        do throws(GossipKeyText.Problem) {
            return try checked(try GossipKeyText.read(content))
        } catch {
            throw StartError("--gossip-key: \(text): \(error)", status: .badConfiguration)
        }
    }

    private static func checked(_ bytes: [UInt8]) throws(GossipKeyText.Problem) -> GossipKey {
        guard let key = GossipKey(bytes) else { throw .wrongSize(bytes.count) }
        return key
    }
}
