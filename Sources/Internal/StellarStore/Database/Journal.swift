/// An intent log of operations on the host, written before each operation starts.
///
/// There is one entry per subject, which for the daemon is a container id. An entry means that the host may hold a
/// partial result, and is removed once the operation is complete or fully undone. Entries that exist at startup belong
/// to operations that a crash interrupted.
package struct Journal {
    /// An operation that has started and is not known to have finished.
    package struct Entry: Sendable, Hashable {
        /// The target of the operation.
        package var subject: String
        /// The name of the operation.
        package var operation: String
        /// The data needed to finish or undo the operation.
        package var detail: [UInt8]

        /// Creates an entry.
        package init(subject: String, operation: String, detail: [UInt8] = []) {
            self.subject = subject
            self.operation = operation
            self.detail = detail
        }
    }

    private let connection: Connection

    /// Accesses the journal in the transaction of `connection`.
    package init(_ connection: Connection) {
        self.connection = connection
    }

    /// Writes an entry, replacing any earlier one with the same subject.
    package func begin(_ entry: Entry) throws {
        try connection.execute(
            """
            INSERT INTO journal VALUES (?1, ?2, ?3)
            ON CONFLICT (subject) DO UPDATE SET operation = excluded.operation, detail = excluded.detail
            """,
            .text(entry.subject),
            .text(entry.operation),
            .blob(entry.detail)
        )
    }

    /// Removes a subject's entry if it exists.
    package func finish(_ subject: String) throws {
        try connection.execute("DELETE FROM journal WHERE subject = ?1", .text(subject))
    }

    /// Returns all entries, sorted by subject.
    package func entries() throws -> [Entry] {
        try connection.rows("SELECT subject, operation, detail FROM journal ORDER BY subject").compactMap { row in
            guard row.count == 3, case .text(let subject) = row[0], case .text(let operation) = row[1],
                case .blob(let detail) = row[2]
            else { return nil }
            return Entry(subject: subject, operation: operation, detail: detail)
        }
    }
}
