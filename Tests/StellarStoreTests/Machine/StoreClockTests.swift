import SimulatedGossip
import StellarTestKit
import Testing

@testable import StellarStore

/// Tests the stamps of nodes with wrong wall clocks.
struct StoreClockTests {
    private static let year = 365 * 86_400.0

    /// Has all nodes report their clocks to each other.
    private func reportClocks(_ bench: StoreBench) throws {
        for index in bench.machines.indices {
            for other in bench.machines.indices where other != index {
                bench.machines[index].seenNumber += 1
                let seen = StoreSeen(
                    node: StoreBench.name(index),
                    life: 1,
                    number: bench.machines[index].seenNumber,
                    upTo: bench.vector(index, other),
                    own: bench.machines[index].ownStamp,
                    clock: bench.now(index).unixMilliseconds
                )
                try bench.receive(.seen(seen), at: other)
            }
        }
    }

    private func error(_ entry: StoreEntry?, _ bench: StoreBench) throws -> Double {
        let milliseconds = try #require(entry).stamp.milliseconds
        return Double(milliseconds) / 1000 - 1_770_000_000 - bench.time
    }

    @Test func singleFastClockDoesNotAdvanceStamps() throws {
        let bench = StoreBench(3)
        try bench.meet()
        try reportClocks(bench)
        bench.clockErrors[2] = Self.year
        let limit = Double(bench.configuration.clockLead.components.seconds)
        try expectOrder(abs(error(bench.write("k", "v", at: 2), bench)), <=, limit)
        // The others have received its clock, too.
        try reportClocks(bench)
        try expectOrder(error(bench.write("k", "v", at: 0), bench), <=, limit)
        #expect(bench.machines[0].clockOffsets(now: bench.now(0))["c"] == .seconds(Self.year))
        #expect(bench.machines[2].clockOffsets(now: bench.now(2))["a"] == .seconds(-Self.year))
    }

    @Test func aLostNodeDoesNotLimitTheStamps() throws {
        let bench = StoreBench(2)
        try bench.meet()
        bench.clockErrors[1] = -Self.year
        try reportClocks(bench)
        try expectOrder(error(bench.write("k", "v", at: 0), bench), <, -Self.year / 2)
        bench.machines[0].lost("b", now: bench.now(0))
        try expectOrder(abs(error(bench.write("k", "v", at: 0), bench)), <, 1)
    }

    /// A cluster whose stamps are a year ahead of all its clocks: a node wrote while it was alone, and its clock was wrong.
    private func ahead(_ count: Int) throws -> StoreBench {
        let bench = StoreBench(count)
        bench.clockErrors[0] = Self.year
        bench.write("k", "early", at: 0)
        bench.clockErrors[0] = 0
        try bench.meet()
        for index in 1..<count { try bench.exchange(index, 0) }
        try reportClocks(bench)
        return bench
    }

    @Test func newEpochRestoresCorrectTime() throws {
        let bench = try ahead(2)
        #expect(bench.machines[1].stampLead(now: bench.now(1)) > .seconds(Self.year / 2))
        try expectOrder(error(bench.write("k", "v", at: 1), bench), >, Self.year / 2)
        bench.pass(601, at: 0)
        #expect(bench.machines[0].entries(StoreBucket.store).isEmpty, "clocks can be wrong for a moment")
        bench.pass(601, at: 0)
        #expect(bench.machines[0].entries(StoreBucket.store).count == 1)
        try bench.exchange(1, 0)
        #expect(bench.machines[1].stampLead(now: bench.now(1)) == .zero)
        // During a partition, the later of two writes now wins, however many came before it.
        for number in 0..<5 { bench.write("k", "\(number)", at: 0) }
        bench.time += 6
        let last = try #require(bench.write("k", "last", at: 1))
        #expect(last.stamp.epoch == 1)
        try expectOrder(abs(error(last, bench)), <, 1)
        try bench.exchange(1, 0)
        #expect(bench.living(0)["k"] == "last" && bench.living(1)["k"] == "last")
    }

    @Test func twoNodesBeginOneEpoch() throws {
        let bench = try ahead(2)
        for _ in 0..<4 { for index in 0..<2 { bench.pass(601, at: index) } }
        try bench.exchange(1, 0)
        #expect(bench.machines.allSatisfy { $0.clock.last.epoch == 1 })
    }

    /// Its writes would lose against every write of the new epoch.
    @Test func noEpochBeginsWhileAMemberIsLost() throws {
        let bench = try ahead(3)
        bench.machines[0].lost("c", now: bench.now(0))
        bench.drain(0)
        for _ in 0..<4 { bench.pass(601, at: 0) }
        #expect(bench.machines[0].clock.last.epoch == 0)
        bench.machines[0].forget("c")
        bench.drain(0)
        bench.pass(601, at: 0)
        #expect(bench.machines[0].clock.last.epoch == 1)
    }

    @Test func theOnlyNodeBeginsAnEpochOnceItsClockIsRight() {
        let bench = StoreBench(1)
        bench.clockErrors[0] = Self.year
        bench.write("k", "v", at: 0)
        bench.clockErrors[0] = 0
        for _ in 0..<4 { bench.pass(601, at: 0) }
        #expect(bench.machines[0].clock.last.epoch == 1)
    }

    @Test func stampsAreOrderedByEpochFirst() {
        var clock = StoreClock()
        var last = StoreStamp.zero
        for epoch in 0...StoreStamp.lastEpoch {
            let stamp = clock.next(wall: 1_770_000_000_000 - UInt64(epoch))
            #expect(stamp?.epoch == epoch && stamp?.milliseconds == 1_770_000_000_000 - UInt64(epoch))
            #expect(stamp?.isPossible == true && last < stamp ?? .zero)
            last = stamp ?? .zero
            let hasBegun = clock.beginEpoch()
            #expect(hasBegun == (epoch < StoreStamp.lastEpoch))
        }
        // After the last epoch, stamps continue.
        let next = clock.next(wall: 0)
        #expect(next.map { $0 > last } == true)
    }
}
