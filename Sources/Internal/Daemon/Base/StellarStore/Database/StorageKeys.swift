import Glibc
import StellarSystem
import SystemPackage

/// The AES-256 keys that encrypt one database.
///
/// They are kept in a file beside the database, one per line in hexadecimal. The first key encrypts. The others are
/// earlier keys, which still decrypt the rows of an interrupted rotation.
package struct StorageKeys: Sendable {
    private static let keyLength = 32

    /// The key file.
    package let path: String
    /// The keys, newest first. Empty if the file does not exist.
    package private(set) var all: [[UInt8]] = []

    /// Reads a database's key file. For `stellar.db` that is `stellar.key`, a name that `cp stellar.db*` does not copy.
    ///
    /// - Throws: ``StorageError`` with `key` if the file exists but cannot be read or parsed.
    package init(ofDatabase database: String) throws(StorageError) {
        path = Self.path(forDatabase: database)
        guard let text = ProcFile.read(path) else {
            if errno == ENOENT { return }
            throw StorageError(.key, "cannot read \(path): \(Errno(rawValue: errno))")
        }
        for line in text.split(whereSeparator: \.isWhitespace) {
            let digits = line.compactMap(\.hexDigitValue)
            guard digits.count == line.count, digits.count == 2 * Self.keyLength else {
                throw StorageError(.key, "\(path): key \(all.count + 1) is not 64 hexadecimal digits; restore the file")
            }
            all.append((0..<Self.keyLength).map { UInt8(digits[2 * $0] << 4 | digits[2 * $0 + 1]) })
        }
    }

    package static func path(forDatabase database: String) -> String {
        "\(database.hasSuffix(".db") ? database.dropLast(3) : database[...]).key"
    }

    /// Creates a key that encrypts from now on. The file is on the disk before the key can be used.
    mutating func addKey() throws(StorageError) {
        let keys = [try Self.random(count: Self.keyLength)] + all
        let lines = keys.map { key in key.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() + "\n" }
        do {
            try FileReplacement.replace(path, with: Array(lines.joined().utf8), mode: 0o600, isDurable: true)
        } catch {
            throw StorageError(error.code == ENOSPC ? .full : .cannotOpen, "cannot write \(path): \(error.reason)")
        }
        all = keys
    }

    /// Encrypts a value with the newest key. It can only be decrypted with the same `label`.
    package func seal(_ value: [UInt8], label: [UInt8]) throws(StorageError) -> [UInt8] {
        guard let key = all.first else { throw missingKey }
        let nonce = try Self.random(count: AESGCM.nonceLength)
        guard let sealed = AESGCM.seal(value, key: key, nonce: nonce, label: label) else {
            throw StorageError(.key, "OpenSSL cannot encrypt with AES-256-GCM")
        }
        return sealed
    }

    /// Decrypts a value. Returns nil if it is damaged, or if no key fits.
    package func open(_ sealed: [UInt8], label: [UInt8]) -> [UInt8]? {
        AESGCM.open(sealed[...], keys: all, label: label)
    }

    /// The error for an intact value that no key decrypts.
    package var missingKey: StorageError {
        StorageError(
            .key,
            "cannot decrypt the database: \(path) \(all.isEmpty ? "is missing" : "does not contain the right key"). "
                + "Restore the key file that belongs to this database; "
                + "see Docs/Guides/Troubleshooting.md"
        )
    }

    /// The generator is not injected, because keys and nonces only affect the file and cannot influence a simulation.
    private static func random(count: Int) throws(StorageError) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        guard getentropy(&bytes, count) == 0 else { throw StorageError(.key, "the kernel returned no random bytes") }
        return bytes
    }
}
