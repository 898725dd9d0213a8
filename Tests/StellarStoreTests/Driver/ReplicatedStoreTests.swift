import StellarTestKit
import StoreFakes
import Synchronization
import Testing

@testable import StellarStore

@Suite(.timeLimit(.minutes(10)))
struct ReplicatedStoreTests {
    private func with(_ body: (Database, ReplicatedStore) async throws -> Void) async throws {
        try await TemporaryDirectory.with { path in
            let database = try await Database.open(path: path + "/test.db")
            try await body(database, try await ReplicatedStore.alone(database, node: "a"))
            await database.close()
        }
    }

    @Test func writesAreReadableAndOnTheDisk() async throws {
        try await with { database, store in
            let written = try await store.write([StoreChange("b", "k", [1]), StoreChange("b", "l", [2])])
            #expect(written.map(\.key.key) == ["k", "l"] && written.allSatisfy { $0.origin == "a" })
            #expect(written[0].stamp < written[1].stamp)
            #expect(store.entries("b") == written)
            try await store.write([StoreChange("b", "k", nil)])
            #expect(store.value("b", "k") == nil)
            #expect(store.entry("b", "k")?.isTombstone == true)

            let again = try await ReplicatedStore.alone(database, node: "a")
            #expect(again.entries("b") == [written[1]])
            #expect(again.entry("b", "k")?.isTombstone == true)
            #expect(again.ownStamp == store.ownStamp)
            // The store's clock continues from there, whatever the computer's clock is.
            try await expectOrder(again.write([StoreChange("b", "k", [3])])[0].stamp, >, store.ownStamp)
        }
    }

    @Test func onlyGossipedStatusSkipsTheFlush() async throws {
        var configuration = StoreConfiguration()
        configuration.lazyPrefixes = [StoreKey("b", "status/")]
        let status = StoreChange("b", "status/a", [1])
        // 1 is NORMAL, and 2 is FULL.
        let cases: [(changes: [StoreChange], level: Int64)] = [
            ([status], 1), ([status, StoreChange("b", "app", [1])], 2), ([status], 1),
            ([StoreChange("b", "status/a", nil)], 2), ([StoreChange("c", "status/a", [1])], 2),
        ]
        try await with { _, origin in
            try await TemporaryDirectory.with { path in
                let database = try await Database.open(path: path + "/b.db")
                let store = try await ReplicatedStore.open(
                    database,
                    node: "b",
                    configuration: configuration,
                    logger: origin.logger
                )
                for (changes, level) in cases {
                    let previous = origin.ownStamp
                    let entries = try await origin.write(changes)
                    let run = StoreRun(origin: "a", previous: previous, upTo: origin.ownStamp, entries: entries)
                    try store.update {
                        try $0.machine.receive(
                            StoreMessage.fresh(run).encoded(),
                            now: StoreTime(store.clock),
                            using: &$0.random
                        )
                    }
                    await store.commitQueue(for: .open)
                    try await expectEqual(database.read { try $0.rows("PRAGMA synchronous") }, [[.integer(level)]])
                }
                await database.close()
            }
        }
    }

    // MARK: Damage

    /// Corrupts a value on disk, as a failing disk or a manual edit with `sqlite3` would.
    private func damage(_ key: String, _ database: Database) async throws {
        try await database.write { try $0.execute("UPDATE entries SET value = x'FF' WHERE key = ?1", .text(key)) }
    }

    @Test func aScrubRepairsDamagedEntries() async throws {
        try await with { database, store in
            try await store.write([StoreChange("b", "k", [1]), StoreChange("b", "l", [2])])
            try await expectEqual(store.scrub(), 0)
            try await damage("k", database)
            try await expectEqual(store.scrub(), 1)
            let again = try await ReplicatedStore.alone(database, node: "a")
            #expect(again.everything == store.everything)
        }
    }

    /// The damaged value is greater, and would win against the good one if it had the same stamp.
    @Test func aDamagedEntryIsRepairedFromAnotherNode() async throws {
        try await TemporaryDirectory.with { path in
            let databases = [
                try await Database.open(path: path + "/a.db"), try await Database.open(path: path + "/b.db"),
            ]
            let (a, before) = (
                try await ReplicatedStore.alone(databases[0], node: "a"),
                try await ReplicatedStore.alone(databases[1], node: "b")
            )
            let written = try await a.write([StoreChange("x", "k", [1])])
            try await before.take(written)
            try await damage("k", databases[1])
            let b = try await ReplicatedStore.alone(databases[1], node: "b")
            // The damaged value is served until a good copy arrives.
            #expect(b.value("x", "k")?.value == [0xFF])
            try await b.take(written)
            #expect(b.everything == written && a.everything == written)
            try await a.take(b.everything)
            #expect(a.everything == written)
            for database in databases { await database.close() }
        }
    }

    @Test func localWritesShareTheStoreTransaction() async throws {
        struct Stop: Error {}
        try await with { database, store in
            try await store.write([StoreChange("b", "k", [1])]) { try Buckets($0).set("ip", in: "local", to: [7]) }
            try await expectEqual(database.read { try Buckets($0).value("ip", in: "local") }, [7])
            await #expect(throws: Stop.self) {
                try await store.write([StoreChange("b", "l", [1])]) { connection in
                    try Buckets(connection).set("other", in: "local", to: [7])
                    throw Stop()
                }
            }
            #expect(store.value("b", "l") == nil)
            try await expectNil(database.read { try Buckets($0).value("other", in: "local") })
            // If one part cannot be stored, nothing is.
            await #expect(throws: StoreError.self) {
                try await store.write([StoreChange("b", "", [1])]) {
                    try Buckets($0).set("other", in: "local", to: [7])
                }
            }
            try await expectNil(database.read { try Buckets($0).value("other", in: "local") })
            // Only the data alongside, without a write of the store.
            try await expectEqual(store.write([]) { try Buckets($0).set("other", in: "local", to: [8]) }, [])
            try await expectEqual(database.read { try Buckets($0).value("other", in: "local") }, [8])
        }
    }

    @Test func failedWriterDoesNotAffectConcurrentWriters() async throws {
        struct Stop: Error {}
        try await with { database, store in
            let failed = await withTaskGroup(of: Bool.self) { group in
                for number in 0..<300 {
                    group.addTask {
                        do {
                            try await store.write([StoreChange("b", "\(number)", [1])]) { connection in
                                if number % 7 == 0 { throw Stop() }
                                try Buckets(connection).set("\(number)", in: "local", to: [1])
                            }
                            return false
                        } catch {
                            return true
                        }
                    }
                }
                return await group.reduce(0) { $0 + ($1 ? 1 : 0) }
            }
            #expect(failed == 43)
            #expect(store.entries("b").count == 257)
            #expect(Set(store.entries("b").map(\.stamp)).count == 257)
            try await expectEqual(database.read { try Buckets($0).entries(in: "local").count }, 257)
            let reopened = try await ReplicatedStore.alone(database, node: "a")
            #expect(reopened.entries("b") == store.entries("b"))
        }
    }

    @Test func theLaterOfTwoWritesWinsOnAllNodes() async throws {
        try await with { database, first in
            try await TemporaryDirectory.with { path in
                let other = try await Database.open(path: path + "/test.db")
                let second = try await ReplicatedStore.alone(other, node: "b")
                let early = try await first.write([StoreChange("b", "k", [1])])
                try await second.take(early)
                let late = try await second.write([StoreChange("b", "k", nil)])
                try await first.take(late)
                try await first.take(early)
                #expect(first.value("b", "k") == nil)
                #expect(first.entry("b", "k") == second.entry("b", "k"))
                let reopened = try await ReplicatedStore.alone(database, node: "a")
                #expect(reopened.entry("b", "k") == late[0])
                await other.close()
            }
        }
    }

    @Test func changesArriveInOrderAndASlowReaderGetsThemAll() async throws {
        try await with { _, store in
            let feed = store.changes(in: "b")
            var news = feed.makeAsyncIterator()
            let first = try await store.write([StoreChange("b", "k", [1]), StoreChange("other", "k", [1])])
            await expectEqual(news.next(), .entries([first[0]]))
            let second = try await store.write([StoreChange("b", "k", nil)])
            await expectEqual(news.next(), .entries(second))
            for number in 0...StoreFeed.limit {
                try await store.write([StoreChange("b", "\(number)", [1])], durability: .lazy)
            }
            await expectEqual(news.next(), .everything)
            let last = try await store.write([StoreChange("b", "k", [2])])
            await expectEqual(news.next(), .entries(last))
        }
    }

    @Test func aFullDiskFailsTheWholeWrite() async throws {
        try await with { database, store in
            let kept = try await store.write([StoreChange("b", "kept", [1])])
            // SQLite says FULL at this many pages, as it does on a full disk.
            let pages = try await database.write { try $0.rows("PRAGMA page_count") }
            guard case .integer(let count)? = pages.first?.first else { throw StorageErrorMissing() }
            try await database.write { _ = try $0.rows("PRAGMA max_page_count=\(count)") }
            let large = [UInt8](repeating: 7, count: 100_000)
            let error = await #expect(throws: StorageError.self) {
                try await store.write([StoreChange("b", "large", large)])
            }
            #expect(error?.code == .full)
            #expect(store.problem?.contains("no space left") ?? false)
            #expect(store.entries("b") == kept)
            #expect(store.ownStamp == kept[0].stamp)
            await #expect(throws: StorageError.self) {
                try await store.take([StoreEntry(StoreKey("b", "k"), large, stamp: kept[0].stamp, origin: "z")])
            }
            #expect(store.value("b", "k") == nil)

            try await database.write { _ = try $0.rows("PRAGMA max_page_count=1000000") }
            try await store.write([StoreChange("b", "large", large)])
            #expect(store.problem == nil)
            let reopened = try await ReplicatedStore.alone(database, node: "a")
            #expect(reopened.entries("b").map(\.key.key) == ["kept", "large"])
        }
    }

    private struct StorageErrorMissing: Error {}
}
