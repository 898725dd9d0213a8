package import StellarStorage

/// The replicated store's tables, inside a transaction.
///
/// `entries` has one row per key: the write that counts, whose value is NULL where it was a delete. Which one counts is
/// decided elsewhere; a row replaces the one before. `origins` has how far this node has each origin's writes,
/// `members` the nodes of the cluster, `quarantine` the quarantined writes.
///
/// Values are encrypted in the file, and bound to their bucket and key. Callers see only plain text.
///
///     try await database.write { connection in
///         try Entries(connection).put(Entries.Row(bucket: "b", key: "k", value: [1], stamp: 7, origin: "node"))
///     }
package struct Entries {
    /// One write of one key.
    package struct Row: Sendable, Hashable {
        /// The bucket.
        package var bucket: String
        /// The key in it.
        package var key: String
        /// nil: deleted.
        package var value: [UInt8]?
        /// The origin's clock; at most `Int64.max`, SQLite's largest number.
        package var stamp: UInt64
        /// The node that wrote it.
        package var origin: String

        /// A row.
        package init(bucket: String, key: String, value: [UInt8]?, stamp: UInt64, origin: String) {
            (self.bucket, self.key, self.value, self.stamp, self.origin) = (bucket, key, value, stamp, origin)
        }
    }

    /// How far this node has the writes of one node.
    package struct Origin: Sendable, Hashable {
        /// The node's name.
        package var name: String
        /// Of all its writes up to this stamp this node has each, or what supersedes it.
        package var seen: UInt64?
        /// Its deletes up to this stamp may be forgotten.
        package var purged: UInt64?

        /// An origin.
        package init(name: String, seen: UInt64?, purged: UInt64?) {
            (self.name, self.seen, self.purged) = (name, seen, purged)
        }
    }

    /// A node of the cluster.
    package struct Member: Sendable, Hashable {
        /// The node's name.
        package var name: String
        /// Milliseconds of the time that the store has run; nil: it was alive when this was written.
        package var lostSince: UInt64?

        /// A member.
        package init(name: String, lostSince: UInt64?) {
            (self.name, self.lostSince) = (name, lostSince)
        }
    }

    /// A quarantined write.
    package struct Quarantined: Sendable, Hashable {
        /// The write.
        package var row: Row
        /// Why.
        package var reason: String

        /// A quarantined write.
        package init(row: Row, reason: String) {
            (self.row, self.reason) = (row, reason)
        }
    }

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

    /// The tables as the transaction of `connection` sees them.
    package init(_ connection: Connection) {
        self.connection = connection
    }

    /// Writes a row, which replaces the one before.
    package func put(_ row: Row) throws {
        // The checksum covers the encrypted value. One of the plain text would let a reader of the file test guesses.
        let row = try encrypted(row)
        try connection.execute(
            """
            INSERT INTO entries VALUES (?1, ?2, ?3, ?4, ?5, ?6) ON CONFLICT (bucket, key) DO UPDATE
            SET value = excluded.value, stamp = excluded.stamp, origin = excluded.origin, sum = excluded.sum
            """,
            Self.columns(row) + [.integer(row.sum)]
        )
    }

    /// Removes the row of a key; none is fine.
    package func remove(bucket: String, key: String) throws {
        try connection.execute("DELETE FROM entries WHERE bucket = ?1 AND key = ?2", .text(bucket), .text(key))
    }

    /// Every row, with those of deletes.
    package func all() throws -> [Row] {
        var rows: [Row] = []
        try each { row, _ in rows.append(row) }
        return rows
    }

    /// Calls `body` with each row, and with whether it differs from what was written. A damaged value that cannot be
    /// decrypted is passed on as it is, so that it does not look like a delete.
    ///
    /// - Throws: `StorageError` with `key` if an intact row cannot be decrypted.
    func each(_ body: (Row, _ isDamaged: Bool) throws -> Void) throws {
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
        var rows: [Row] = []
        try each { row, isDamaged in
            if !isDamaged, row.value != nil { rows.append(row) }
        }
        for row in rows { try put(row) }
        let writes = try quarantined()
        try connection.execute("DELETE FROM quarantine")
        for write in writes { try put(write) }
    }

    /// Notes how far this node has an origin's writes; a column whose value is nil stays as it is.
    package func set(_ origin: Origin) throws {
        try connection.execute(
            """
            INSERT INTO origins VALUES (?1, ?2, ?3) ON CONFLICT (name)
            DO UPDATE SET seen = coalesce(excluded.seen, seen), purged = coalesce(excluded.purged, purged)
            """,
            .text(origin.name),
            .stamp(origin.seen),
            .stamp(origin.purged)
        )
    }

    /// How far this node has each origin's writes.
    package func origins() throws -> [Origin] {
        try connection.rows("SELECT name, seen, purged FROM origins").compactMap { row in
            guard row.count == 3, case .text(let name) = row[0] else { return nil }
            return Origin(name: name, seen: row[1].stamp, purged: row[2].stamp)
        }
    }

    /// Notes a member of the cluster.
    package func set(_ member: Member) throws {
        try connection.execute(
            "INSERT INTO members VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET lost_since = excluded.lost_since",
            .text(member.name),
            .stamp(member.lostSince)
        )
    }

    /// Forgets a member; none is fine.
    package func removeMember(_ name: String) throws {
        try connection.execute("DELETE FROM members WHERE name = ?1", .text(name))
    }

    /// The members of the cluster.
    package func members() throws -> [Member] {
        try connection.rows("SELECT name, lost_since FROM members").compactMap { row in
            guard row.count == 2, case .text(let name) = row[0] else { return nil }
            return Member(name: name, lostSince: row[1].stamp)
        }
    }

    /// Quarantines a write; one that is there already is fine.
    package func put(_ quarantined: Quarantined) throws {
        try connection.execute(
            "INSERT INTO quarantine VALUES (?1, ?2, ?3, ?4, ?5, ?6) ON CONFLICT DO NOTHING",
            Self.columns(try encrypted(quarantined.row)) + [.text(quarantined.reason)]
        )
    }

    /// Removes a write from quarantine; none is fine.
    package func removeQuarantined(_ row: Row) throws {
        try connection.execute(
            "DELETE FROM quarantine WHERE bucket = ?1 AND key = ?2 AND stamp = ?3 AND origin = ?4",
            .text(row.bucket),
            .text(row.key),
            .stamp(row.stamp),
            .text(row.origin)
        )
    }

    /// The quarantined writes, except those whose value is damaged.
    package func quarantined() throws -> [Quarantined] {
        let sql = "SELECT bucket, key, value, stamp, origin, reason FROM quarantine"
        return try connection.rows(sql).compactMap { columns in
            guard let row = Self.row(columns).flatMap(decrypted), case .text(let reason)? = columns.last else {
                return nil
            }
            return Quarantined(row: row, reason: reason)
        }
    }

    private func encrypted(_ row: Row) throws -> Row {
        guard let value = row.value else { return row }
        var stored = row
        stored.value = try connection.keys.seal(value, label: row.label)
        return stored
    }

    private func decrypted(_ stored: Row) -> Row? {
        guard let value = stored.value else { return stored }
        var row = stored
        row.value = connection.keys.open(value, label: stored.label)
        return row.value == nil ? nil : row
    }

    private static func columns(_ row: Row) -> [StorageValue] {
        [
            .text(row.bucket), .text(row.key), row.value.map { .blob($0) } ?? .null, .stamp(row.stamp),
            .text(row.origin),
        ]
    }

    /// The first five columns.
    private static func row(_ columns: [StorageValue]) -> Row? {
        guard columns.count >= 5, case .text(let bucket) = columns[0], case .text(let key) = columns[1],
            let stamp = columns[3].stamp, case .text(let origin) = columns[4]
        else { return nil }
        var value: [UInt8]?
        if case .blob(let bytes) = columns[2] { value = bytes }
        return Row(bucket: bucket, key: key, value: value, stamp: stamp, origin: origin)
    }
}

extension Entries.Row {
    /// A sum of all its fields.
    fileprivate var sum: Int64 { Int64(bitPattern: StoreEntry(self).digest) }

    /// The associated data of its encrypted value, which keeps the value from being moved to another row.
    fileprivate var label: [UInt8] { Array("\(bucket.utf8.count):\(bucket)\(key)".utf8) }
}

extension StorageValue {
    fileprivate static func stamp(_ stamp: UInt64?) -> StorageValue {
        stamp.map { .integer(Int64(clamping: $0)) } ?? .null
    }

    fileprivate var stamp: UInt64? {
        guard case .integer(let number) = self else { return nil }
        return UInt64(exactly: number)
    }
}
