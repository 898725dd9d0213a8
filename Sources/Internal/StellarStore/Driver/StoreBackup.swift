import StellarSystem

/// An encrypted copy of the store's live entries, opaque to clients.
///
/// It starts with a line that names the format. The rest is one AES-GCM message, which has the bucket, key and value of
/// each entry, each preceded by its length (32 bits, big-endian).
package enum StoreBackup {
    private static let header = Array("stellar store 3\n".utf8)
    /// An entry can be as small as 14 bytes in a backup, but needs about a kilobyte of memory during a restore.
    package static let maximumEntries = 100_000

    package static func encode(_ entries: [StoreEntry], keys: StorageKeys) throws -> [UInt8] {
        var bytes: [UInt8] = []
        for entry in entries {
            for part in [Array(entry.key.bucket.utf8), Array(entry.key.key.utf8), entry.value ?? []] {
                append(UInt64(part.count), count: 4, to: &bytes)
                bytes += part
            }
        }
        return try header + keys.seal(bytes, label: header)
    }

    /// - Parameter keys: The keys to try.
    /// - Throws: ``StoreBackupError``.
    package static func decode(_ bytes: [UInt8], keys: [[UInt8]]) throws -> [StoreChange] {
        guard bytes.starts(with: header) else { throw StoreBackupError.unknownFormat }
        guard var rest = AESGCM.open(bytes.dropFirst(header.count), keys: keys, label: header)?[...] else {
            throw StoreBackupError.cannotDecrypt
        }
        var changes: [StoreChange] = []
        while !rest.isEmpty {
            guard changes.count < maximumEntries else { throw StoreBackupError.tooManyEntries }
            let bucket = String(decoding: try part(from: &rest), as: UTF8.self)
            let key = String(decoding: try part(from: &rest), as: UTF8.self)
            changes.append(StoreChange(bucket, key, Array(try part(from: &rest))))
        }
        return changes
    }

    private static func part(from bytes: inout ArraySlice<UInt8>) throws -> ArraySlice<UInt8> {
        let count = Int(try number(4, from: &bytes))
        guard count <= bytes.count else { throw StoreBackupError.damaged }
        defer { bytes = bytes.dropFirst(count) }
        return bytes.prefix(count)
    }

    private static func append(_ number: UInt64, count: Int, to bytes: inout [UInt8]) {
        for shift in (0..<count).reversed() { bytes.append(UInt8(truncatingIfNeeded: number >> (8 * shift))) }
    }

    private static func number(_ count: Int, from bytes: inout ArraySlice<UInt8>) throws -> UInt64 {
        guard bytes.count >= count else { throw StoreBackupError.damaged }
        defer { bytes = bytes.dropFirst(count) }
        return bytes.prefix(count).reduce(0) { $0 << 8 | UInt64($1) }
    }
}

/// An error in creating or reading a backup.
package enum StoreBackupError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The data does not start with the backup header.
    case unknownFormat
    /// No key matches, or the backup was modified or truncated.
    case cannotDecrypt
    /// A field extends past the end of the data.
    case damaged
    case tooManyEntries

    package var description: String {
        switch self {
        case .unknownFormat: "not a backup file, or a backup in a format that this version cannot read"
        case .cannotDecrypt:
            "cannot decrypt the backup: it is damaged, or it is from another cluster and this node needs its key; "
                + "to restore a lost cluster, see Docs/Guides/Backups.md"
        case .damaged: "the backup is damaged"
        case .tooManyEntries:
            "a backup can have at most \(StoreBackup.maximumEntries) entries; use sctl backups instead"
        }
    }
}
