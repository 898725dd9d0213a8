/// The replicated store's tables, inside a transaction.
///
/// `entries` has one row per key, with the winning write; a delete has a NULL value. Conflicts are resolved by the
/// caller, and a new row always replaces the old one. `origins` has the version vectors, `members` the cluster's nodes,
/// and `quarantine` the quarantined writes.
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
        /// The key within the bucket.
        package var key: String
        /// The value, or nil for a tombstone.
        package var value: [UInt8]?
        /// The origin's stamp. At most `Int64.max`, SQLite's largest integer.
        package var stamp: UInt64
        /// The node that wrote it.
        package var origin: String

        /// Creates a row.
        package init(bucket: String, key: String, value: [UInt8]?, stamp: UInt64, origin: String) {
            (self.bucket, self.key, self.value, self.stamp, self.origin) = (bucket, key, value, stamp, origin)
        }
    }

    /// This node's replication progress for one origin.
    package struct Origin: Sendable, Hashable {
        /// The node's name.
        package var name: String
        /// The stamp up to which this node has all of the origin's writes, or entries that supersede them.
        package var seen: UInt64?
        /// The stamp up to which the origin's tombstones may have been purged.
        package var purged: UInt64?

        /// Creates an origin.
        package init(name: String, seen: UInt64?, purged: UInt64?) {
            (self.name, self.seen, self.purged) = (name, seen, purged)
        }
    }

    /// A node of the cluster.
    package struct Member: Sendable, Hashable {
        /// The node's name.
        package var name: String
        /// The store uptime in milliseconds at which the node was lost; nil if it was alive when this was written.
        package var lostSince: UInt64?

        /// Creates a member.
        package init(name: String, lostSince: UInt64?) {
            (self.name, self.lostSince) = (name, lostSince)
        }
    }

    /// A quarantined write.
    package struct Quarantined: Sendable, Hashable {
        /// The write.
        package var row: Row
        /// The reason for the quarantine.
        package var reason: String

        /// Creates a quarantined write.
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

    /// Accesses the tables in the transaction of `connection`.
    package init(_ connection: Connection) {
        self.connection = connection
    }

    /// Inserts or replaces a row.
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

    /// Removes a key's row if it exists.
    package func remove(bucket: String, key: String) throws {
        try connection.execute("DELETE FROM entries WHERE bucket = ?1 AND key = ?2", .text(bucket), .text(key))
    }

    /// Returns all rows, including tombstones.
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

    /// Saves the replication progress for an origin. Fields that are nil are left unchanged.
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

    /// Returns the replication progress for all origins.
    package func origins() throws -> [Origin] {
        try connection.rows("SELECT name, seen, purged FROM origins").compactMap { row in
            guard row.count == 3, case .text(let name) = row[0] else { return nil }
            return Origin(name: name, seen: row[1].stamp, purged: row[2].stamp)
        }
    }

    /// Adds or updates a member.
    package func set(_ member: Member) throws {
        try connection.execute(
            "INSERT INTO members VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET lost_since = excluded.lost_since",
            .text(member.name),
            .stamp(member.lostSince)
        )
    }

    /// Removes a member if it exists.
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

    /// Quarantines a write, unless it is already quarantined.
    package func put(_ quarantined: Quarantined) throws {
        try connection.execute(
            "INSERT INTO quarantine VALUES (?1, ?2, ?3, ?4, ?5, ?6) ON CONFLICT DO NOTHING",
            Self.columns(try encrypted(quarantined.row)) + [.text(quarantined.reason)]
        )
    }

    /// Removes a write from quarantine if it is there.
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

    /// Decodes a row from the first five columns.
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
    /// A checksum of all fields.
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
