import Glibc

/// The tables of a database file.
package struct Schema: Sendable {
    /// The only file format that this version reads and writes, stored as `PRAGMA user_version`.
    ///
    /// It stands for the whole data directory. Version 0.6 has format 7, and lower formats are not converted.
    package static let format: Int64 = 7

    /// The statements that create the tables.
    private let tables: [String]

    /// This node's own tables: buckets and journal.
    package static let local = Schema(tables: localTables)

    /// Returns this schema with more tables.
    package func adding(_ more: [String]) -> Schema { Schema(tables: tables + more) }

    /// Refuses a database of another format, without changing any of its files.
    ///
    /// This reads the file's header instead of asking SQLite, because even a read-only connection rewrites the `-shm` file
    /// and a normal one checkpoints the write-ahead log (WAL). A missing or damaged file passes: opening it reports that.
    ///
    /// - Throws: ``StorageError`` with `olderSchema` or `newerSchema`.
    package static func checkFormat(ofFile path: String) throws(StorageError) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        // The header starts with a magic string and has `user_version` at offset 60 (sqlite.org/fileformat2.html, 1.3).
        var header = [UInt8](repeating: 0, count: 64)
        guard read(descriptor, &header, header.count) == header.count, header.starts(with: "SQLite format 3\0".utf8)
        else { return }
        // A header with format 0 is old too: those versions wrote their format to the WAL, where it stays after a crash.
        try check(format: header[60...].reduce(0) { $0 << 8 | Int64($1) }, path: path)
    }

    private static func check(format found: Int64, path: String) throws(StorageError) {
        guard found >= format else {
            throw StorageError(
                .olderSchema,
                "\(path) was written by an earlier version of Stellar (database format \(found); this version needs \(format))"
            )
        }
        guard found == format else {
            throw StorageError(
                .newerSchema,
                "\(path) was written by a newer version of Stellar (database format \(found); this version needs \(format))"
            )
        }
    }

    /// Checks the file, creates the tables if it is new, and applies the settings that every connection needs.
    func prepare(_ connection: Connection, path: String) throws {
        do {
            try connection.execute("PRAGMA busy_timeout=5000")
            try connection.execute("PRAGMA synchronous=FULL")
            try connection.execute("PRAGMA foreign_keys=ON")
            let problems = try connection.integrityProblems(thorough: false)
            if let first = problems.first { throw StorageError(.corrupt, first) }
            if case .integer(let found)? = try connection.rows("PRAGMA user_version").first?.first, found != 0 {
                try Self.check(format: found, path: path)
            } else {
                try create(connection)
            }
            // Switch to WAL last, so that the format of a new database is in the header for `checkFormat(ofFile:)`.
            try connection.execute("PRAGMA journal_mode=WAL")
        } catch let error as StorageError where error.code == .corrupt {
            throw StorageError(
                .corrupt,
                "\(path) is damaged (\(error.message))"
            )
        }
    }

    private func create(_ connection: Connection) throws {
        try connection.transaction("BEGIN IMMEDIATE") { connection in
            for table in tables { try connection.execute(table) }
            try connection.execute("PRAGMA user_version=\(Self.format)")
        }
    }

    private static let localTables = [
        """
        CREATE TABLE buckets (
            bucket TEXT NOT NULL, key TEXT NOT NULL, value BLOB NOT NULL, PRIMARY KEY (bucket, key)
        ) WITHOUT ROWID
        """,
        "CREATE TABLE journal (subject TEXT NOT NULL PRIMARY KEY, operation TEXT NOT NULL) WITHOUT ROWID",
    ]
}
