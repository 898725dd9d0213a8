package import StellarStore

/// Typed access to the store's tables. Reads come from this node's in-memory copy of the store.
extension StoreBackend {
    /// The value of a record; nil if it is missing or malformed.
    package func get<Key, Value>(_ key: Key, from table: Table<Key, Value>) -> Value? { row(key, in: table)?.value }

    package func row<Key, Value>(_ key: Key, in table: Table<Key, Value>) -> Table<Key, Value>.Row? {
        entry(key, in: table).flatMap(table.row)
    }

    /// Whether a record exists, even a malformed one.
    package func contains<Key, Value>(_ key: Key, in table: Table<Key, Value>) -> Bool {
        entry(key, in: table)?.value != nil
    }

    /// The stored entry of a key, which is a tombstone if the record was deleted.
    package func entry<Key, Value>(_ key: Key, in table: Table<Key, Value>) -> StoreEntry? {
        let key = table.storeKey(key)
        return entry(key.bucket, key.key)
    }

    /// The stored entries whose keys start with `prefix`, in key order. Includes malformed ones, but no tombstones.
    package func entries<Key, Value>(in table: Table<Key, Value>, prefix: String = "") -> [StoreEntry] {
        entries(table.layout.bucket, prefix: table.layout.prefix + prefix)
    }

    package func entries<Child, Value>(in table: Table<NestedKey<Child>, Value>, under parent: String) -> [StoreEntry] {
        entries(in: table, prefix: NestedKey<Child>.prefix(of: parent))
    }

    /// The keys of all records, in order, without decoding the values.
    package func keys<Key, Value>(in table: Table<Key, Value>) -> [Key] { entries(in: table).compactMap(table.key) }

    /// The records whose keys start with `prefix`, in key order.
    package func rows<Key, Value>(in table: Table<Key, Value>, prefix: String = "") -> [Table<Key, Value>.Row] {
        entries(in: table, prefix: prefix).compactMap(table.row)
    }

    /// The records whose keys have this parent, and a child that starts with `prefix`, in key order.
    package func rows<Child, Value>(
        in table: Table<NestedKey<Child>, Value>,
        under parent: String,
        prefix: String = ""
    ) -> [Table<NestedKey<Child>, Value>.Row] {
        rows(in: table, prefix: NestedKey<Child>.prefix(of: parent) + prefix)
    }

    /// The changes to a table from now on, including deletes and this node's own writes.
    package func changes<Key, Value>(in table: Table<Key, Value>) -> TableFeed {
        TableFeed(bucket: changes(in: table.layout.bucket), layout: table.layout)
    }

    /// Writes one record, unless it already has this value.
    ///
    /// - Parameter value: nil deletes the record.
    package func update<Key, Value>(_ key: Key, in table: Table<Key, Value>, to value: Value?) async throws {
        let change = table.put(value, at: key)
        if entry(key, in: table)?.value != change.value { try await write([change]) }
    }
}

/// The changes to one table. Decode the entries with ``Table/key(of:)`` and ``Table/row(_:)``.
///
/// A reader that falls far behind gets `.everything` and must read the whole table again.
package struct TableFeed: AsyncSequence, Sendable {
    fileprivate let bucket: StoreFeed
    fileprivate let layout: TableLayout

    package func makeAsyncIterator() -> Iterator { Iterator(bucket: bucket.makeAsyncIterator(), layout: layout) }

    package struct Iterator: AsyncIteratorProtocol {
        fileprivate var bucket: StoreFeed.Iterator
        fileprivate let layout: TableLayout

        /// Waits for the next change to the table, skipping other tables in the same bucket. Returns nil when the task is
        /// cancelled.
        package mutating func next() async -> StoreFeedEvent? {
            while let news = await bucket.next() {
                guard case .entries(let all) = news else { return news }
                let entries = all.filter { $0.key.key.utf8.starts(with: layout.prefix.utf8) }
                if !entries.isEmpty { return .entries(entries) }
            }
            return nil
        }
    }
}
