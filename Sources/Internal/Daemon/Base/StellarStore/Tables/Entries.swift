/// The replicated store's tables, inside a transaction.
///
/// `entries` has one row per key, with the winning write; a delete has a NULL value. Conflicts are resolved by the
/// caller, and a new row always replaces the old one. `origins` has the version vectors, `members` the cluster's nodes,
/// and `quarantine` the quarantined writes.
///
/// Values are encrypted in the file, and bound to their bucket and key. Callers see only plain text.
///
///     try await database.write { connection in
///         try Entries(connection).put(entry)
///     }
package struct Entries {
    static let tables = [
        """
        CREATE TABLE entries (
            bucket TEXT NOT NULL, key TEXT NOT NULL, value BLOB, stamp INTEGER NOT NULL, origin TEXT NOT NULL,
            sum INTEGER NOT NULL, PRIMARY KEY (bucket, key)
        ) WITHOUT ROWID
        """,
        "CREATE TABLE origins (name TEXT NOT NULL PRIMARY KEY, seen INTEGER, purged INTEGER) WITHOUT ROWID",
        "CREATE TABLE members (name TEXT NOT NULL PRIMARY KEY, lost_since INTEGER) WITHOUT ROWID",
        """
        CREATE TABLE quarantine (
            bucket TEXT NOT NULL, key TEXT NOT NULL, value BLOB, stamp INTEGER NOT NULL, origin TEXT NOT NULL,
            reason TEXT NOT NULL, PRIMARY KEY (bucket, key, stamp, origin)
        ) WITHOUT ROWID
        """,
    ]

    private let connection: Connection

    /// Accesses the tables in the transaction of `connection`.
    package init(_ connection: Connection) {
        self.connection = connection
    }

    /// Inserts or replaces an entry.
    package func put(_ entry: StoreEntry) throws {
        // The checksum covers the encrypted value. One of the plain text would let a reader of the file test guesses.
        let row = try encrypted(entry)
        try connection.execute(
            """
            INSERT INTO entries VALUES (?1, ?2, ?3, ?4, ?5, ?6) ON CONFLICT (bucket, key) DO UPDATE
            SET value = excluded.value, stamp = excluded.stamp, origin = excluded.origin, sum = excluded.sum
            """,
            Self.columns(row) + [.integer(row.sum)]
        )
    }

    /// Removes a key's row if it exists.
    func remove(_ key: StoreKey) throws {
        try connection.execute("DELETE FROM entries WHERE bucket = ?1 AND key = ?2", .text(key.bucket), .text(key.key))
    }

    /// Calls `body` with each row, and with whether it differs from what was written. A damaged value that cannot be
    /// decrypted is passed on as it is, so that it does not look like a delete.
    ///
    /// - Throws: `StorageError` with `key` if an intact row cannot be decrypted.
    package func each(_ body: (StoreEntry, _ isDamaged: Bool) throws -> Void) throws {
        try connection.each("SELECT bucket, key, value, stamp, origin, sum FROM entries", []) { columns in
            guard let stored = Self.row(columns) else { return true }
            let isDamaged = columns.last != .integer(stored.sum)
            let row = decrypted(stored)
            guard row != nil || isDamaged else { throw connection.keys.missingKey }
            try body(row ?? stored, isDamaged)
            return true
        }
    }

    /// Writes every value again with the newest key. Damaged rows are left for the scrub, which must still recognize them.
    func reencrypt() throws {
        var rows: [StoreEntry] = []
        try each { row, isDamaged in
            if !isDamaged, row.value != nil { rows.append(row) }
        }
        for row in rows { try put(row) }
        let writes = try quarantined()
        try connection.execute("DELETE FROM quarantine")
        for write in writes { try quarantine(write.entry, reason: write.reason) }
    }

    /// Saves the replication progress for an origin. Stamps that are nil are left unchanged.
    func setProgress(of origin: String, seen: StoreStamp? = nil, purged: StoreStamp? = nil) throws {
        try connection.execute(
            """
            INSERT INTO origins VALUES (?1, ?2, ?3) ON CONFLICT (name)
            DO UPDATE SET seen = coalesce(excluded.seen, seen), purged = coalesce(excluded.purged, purged)
            """,
            .text(origin),
            .number(seen?.rawValue),
            .number(purged?.rawValue)
        )
    }

    /// For each origin, the stamp up to which this node has its writes, and that up to which its tombstones may have been purged.
    func progress() throws -> (seen: VersionVector, purged: VersionVector) {
        var (seen, purged) = (VersionVector(), VersionVector())
        for row in try connection.rows("SELECT name, seen, purged FROM origins") {
            guard row.count == 3, case .text(let name) = row[0] else { continue }
            seen[name] = StoreStamp(rawValue: row[1].number ?? 0)
            purged[name] = StoreStamp(rawValue: row[2].number ?? 0)
        }
        return (seen, purged)
    }

    /// Adds or updates a member.
    func put(_ member: StoreMember) throws {
        try connection.execute(
            "INSERT INTO members VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET lost_since = excluded.lost_since",
            .text(member.name),
            .number(member.lostSince?.wholeMilliseconds)
        )
    }

    /// Removes a member if it exists.
    func removeMember(_ name: String) throws {
        try connection.execute("DELETE FROM members WHERE name = ?1", .text(name))
    }

    /// The members of the cluster.
    func members() throws -> [StoreMember] {
        try connection.rows("SELECT name, lost_since FROM members").compactMap { row in
            guard row.count == 2, case .text(let name) = row[0] else { return nil }
            return StoreMember(name: name, lostSince: row[1].number.map { .milliseconds(Int64(clamping: $0)) })
        }
    }

    /// Quarantines a write, unless it is already quarantined.
    package func quarantine(_ entry: StoreEntry, reason: String) throws {
        try connection.execute(
            "INSERT INTO quarantine VALUES (?1, ?2, ?3, ?4, ?5, ?6) ON CONFLICT DO NOTHING",
            Self.columns(try encrypted(entry)) + [.text(reason)]
        )
    }

    /// Removes a write from quarantine if it is there.
    func removeQuarantined(_ entry: StoreEntry) throws {
        try connection.execute(
            "DELETE FROM quarantine WHERE bucket = ?1 AND key = ?2 AND stamp = ?3 AND origin = ?4",
            .text(entry.key.bucket),
            .text(entry.key.key),
            .number(entry.stamp.rawValue),
            .text(entry.origin)
        )
    }

    /// The quarantined writes, except those whose value is damaged.
    func quarantined() throws -> [(entry: StoreEntry, reason: String)] {
        let sql = "SELECT bucket, key, value, stamp, origin, reason FROM quarantine"
        return try connection.rows(sql).compactMap { columns in
            guard let entry = Self.row(columns).flatMap(decrypted), case .text(let reason)? = columns.last else {
                return nil
            }
            return (entry, reason)
        }
    }

    private func encrypted(_ entry: StoreEntry) throws -> StoreEntry {
        guard let value = entry.value else { return entry }
        return entry.with(value: try connection.keys.seal(value, label: entry.label))
    }

    private func decrypted(_ stored: StoreEntry) -> StoreEntry? {
        guard let value = stored.value else { return stored }
        return connection.keys.open(value, label: stored.label).map(stored.with(value:))
    }

    private static func columns(_ row: StoreEntry) -> [StorageValue] {
        [
            .text(row.key.bucket), .text(row.key.key), row.value.map { .blob($0) } ?? .null,
            .number(row.stamp.rawValue), .text(row.origin),
        ]
    }

    /// Decodes a row from the first five columns.
    private static func row(_ columns: [StorageValue]) -> StoreEntry? {
        guard columns.count >= 5, case .text(let bucket) = columns[0], case .text(let key) = columns[1],
            let stamp = columns[3].number, case .text(let origin) = columns[4]
        else { return nil }
        var value: [UInt8]?
        if case .blob(let bytes) = columns[2] { value = bytes }
        return StoreEntry(StoreKey(bucket, key), value, stamp: StoreStamp(rawValue: stamp), origin: origin)
    }
}

extension StoreEntry {
    fileprivate func with(value: [UInt8]) -> StoreEntry { StoreEntry(key, value, stamp: stamp, origin: origin) }

    /// A checksum of all fields.
    fileprivate var sum: Int64 { Int64(bitPattern: digest) }

    /// The associated data of its encrypted value, which keeps the value from being moved to another row.
    fileprivate var label: [UInt8] { Array("\(key.bucket.utf8.count):\(key.bucket)\(key.key)".utf8) }
}

extension StorageValue {
    /// Clamps the number to `Int64.max`, SQLite's largest integer.
    fileprivate static func number(_ number: UInt64?) -> StorageValue {
        number.map { .integer(Int64(clamping: $0)) } ?? .null
    }

    fileprivate var number: UInt64? {
        guard case .integer(let number) = self else { return nil }
        return UInt64(exactly: number)
    }
}
