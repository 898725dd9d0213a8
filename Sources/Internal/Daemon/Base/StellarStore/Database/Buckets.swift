/// A key-value store with named buckets, used inside a transaction.
///
///     try await database.write { connection in
///         try Buckets(connection).set("ips.node.app.web.0", in: "stellar.v1.network", to: bytes)
///     }
package struct Buckets {
    /// A key and its value.
    package struct Entry: Sendable, Hashable {
        /// The key.
        package var key: String
        /// The value.
        package var value: [UInt8]
    }

    private let connection: Connection

    /// Accesses the buckets in the transaction of `connection`.
    package init(_ connection: Connection) {
        self.connection = connection
    }

    /// Returns the value of a key, or nil if it does not exist.
    package func value(_ key: String, in bucket: String) throws -> [UInt8]? {
        let rows = try connection.rows(
            "SELECT value FROM buckets WHERE bucket = ?1 AND key = ?2",
            .text(bucket),
            .text(key)
        )
        guard case .blob(let bytes)? = rows.first?.first else { return nil }
        return bytes
    }

    /// Sets the value of a key. Buckets are created implicitly.
    package func set(_ key: String, in bucket: String, to value: [UInt8]) throws {
        try connection.execute(
            "INSERT INTO buckets VALUES (?1, ?2, ?3) ON CONFLICT (bucket, key) DO UPDATE SET value = excluded.value",
            .text(bucket),
            .text(key),
            .blob(value)
        )
    }

    /// Removes a key if it exists.
    package func remove(_ key: String, in bucket: String) throws {
        try connection.execute("DELETE FROM buckets WHERE bucket = ?1 AND key = ?2", .text(bucket), .text(key))
    }

    /// Returns the entries whose keys start with `prefix`, sorted bytewise by key.
    package func entries(in bucket: String, prefix: String = "") throws -> [Entry] {
        var entries: [Entry] = []
        try connection.each(
            "SELECT key, value FROM buckets WHERE bucket = ?1 AND key >= ?2 ORDER BY key",
            [.text(bucket), .text(prefix)]
        ) { row in
            guard row.count == 2, case .text(let key) = row[0], case .blob(let value) = row[1],
                key.utf8.starts(with: prefix.utf8)
            else { return false }
            entries.append(Entry(key: key, value: value))
            return true
        }
        return entries
    }
}
