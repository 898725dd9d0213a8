import Glibc
import StellarStore
import StellarTestKit
import Testing

/// A directory for one test, removed with everything in it at its end.
struct DatabaseDirectory: ~Copyable {
    let path: String

    init() throws { path = try TemporaryDirectory.make() }

    deinit { TemporaryDirectory.remove(path) }
}

@Suite(.timeLimit(.minutes(10)))
struct DatabaseTests {
    @Test func valuesSurviveClosingAndOpening() async throws {
        let directory = try DatabaseDirectory()
        let path = directory.path + "/test.db"
        let first = try await Database.open(path: path, schema: .local)
        try await first.write { try Buckets($0).set("key", in: "bucket", to: [0, 1, 255]) }
        await first.close()

        let second = try await Database.open(path: path, schema: .local)
        try await expectEqual(second.read { try Buckets($0).value("key", in: "bucket") }, [0, 1, 255])
        try await expectNil(second.read { try Buckets($0).value("key", in: "other") })
        try await expectEmpty(second.integrityProblems())
        await second.close()
    }

    @Test func acknowledgedWriteSurvivesCrash() async throws {
        let directory = try DatabaseDirectory()
        let path = directory.path + "/test.db"
        let database = try await Database.open(path: path, schema: .local)
        for number in 0..<20 { try await database.write { try Buckets($0).set("\(number)", in: "b", to: []) } }

        // Simulate kill -9: copy the two files as they are now, without the shared memory index.
        try copy(path, to: directory.path + "/copy.db")
        try copy(path + "-wal", to: directory.path + "/copy.db-wal")
        let survivor = try await Database.open(path: directory.path + "/copy.db", schema: .local)
        try await expectEqual(survivor.read { try Buckets($0).entries(in: "b").count }, 20)
        await survivor.close()
        await database.close()
    }

    @Test func durableWritesAreFlushedBeforeTheyAreAcknowledged() async throws {
        let directory = try DatabaseDirectory()
        let database = try await Database.open(path: directory.path + "/test.db", schema: .local)
        func level(_ durability: Database.Durability) async throws -> [[StorageValue]] {
            try await database.write(durability: durability) { try $0.rows("PRAGMA synchronous") }
        }
        // FULL flushes the log before COMMIT returns. NORMAL defers it to a later flush (sqlite.org/pragma.html).
        try await expectEqual(level(.durable), [[.integer(2)]])
        try await expectEqual(level(.lazy), [[.integer(1)]])
        try await expectEqual(level(.durable), [[.integer(2)]])
        try await expectEqual(database.read { try $0.rows("PRAGMA journal_mode") }, [[.text("wal")]])
        await database.close()
    }

    @Test func databaseFilesAreReadableOnlyByOwner() async throws {
        let directory = try DatabaseDirectory()
        let database = try await Database.open(path: directory.path + "/test.db", schema: .local)
        try await database.write { try Buckets($0).set("key", in: "bucket", to: [1]) }
        for name in ["test.db", "test.db-wal", "test.db-shm"] {
            var status = stat()
            try #require(stat("\(directory.path)/\(name)", &status) == 0)
            #expect(status.st_mode & 0o777 == 0o600, "\(name)")
        }
        await database.close()
    }

    @Test(.requires(.root, .loop)) func immutableFilesFailWritesUntilTheyAreWritableAgain() async throws {
        let directory = try DatabaseDirectory()
        let path = directory.path + "/disk"
        // Not every file system has the attribute.
        try await ChildProcess.check("sh", ["-ec", "mkfs.ext4 -q $0.img 16M; mkdir $0; mount -o loop $0.img $0", path])
        defer { umount2(path, CInt(MNT_DETACH)) }
        let database = try await Database.open(path: path + "/test.db", schema: .local)
        func write() async throws { try await database.write { try Buckets($0).set("key", in: "bucket", to: [1]) } }
        try await write()
        try await ChildProcess.check("chattr", ["-R", "+i", path])
        await #expect(throws: StorageError.self) { try await write() }
        try await ChildProcess.check("chattr", ["-R", "-i", path])
        try await write()
        await database.close()
    }

    @Test func throwingTransactionIsRolledBack() async throws {
        struct Stop: Error {}
        let directory = try DatabaseDirectory()
        let database = try await Database.open(path: directory.path + "/test.db", schema: .local)
        await #expect(throws: Stop.self) {
            try await database.write { connection in
                try Buckets(connection).set("a", in: "b", to: [1])
                try Journal(connection).begin(Journal.Entry(subject: "s", operation: "create"))
                throw Stop()
            }
        }
        #expect(try await database.read { try Buckets($0).entries(in: "b").isEmpty })
        #expect(try await database.read { try Journal($0).entries().isEmpty })
        // The connection is usable, not stuck in the transaction that failed.
        try await database.write { try Buckets($0).set("a", in: "b", to: [2]) }
        await database.close()
    }

    @Test func lazyWritesAreVisibleImmediatelyAndOrdered() async throws {
        let directory = try DatabaseDirectory()
        let database = try await Database.open(path: directory.path + "/test.db", schema: .local)
        try await database.write(durability: .lazy) { try Buckets($0).set("a", in: "b", to: [1]) }
        try await expectEqual(database.read { try Buckets($0).value("a", in: "b") }, [1])
        try await database.write { try Buckets($0).set("a", in: "b", to: [2]) }
        try await expectEqual(database.read { try Buckets($0).value("a", in: "b") }, [2])
        await database.close()
    }

    @Test func concurrentWritesAreSerialized() async throws {
        let directory = try DatabaseDirectory()
        let database = try await Database.open(path: directory.path + "/test.db", schema: .local)
        try await withThrowingTaskGroup { group in
            for _ in 0..<50 {
                group.addTask {
                    try await database.write(durability: .lazy) { connection in
                        let old = try Buckets(connection).value("count", in: "b")?.first ?? 0
                        try Buckets(connection).set("count", in: "b", to: [old + 1])
                    }
                }
            }
            try await group.waitForAll()
        }
        try await expectEqual(database.read { try Buckets($0).value("count", in: "b") }, [50])
        await database.close()
    }

    @Test func closedDatabaseThrows() async throws {
        let directory = try DatabaseDirectory()
        let database = try await Database.open(path: directory.path + "/test.db", schema: .local)
        await database.close()
        let error = await #expect(throws: StorageError.self) { try await database.read { _ in } }
        #expect(error?.code == .closed)
    }

    @Test func rejectsInvalidFileWithoutChangingIt() async throws {
        let directory = try DatabaseDirectory()
        let path = directory.path + "/test.db"
        let content = Array("this is not a database at all, but long enough to look like one".utf8)
        try write(content, to: path)
        let error = await #expect(throws: StorageError.self) { try await Database.open(path: path, schema: .local) }
        #expect(error?.code == .corrupt)
        #expect(error?.message.contains(path) == true)
        try expectEqual(read(path), content)
    }

    @Test func errorNamesMissingDirectory() async throws {
        let error = await #expect(throws: StorageError.self) {
            try await Database.open(path: "/nonexistent/x.db", schema: .local)
        }
        #expect(error?.code == .cannotOpen)
        #expect(error?.message.contains("/nonexistent/x.db") == true)
    }

    /// - Parameter headerFormat: 0 if the earlier version crashed before its first checkpoint.
    @Test(arguments: [0, 1, 6] as [UInt8]) func rejectsOlderFormatWithoutChangingIt(
        headerFormat: UInt8
    ) async throws {
        let directory = try DatabaseDirectory()
        let source = directory.path + "/test.db"
        let database = try await Database.open(path: source, schema: .local)
        try await database.write { connection in
            try Buckets(connection).set("key", in: "bucket", to: [1])
            try connection.execute("PRAGMA user_version=6")
        }
        // The files as a crash leaves them: the last write is only in the write-ahead log.
        var main = try read(source)
        main[63] = headerFormat
        let log = try read(source + "-wal")
        await database.close()
        let path = directory.path + "/copy.db"
        try write(main, to: path)
        try write(log, to: path + "-wal")

        let error = await #expect(throws: StorageError.self) { try await Database.open(path: path, schema: .local) }
        #expect(error?.code == .olderSchema)
        #expect(error?.message.contains(path) == true)
        try expectEqual(read(path), main)
        try expectEqual(read(path + "-wal"), log)
        #expect(access(path + "-shm", F_OK) != 0)
    }

    @Test func rejectsNewerDatabaseFormat() async throws {
        let directory = try DatabaseDirectory()
        let path = directory.path + "/test.db"
        let database = try await Database.open(path: path, schema: .local)
        try await database.write { try $0.execute("PRAGMA user_version=99") }
        await database.close()
        let error = await #expect(throws: StorageError.self) { try await Database.open(path: path, schema: .local) }
        #expect(error?.code == .newerSchema)
    }
}

private func read(_ path: String) throws -> [UInt8] {
    let descriptor = open(path, O_RDONLY)
    try #require(descriptor >= 0)
    defer { close(descriptor) }
    var bytes: [UInt8] = []
    var buffer = [UInt8](repeating: 0, count: 65_536)
    while true {
        let count = Glibc.read(descriptor, &buffer, buffer.count)
        try #require(count >= 0)
        if count == 0 { return bytes }
        bytes += buffer[..<count]
    }
}

private func write(_ bytes: [UInt8], to path: String) throws {
    let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0o600)
    try #require(descriptor >= 0)
    defer { close(descriptor) }
    try #require(Glibc.write(descriptor, bytes, bytes.count) == bytes.count)
}

private func copy(_ source: String, to target: String) throws {
    try write(try read(source), to: target)
}
