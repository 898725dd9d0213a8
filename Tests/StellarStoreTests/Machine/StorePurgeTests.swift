import SimulatedGossip
import StellarTestKit
import Testing

@testable import StellarStore

/// The purge of tombstones, and the handling of nodes that did not see them.
struct StorePurgeTests {
    /// The number of days after which any tombstone is old enough to purge.
    private static let old = 3

    /// Creates nodes that all have a tombstone and know that the others do.
    private func deleted(_ count: Int = 2) throws -> StoreBench {
        let bench = StoreBench(count)
        bench.joinAll()
        bench.write("k", "v", at: 0)
        bench.write("other", "v", at: 0)
        for index in 1..<count { try bench.exchange(index, 0) }
        bench.time += 1
        bench.write("k", nil, at: 0)
        for index in 1..<count { try bench.exchange(index, 0) }
        return bench
    }

    @Test func anOldTombstoneThatAllHaveSeenIsPurged() throws {
        let bench = try deleted()
        bench.pass(days: 1, at: 0)
        #expect(bench.machines[0].tombstoneCount == 1)
        bench.pass(days: Self.old - 1, at: 0)
        #expect(bench.machines[0].tombstoneCount == 0 && bench.machines[0].purged["a"] == bench.machines[0].ownStamp)
        #expect(bench.disks[0].image.entries.count == 1 && bench.disks[0].purged == bench.machines[0].purged)
        // The other node purges later; until then the two count as equal.
        #expect(bench.machines[1].tombstoneCount == 1)
        try bench.exchange(0, 1)
        #expect(bench.machines[0].counters.differences == 0)
        #expect(bench.living(0) == ["other": "v"] && bench.living(1) == bench.living(0))
    }

    @Test func thePurgeWaitsForMembersWithoutTheTombstone() throws {
        let bench = StoreBench(3)
        bench.joinAll()
        bench.write("k", "v", at: 0)
        for index in 1..<3 { try bench.exchange(index, 0) }
        bench.write("k", nil, at: 0)
        try bench.exchange(1, 0)
        bench.machines[0].lost("c", now: bench.now(0))
        bench.drain(0)
        bench.pass(days: 29, at: 0)
        #expect(bench.machines[0].tombstoneCount == 1)
        // A restart of this node does not forget it either.
        bench.restart(0)
        bench.join(0, 1)
        try bench.exchange(1, 0)
        bench.pass(700, at: 0)
        #expect(bench.machines[0].tombstoneCount == 1)
        try bench.exchange(0, 2)
        bench.pass(700, at: 0)
        #expect(bench.machines[0].tombstoneCount == 0)
    }

    /// No third node can report the other one to it.
    @Test func aRestartedNodeWaitsForItsFormerMembers() throws {
        let bench = StoreBench(2)
        bench.joinAll()
        bench.write("k", "v", at: 0)
        try bench.exchange(1, 0)
        bench.write("k", nil, at: 0)
        bench.restart(0)
        bench.pass(days: Self.old, at: 0)
        #expect(bench.machines[0].tombstoneCount == 1)
        try bench.exchange(0, 1)
        bench.pass(700, at: 0)
        #expect(bench.machines[0].tombstoneCount == 0)
    }

    @Test func thePurgeDoesNotWaitForMembersLostTooLong() throws {
        let bench = StoreBench(3)
        bench.joinAll()
        try bench.exchange(2, 0)
        bench.write("k", nil, at: 0)
        try bench.exchange(1, 0)
        bench.machines[0].lost("c", now: bench.now(0))
        bench.drain(0)
        bench.pass(days: 29, at: 0)
        #expect(bench.machines[0].tombstoneCount == 1)
        bench.pass(days: 2, at: 0)
        #expect(bench.machines[0].tombstoneCount == 0)
    }

    @Test func thePurgeDoesNotWaitForForgottenMembers() throws {
        let bench = StoreBench(3)
        bench.joinAll()
        try bench.exchange(2, 0)
        bench.write("k", nil, at: 0)
        try bench.exchange(1, 0)
        bench.machines[0].lost("c", now: bench.now(0))
        bench.machines[0].forget("c")
        bench.drain(0)
        #expect(bench.disks[0].image.members.map(\.name) == ["b"])
        bench.pass(days: Self.old, at: 0)
        #expect(bench.machines[0].tombstoneCount == 0)
    }

    /// A node that lost its disk learns of lost members from others.
    @Test func exchangesSpreadLostMembers() throws {
        let bench = StoreBench(3)
        bench.join(0, 1, 2)
        try bench.exchange(2, 0)
        bench.machines[0].lost("c", now: bench.now(0))
        bench.drain(0)
        bench.join(1, 0)
        try bench.exchange(1, 0)
        let members = bench.disks[1].image.members
        #expect(members.map(\.name) == ["a", "c"] && members[0].lostSince == nil && members[1].lostSince != nil)
    }

    @Test func aNodeThatReturnsBeforeItsLossIsWrittenIsNotAbsent() throws {
        let bench = StoreBench(2)
        bench.join(0, 1)
        bench.write("k", "v", at: 1)
        try bench.receive(.fresh(try bench.takeRuns(1)[0]), at: 0)
        bench.machines[0].lost("b", now: bench.now(0))
        bench.machines[0].joined("b", now: bench.now(0), using: &bench.random)
        bench.drain(0)
        #expect(bench.machines[0].absentMembers.isEmpty)
        #expect(bench.disks[0].image.members.map(\.lostSince) == [nil])
        bench.machines[0].lost("b", now: bench.now(0))
        bench.drain(0)
        #expect(bench.machines[0].absentMembers == ["b"])
    }

    /// A member reports that it has a delete; its earlier writes have not arrived, and may be of the same key.
    @Test func thePurgeWaitsForEarlierWritesOfAMember() throws {
        let bench = try deleted()
        let early = try #require(bench.write("k2", "v", at: 1))
        let seen = StoreSeen(node: "b", life: 1, number: 1, upTo: bench.machines[0].ownStamp, own: early.stamp)
        try bench.receive(.seen(seen), at: 0)
        bench.pass(days: Self.old, at: 0)
        #expect(bench.machines[0].tombstoneCount == 1)
        try bench.exchange(0, 1)
        bench.pass(700, at: 0)
        #expect(bench.machines[0].tombstoneCount == 0)
    }

    // MARK: Old disks

    private func purged() throws -> (bench: StoreBench, old: SimulatedDisk) {
        let bench = StoreBench(2)
        bench.joinAll()
        bench.write("k", "v", at: 0)
        bench.write("stays", "v", at: 1)
        try bench.exchange(1, 0)
        let old = bench.disks[1]
        bench.time += 1
        bench.write("k", nil, at: 0)
        try bench.exchange(1, 0)
        bench.pass(days: Self.old, at: 0)
        #expect(bench.machines[0].tombstoneCount == 0)
        return (bench, old)
    }

    @Test func staleDiskDoesNotResurrectDeletedKeys() throws {
        for caller in 0..<2 {
            let (bench, old) = try purged()
            bench.restart(1, on: old)
            #expect(bench.living(1) == ["k": "v", "stays": "v"])
            bench.join(1, 0)
            _ = bench.take(1)
            try bench.exchange(caller, 1 - caller)
            for index in 0..<2 { #expect(bench.living(index) == ["stays": "v"]) }
            #expect(bench.disks[1].image == bench.disks[1].image && bench.disks[1].keys.map(\.key) == ["stays"])
            #expect(bench.machines[1].purged == bench.machines[0].purged)
            #expect(bench.machines[0].quarantined.isEmpty && bench.machines[1].quarantined.isEmpty)
            #expect(bench.machines[0].counters.differences == 0)
            // Readers of changes get it as a tombstone.
            let isReported = bench.take(1).contains { effect in
                if case .changed(let entries) = effect {
                    entries.contains { $0.key.key == "k" && $0.isTombstone }
                } else {
                    false
                }
            }
            #expect(isReported)
        }
    }

    @Test func staleDiskDoesNotResurrectKeysThroughGossip() throws {
        let (bench, old) = try purged()
        let entry = try #require(old[StoreKey("b", "k")])
        try bench.receive(.learnt([entry]), at: 0)
        bench.store([.take([entry])], at: 0)
        #expect(bench.living(0) == ["stays": "v"])
    }

    /// A write of a node that was dead for too long may have been deleted since, or not.
    @Test func entriesThatMayBeDeletedAreQuarantinedOnBothNodes() throws {
        for caller in 0..<2 {
            let (bench, old) = try purged()
            bench.restart(1, on: old)
            // As if it had made the write at that time, alone.
            bench.clockErrors[1] = -bench.time
            let doubtful = try #require(bench.write("doubtful", "v", at: 1))
            bench.clockErrors[1] = 0
            let sound = try #require(bench.write("sound", "v", at: 1))
            #expect(
                doubtful.stamp < bench.machines[0].purged.greatest && sound.stamp > bench.machines[0].purged.greatest
            )
            bench.join(1, 0)
            try bench.exchange(caller, 1 - caller)
            for index in 0..<2 {
                #expect(bench.living(index) == ["stays": "v", "sound": "v"])
                #expect(bench.machines[index].quarantined == [StoreQuarantined(doubtful, .perhapsDeleted)])
            }
            #expect(bench.machines[0].counters.differences == 0 && bench.machines[1].counters.differences == 0)
        }
    }

    /// An earlier tombstone does not validate a newer entry, because a later tombstone may have been purged.
    @Test func olderTombstoneDoesNotValidateDoubtfulEntry() throws {
        for caller in 0..<2 {
            let (bench, old) = try purged()
            bench.restart(1, on: old)
            bench.clockErrors[1] = -bench.time
            let deleted = try #require(bench.write("doubtful", nil, at: 1))
            let doubtful = try #require(bench.write("doubtful", "v", at: 1))
            bench.clockErrors[1] = 0
            let forgotten = bench.machines[0].purged.greatest
            #expect(deleted.stamp < doubtful.stamp && doubtful.stamp < forgotten)
            bench.store([.exchanged([deleted], missedByPeer: forgotten)], at: 0)
            #expect(bench.machines[0].value(deleted.key) == nil)
            bench.join(1, 0)
            try bench.exchange(caller, 1 - caller)
            for index in 0..<2 {
                #expect(bench.living(index) == ["stays": "v"])
                #expect(bench.machines[index].quarantined == [StoreQuarantined(doubtful, .perhapsDeleted)])
            }
            #expect(bench.machines[0].counters.differences == 0 && bench.machines[1].counters.differences == 0)
        }
    }

    /// Gossip does not show the sender's state, so an exchange follows.
    @Test func doubtfulGossipStartsAnExchange() throws {
        let (bench, _) = try purged()
        let early = StoreEntry(StoreKey("b", "early"), [1], stamp: StoreStamp(rawValue: 5), origin: "c")
        let run = StoreRun(origin: "c", previous: .zero, upTo: early.stamp, entries: [early])
        try bench.receive(.fresh(run), at: 0)
        #expect(bench.living(0) == ["stays": "v"] && bench.machines[0].vector["c"] == .zero)
        #expect(bench.machines[0].isBehind && bench.machines[0].quarantined.isEmpty)
    }

    /// The entries of a node that has seen all purged deletes are valid.
    @Test func entriesOfANodeThatSawTheDeletesAreAccepted() throws {
        let (bench, _) = try purged()
        let early = StoreEntry(StoreKey("b", "early"), [1], stamp: StoreStamp(rawValue: 5), origin: "c")
        bench.store([.exchanged([early], missedByPeer: nil)], at: 0)
        #expect(bench.machines[0].value(early.key) == early)
        // An entry that was quarantined before is released.
        let other = StoreEntry(StoreKey("b", "other"), [1], stamp: StoreStamp(rawValue: 6), origin: "c")
        bench.store([.exchanged([other], missedByPeer: bench.machines[0].purged.greatest)], at: 0)
        #expect(bench.machines[0].quarantined.map(\.entry) == [other] && bench.machines[0].value(other.key) == nil)
        bench.store([.exchanged([other], missedByPeer: nil)], at: 0)
        #expect(bench.machines[0].quarantined.isEmpty && bench.disks[0].quarantined.isEmpty)
        #expect(bench.machines[0].value(other.key) == other)
    }

    @Test func rewrittenKeyIsNotPurged() throws {
        let bench = try deleted()
        // Another member keeps the tombstone, until the test purges it.
        bench.machines[0].members["c"] = StoreMember(name: "c", lostSince: nil)
        bench.pass(days: Self.old, at: 0)
        bench.machines[0].members["c"] = nil
        let tombstone = try #require(bench.machines[0].entry(StoreKey("b", "k")))
        bench.store([.write([StoreChange(StoreKey("b", "k"), [1])]), .purge([tombstone])], at: 0)
        #expect(bench.living(0).count == 2 && bench.machines[0].purged.isEmpty)
    }

    // MARK: Members

    /// Without a gossip key, anyone can forge member names.
    @Test func gossipAloneDoesNotCreateMember() throws {
        let bench = StoreBench(2)
        for number in 0..<100 {
            bench.machines[0].joined("invented \(number)", now: bench.now(0), using: &bench.random)
            bench.machines[0].lost("invented \(number)", now: bench.now(0))
            let stamp = StoreStamp(rawValue: 5)
            let run = StoreRun(origin: "writer \(number)", previous: .zero, upTo: stamp, entries: [])
            try bench.receive(.fresh(run), at: 0)
        }
        bench.drain(0)
        #expect(bench.disks[0].image.members.isEmpty && bench.machines[0].vector.isEmpty)
        bench.join(0, 1)
        bench.write("k", "v", at: 1)
        try bench.receive(.fresh(try bench.takeRuns(1)[0]), at: 0)
        #expect(bench.disks[0].image.members == [StoreMember(name: "b", lostSince: nil)])
    }

    /// A vector that exceeds the message size would break all exchanges.
    @Test func forgedOriginsAreLimited() throws {
        let bench = StoreBench(1)
        let stamp = StoreStamp(rawValue: 5)
        for number in 0..<StoreLimits.origins + 10 {
            let name = "\(number)" + String(repeating: "x", count: 250)
            let entry = StoreEntry(StoreKey("b", "k"), [1], stamp: stamp, origin: name)
            try bench.receive(.fresh(StoreRun(origin: name, previous: .zero, upTo: stamp, entries: [entry])), at: 0)
        }
        bench.drain(0)
        let vector = bench.machines[0].vector
        #expect(vector.count == StoreLimits.origins)
        let members = (0..<StoreLimits.members).map { "\($0)" + String(repeating: "y", count: 250) }
        let hello = StoreExchangeMessage.Hello(
            node: "a",
            isFull: false,
            vector: vector,
            purged: vector,
            members: members
        )
        #expect(StoreExchangeMessage.hello(hello).encoded().count < StoreLimits.exchangeMessage)
    }

    @Test func membersHaveALimit() throws {
        let bench = StoreBench(1)
        let names = (0..<StoreLimits.members + 10).map { "member \($0)" }
        let result = StoreCatchUp(node: "b", vector: VersionVector(), members: names, snapshot: nil)
        bench.store([.caughtUp(result)], at: 0)
        #expect(bench.disks[0].image.members.count == StoreLimits.members)
    }

    // MARK: Wall clocks

    /// Ages count the time that the store ran, whatever the wall clock shows.
    @Test func aJumpOfAllClocksPurgesNothing() throws {
        let bench = try deleted(3)
        bench.machines[0].lost("c", now: bench.now(0))
        bench.write("other", nil, at: 0)
        try bench.exchange(1, 0)
        bench.clockErrors = [800 * 86_400, 800 * 86_400, 800 * 86_400]
        bench.write("new", "v", at: 0)
        for _ in 0..<4 { bench.pass(700, at: 0) }
        #expect(bench.machines[0].tombstoneCount == 2)
        bench.pass(days: Self.old, at: 0)
        #expect(bench.machines[0].tombstoneCount == 1, "the lost member has seen one of the deletes")
    }

    @Test func agesContinueAfterARestart() throws {
        let bench = try deleted()
        for _ in 0..<Self.old * 4 {
            bench.pass(6 * 3600, at: 0)
            bench.restart(0)
            bench.join(0, 1)
            try bench.exchange(0, 1)
        }
        bench.pass(700, at: 0)
        #expect(bench.machines[0].tombstoneCount == 0)
    }

    /// The stamps of this cluster are far ahead of its clocks. A node is cut off for minutes, and its clock is a bit wrong.
    @Test func shortPartitionQuarantinesNothing() throws {
        let bench = StoreBench(3)
        bench.joinAll()
        bench.write("old", "v", at: 0)
        for index in 1..<3 { try bench.exchange(index, 0) }
        bench.write("old", nil, at: 0)
        bench.clockErrors[0] = 800 * 86_400
        bench.write("ahead", "v", at: 0)
        try bench.exchange(1, 0)
        bench.clockErrors = [0, 0, -2]
        for index in 0..<2 { bench.machines[index].lost("c", now: bench.now(index)) }
        let write = try #require(bench.write("alone", "v", at: 2))
        for _ in 0..<5 { for index in 0..<3 { bench.pass(100, at: index) } }
        bench.join(0, 2)
        try bench.exchange(2, 0)
        #expect(bench.machines[0].value(write.key) == write && bench.machines[0].quarantined.isEmpty)
        #expect(bench.machines[2].value(write.key) == write && bench.machines[2].quarantined.isEmpty)
    }
}
