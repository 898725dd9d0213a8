package import StellarCore
package import StellarStore

/// Records unfinished replica operations in this node's local database, for crash recovery.
package struct SlotJournal: Sendable {
    package var database: Database

    package init(database: Database) {
        self.database = database
    }

    package func load() async throws -> [ContainerID: SlotOperation] {
        try await database.read { connection in
            var journal: [ContainerID: SlotOperation] = [:]
            for entry in try Journal(connection).entries() {
                guard let id = ContainerID(entry.subject) else { continue }
                // Treat an unknown operation from a newer release as a replacement, which is always safe.
                journal[id] = SlotOperation(rawValue: entry.operation) ?? .replace
            }
            return journal
        }
    }

    /// Adds journal entries for `operations` inside the transaction that is already open on `connection`.
    package static func begin(_ operations: [ContainerID: SlotOperation], _ connection: Connection) throws {
        for (id, operation) in operations.sorted(by: { $0.key < $1.key }) {
            try Journal(connection).begin(Journal.Entry(subject: id.description, operation: operation.rawValue))
        }
    }

    package func begin(_ operations: [ContainerID: SlotOperation]) async throws {
        try await database.write { try Self.begin(operations, $0) }
    }

    package func begin(_ id: ContainerID, _ operation: SlotOperation) async throws { try await begin([id: operation]) }

    /// Removes a replica's journal entry once its operation is complete. The write is not flushed to disk: if a crash
    /// restores the entry, recovery merely inspects the replica again.
    package func finish(_ id: ContainerID) async throws {
        try await database.write(durability: .lazy) { try Journal($0).finish(id.description) }
    }
}
