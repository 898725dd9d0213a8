import StellarInvariants
package import StellarStore

/// One kind of replicated record, with typed keys and values. ``Tables`` declares all of them.
///
///     let trouble = store.get("node-1", from: Tables.nodeTrouble)
///     try await store.write([Tables.nodeTrouble.delete("node-1"), Tables.nodeSchedule.put(.cordoned, at: "node-1")])
///
/// Reads skip values that cannot be decoded, because any node can write anything.
package struct Table<Key: TableKey, Value: Sendable>: Sendable {
    /// A decoded record.
    package struct Row: Sendable {
        package let key: Key
        package let value: Value
        /// The raw store entry that this row was decoded from, which can be sent to another node.
        package let entry: StoreEntry

        /// When the record was written. Stamps order all writes in the cluster.
        package var stamp: StoreStamp { entry.stamp }
        /// The node that wrote the record.
        package var origin: String { entry.origin }
    }

    package let layout: TableLayout
    private let codec: TableCodec<Value>
    private let cache: DecodingCache<Row?>?

    /// Declares a table whose records are stored in `bucket` and encoded with `codec`.
    ///
    /// - Parameters:
    ///   - prefix: Separates tables that share a bucket.
    ///   - isCached: Keeps recently decoded rows, for a table that is read far more often than it changes.
    init(
        bucket: String,
        prefix: String = "",
        codec: TableCodec<Value>,
        isCached: Bool = false,
        owner: TableLayout.Owner = .cluster,
        rebuild: TableLayout.Rebuild = .never
    ) {
        layout = TableLayout(
            bucket: bucket,
            prefix: prefix,
            owner: owner,
            rebuild: rebuild
        ) {
            Key(keyText: $0)?.firstComponent
        }
        self.codec = codec
        cache = isCached ? DecodingCache() : nil
    }

    // MARK: Writing

    /// Builds the change that stores `value` at `key`. Pass it to ``StoreBackend/write(_:durability:)``, which can write
    /// changes to several tables in one transaction.
    ///
    /// - Parameter value: nil deletes the record.
    package func put(_ value: Value?, at key: Key) -> StoreChange {
        invariant(Tables.layout(of: storeKey(key))?.prefix == layout.prefix, "add the table to Tables.all")
        return StoreChange(storeKey(key), value.map(codec.encode))
    }

    package func delete(_ key: Key) -> StoreChange { put(nil, at: key) }

    // MARK: Decoding

    package func storeKey(_ key: Key) -> StoreKey { StoreKey(layout.bucket, layout.prefix + key.keyText) }

    /// The key of an entry or tombstone; nil if it belongs to another table.
    package func key(of entry: StoreEntry) -> Key? { layout.keyText(of: entry.key).flatMap(Key.init(keyText:)) }

    /// Decodes an entry; nil if it is a tombstone, is malformed, or belongs to another table.
    package func row(_ entry: StoreEntry) -> Row? {
        guard entry.key.bucket == layout.bucket else { return nil }
        guard let cache else { return decode(entry) }
        return cache.value(for: [entry]) { decode(entry) }
    }

    private func decode(_ entry: StoreEntry) -> Row? {
        guard let key = key(of: entry), let value = entry.value.flatMap(codec.decode) else { return nil }
        return Row(key: key, value: value, entry: entry)
    }
}

/// A table's bucket and key prefix, with its ownership and restore policy.
package struct TableLayout: Sendable {
    /// The owner of a table's records, which determines when they are deleted.
    enum Owner: Sendable {
        /// Each record belongs to the node named by the first component of its key. `sctl node remove` deletes that
        /// node's records.
        case node
        /// The records belong to the cluster as a whole.
        case cluster
    }

    /// The table's policy for `sctl cluster init --restore`.
    enum Rebuild: Sendable {
        /// The records describe the old nodes, or a step of the restore writes them when their data has arrived.
        case never
        case fromChosenBackup
        /// Going back in time must not undo a revocation.
        case fromLatestBackup
    }

    package let bucket: String
    let prefix: String
    let owner: Owner
    let rebuild: Rebuild
    /// Parses a key without the prefix and returns its first component.
    let firstComponent: @Sendable (String) -> String?

    /// The key without the table's prefix; nil if it belongs to another table.
    func keyText(of key: StoreKey) -> String? {
        guard key.bucket == bucket, key.key.utf8.starts(with: prefix.utf8) else { return nil }
        return String(decoding: key.key.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
    }
}
