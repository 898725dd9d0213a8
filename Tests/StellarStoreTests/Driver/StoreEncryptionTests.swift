import Glibc
import StellarSystem
import StellarTestKit
import StoreFakes
import Testing

@testable import StellarStore

@Suite(.timeLimit(.minutes(10)))
struct StoreEncryptionTests {
    private static let secret = Array("correct horse battery staple".utf8)
    private struct Crash: Error {}

    /// Calls `body` with a store that has a value, an empty value, a tombstone and a quarantined write.
    private func withStore(_ body: (_ directory: String, ReplicatedStore) async throws -> Void) async throws {
        try await TemporaryDirectory.with { directory in
            let database = try await Database.open(path: directory + "/a.db")
            let store = try await ReplicatedStore.alone(database, node: "a")
            try await store.write([StoreChange("b", "visible-key", Self.secret), StoreChange("b", "empty", [])])
            try await store.write([StoreChange("b", "deleted", Self.secret)])
            try await store.write([StoreChange("b", "deleted", nil)])
            let held = StoreEntry(StoreKey("b", "held"), Self.secret, stamp: StoreStamp(rawValue: 7), origin: "other")
            try await database.write { try Entries($0).quarantine(held, reason: "perhapsDeleted") }
            try await body(directory, store)
            await database.close()
        }
    }

    private func files(in directory: String, contain bytes: [UInt8]) -> Bool {
        ["a.db", "a.db-wal"].contains { ProcFile.bytes("\(directory)/\($0)")?.firstRange(of: bytes) != nil }
    }

    private func storedValues(_ database: Database) async throws -> [[UInt8]] {
        let sql = "SELECT value FROM entries UNION ALL SELECT value FROM quarantine"
        return try await database.read { try $0.rows(sql) }.compactMap { row in
            guard case .blob(let bytes) = row[0] else { return nil }
            return bytes
        }
    }

    /// Opens the file again, and checks that it has everything that `store` has.
    private func expectReopened(_ directory: String, equals store: ReplicatedStore) async throws {
        let database = try await Database.open(path: directory + "/a.db")
        let reopened = try await ReplicatedStore.alone(database, node: "a")
        #expect(reopened.everything == store.everything)
        #expect(reopened.snapshot().quarantined.map(\.entry.value) == [Self.secret])
        await database.close()
    }

    @Test func valuesAreEncryptedInTheFile() async throws {
        try await withStore { directory, store in
            #expect(files(in: directory, contain: Array("visible-key".utf8)))
            #expect(!files(in: directory, contain: Self.secret))
            // A checksum of the plain text would let a reader test guesses.
            let digests = store.entries("b").map { [StorageValue.integer(Int64(bitPattern: $0.digest))] }
            let sums = try await store.database.read { try $0.rows("SELECT sum FROM entries") }
            #expect(Set(sums).isDisjoint(with: digests))
            try await expectReopened(directory, equals: store)
        }
    }

    @Test func aValueCannotBeMovedToAnotherKey() async throws {
        try await withStore { _, store in
            let move =
                "UPDATE entries SET value = (SELECT value FROM entries WHERE key = 'visible-key') WHERE key = 'empty'"
            try await store.database.write { try $0.execute(move) }
            let reopened = try await ReplicatedStore.alone(store.database, node: "a")
            let moved = try #require(reopened.value("b", "empty")?.value)
            #expect(moved != Self.secret)
        }
    }

    @Test func keyRotationReencryptsAllAndPreservesEntries() async throws {
        try await withStore { directory, store in
            let before = try await storedValues(store.database)
            #expect(before.count == 3 && before.allSatisfy { files(in: directory, contain: $0) })
            let entries = store.everything
            try await store.database.rotateKey()
            #expect(store.everything == entries)
            #expect(!before.contains { files(in: directory, contain: $0) })

            let keyFile = directory + "/a.key"
            let keys = try #require(ProcFile.read(keyFile)).split(separator: "\n")
            try #require(keys.count == 2)
            try TemporaryDirectory.write(Array(keys[0].utf8), to: keyFile)
            try await expectReopened(directory, equals: store)
        }
    }

    @Test func anInterruptedRotationLosesNothing() async throws {
        try await withStore { directory, store in
            await #expect(throws: Crash.self) { try await store.database.rotateKey { _ in throw Crash() } }
            try await store.write([StoreChange("b", "with the new key", Self.secret)])
            try await expectReopened(directory, equals: store)
        }
    }

    /// An empty store would look like a cluster whose apps were all deleted.
    @Test(arguments: [nil, String(repeating: "ab", count: 32), "not a key"])
    func aStoreDoesNotOpenWithoutItsKey(replacement: String?) async throws {
        try await withStore { directory, _ in
            let keyFile = directory + "/a.key"
            unlink(keyFile)
            if let replacement { try TemporaryDirectory.write(Array(replacement.utf8), to: keyFile) }
            let error = await #expect(throws: StorageError.self) {
                _ = try await ReplicatedStore.alone(try await Database.open(path: directory + "/a.db"), node: "a")
            }
            #expect(error?.code == .key && error?.message.contains(keyFile) == true)
            #expect(ProcFile.read(keyFile) == replacement)
        }
    }
}
