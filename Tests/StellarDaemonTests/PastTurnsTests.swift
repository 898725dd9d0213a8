import StellarStore
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarState

/// Which turns of rollouts a node removes.
struct PastTurnsTests {
    @Test func theNodeOfALaterCommandRemovesTheTurnsBefore() async throws {
        try await FakeClusterNode.with(["a", "b"]) { nodes in
            let (a, b) = (try #require(nodes["a"]?.store), try #require(nodes["b"]?.store))
            func turn(of command: StoreEntry, at store: ReplicatedStore) async throws -> StoreEntry {
                let key = AppRecord.turnKey("shop", of: AppVersion(command).command)
                return try #require(try await store.write([StoreChange(key, [2])]).first)
            }
            let command = try #require(try await a.write([StoreChange(StoreBucket.apps, "shop", [1])]).first)
            let first = try await turn(of: command, at: a)
            #expect(PastTurns(in: a) == PastTurns())
            try await b.take([command, first])
            let later = try #require(try await b.write([StoreChange(StoreBucket.apps, "shop", [3])]).first)
            let expected = PastTurns(keys: [first.key], end: later.stamp)
            #expect(PastTurns(in: b) == expected)
            // A turn that arrives before its command is not of an earlier one.
            let newest = try await turn(of: later, at: b)
            try await a.take([newest])
            #expect(PastTurns(in: a) == PastTurns())
            // That command is another node's: so are the turns before.
            try await a.take([later])
            #expect(PastTurns(in: a) == PastTurns() && PastTurns(in: b) == expected)
        }
    }
}
