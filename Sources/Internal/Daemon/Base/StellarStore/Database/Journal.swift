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

        /// Creates an entry.
        package init(subject: String, operation: String) {
            self.subject = subject
            self.operation = operation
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
            "INSERT INTO journal VALUES (?1, ?2) ON CONFLICT (subject) DO UPDATE SET operation = excluded.operation",
            .text(entry.subject),
            .text(entry.operation)
        )
    }

    /// Removes a subject's entry if it exists.
    package func finish(_ subject: String) throws {
        try connection.execute("DELETE FROM journal WHERE subject = ?1", .text(subject))
    }

    /// Returns all entries, sorted by subject.
    package func entries() throws -> [Entry] {
        try connection.rows("SELECT subject, operation FROM journal ORDER BY subject").compactMap { row in
            guard row.count == 2, case .text(let subject) = row[0], case .text(let operation) = row[1] else {
                return nil
            }
            return Entry(subject: subject, operation: operation)
        }
    }
}
