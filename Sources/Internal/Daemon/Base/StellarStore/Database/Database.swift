package import StellarSystem

/// A SQLite database that runs on a dedicated thread.
///
/// All statements run on this actor's own executor, so disk waits never block the cooperative thread pool, and
/// transactions are serial without a lock. The file uses WAL mode with `synchronous=FULL`: once a durable
/// ``write(durability:_:)`` returns, its data survives `kill -9` and power loss.
package actor Database {
    /// The guarantee that holds when a write returns.
    package enum Durability: Sendable {
        /// The write is on disk.
        case durable
        /// The write is visible and ordered before later writes, but reaches the disk only with the next durable write.
        /// Use it for data that can be rebuilt after a crash.
        case lazy
    }

    private let executor: any SerialExecutor
    private var connection: Connection?
    private var fullSync = true
    private var reserve: DiskReserve?

    /// The serial executor whose only thread touches SQLite.
    package nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }

    private init(executor: any SerialExecutor) {
        self.executor = executor
    }

    /// Opens and checks the database, creating the file and its tables if necessary.
    ///
    /// - Parameters:
    ///   - path: The file; its directory must exist. Beside it SQLite keeps `<path>-wal` and `<path>-shm`. A new
    ///     database also gets a key file; see ``StorageKeys``.
    ///   - schema: The database's tables.
    ///   - executor: A serial executor for the statements, or nil to start a dedicated thread.
    /// - Throws: ``StorageError`` with `cannotOpen`, `corrupt` (the file fails `PRAGMA quick_check`), `key`,
    ///   `olderSchema` or `newerSchema`. The file is never altered in these cases.
    package static func open(
        path: String,
        schema: Schema,
        executor: (any SerialExecutor)? = nil
    ) async throws -> Database {
        let database = Database(executor: try executor ?? ThreadExecutor())
        try await database.connect(path, schema)
        return database
    }

    private func connect(_ path: String, _ schema: Schema) throws {
        try Schema.checkFormat(ofFile: path)
        let connection = try Connection(path: path)
        try schema.prepare(connection, path: path)
        self.connection = connection
    }

    /// Runs read-only statements on a consistent snapshot.
    package func read<Result: Sendable>(_ body: @Sendable (Connection) throws -> Result) throws -> Result {
        let connection = try opened()
        return try connection.transaction("BEGIN", body)
    }

    /// Runs statements in one transaction, which is rolled back if `body` throws.
    package func write<Result: Sendable>(
        durability: Durability = .durable,
        _ body: @Sendable (Connection) throws -> Result
    ) throws -> Result {
        let connection = try opened()
        let wantsFull = durability == .durable
        if wantsFull != fullSync {
            try connection.execute(wantsFull ? "PRAGMA synchronous=FULL" : "PRAGMA synchronous=NORMAL")
            fullSync = wantsFull
        }
        while true {
            do {
                return try connection.transaction("BEGIN IMMEDIATE", body)
            } catch let error as StorageError where error.code == .full {
                guard reserve?.releasePortion() == true else { throw error }
            }
        }
    }

    /// Retries transactions that fail on a full disk, for as long as `reserve` releases space.
    package func use(_ reserve: DiskReserve) { self.reserve = reserve }

    /// Adds a new key, and calls `reencrypt` in a transaction to write every encrypted value again.
    ///
    /// The earlier keys stay in the key file, so a failure or a crash at any point leaves every row readable.
    package func rotateKey(reencrypt: @Sendable (Connection) throws -> Void) throws {
        let connection = try opened()
        try connection.keys.addKey()
        try write(reencrypt)
        // Free pages and the write-ahead log still contain values that the earlier keys decrypt.
        try connection.execute("VACUUM")
        guard try connection.rows("PRAGMA wal_checkpoint(TRUNCATE)").first?.first == .integer(0) else {
            throw StorageError(.statement, "cannot empty the write-ahead log while another process reads the database")
        }
    }

    /// Checks every page and index.
    ///
    /// - Returns: The problems that SQLite reports; empty if the file is intact.
    package func integrityProblems() throws -> [String] {
        try opened().integrityProblems(thorough: true)
    }

    /// Checkpoints the write-ahead log and closes the file. Later calls throw `closed`.
    package func close() {
        connection?.close()
        connection = nil
    }

    private func opened() throws -> Connection {
        guard let connection else { throw StorageError(.closed, "the database is closed") }
        return connection
    }
}
