extension Schema {
    /// This node's own tables, and those of the replicated store.
    package static let store = Schema.local.adding(Entries.tables)
}

extension Database {
    /// Opens or creates a database with the replicated store's tables and this node's local tables.
    ///
    /// - Parameter executor: See `open(path:schema:executor:)`.
    /// - Throws: `StorageError`; see `open(path:schema:executor:)`.
    package static func open(path: String, executor: (any SerialExecutor)? = nil) async throws -> Database {
        try await open(path: path, schema: .store, executor: executor)
    }

    /// Encrypts the replicated store with a new key. Only the file changes: entries keep their stamps, and no other node
    /// or reader of the store notices.
    package func rotateKey() throws {
        try rotateKey { try Entries($0).reencrypt() }
    }
}
