import StellarCore
import StellarSystem
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarState

/// Tests the lease rules that keep a replica from running on more than one node.
@Suite struct LeaseTests {
    private static let slot = ContainerID(app: "shop", service: "db", replica: 0)
    private static let term = Duration.seconds(30)

    private static func at(_ seconds: Int64) -> MonotonicTime { MonotonicTime(nanoseconds: seconds * 1_000_000_000) }

    /// Requests leases from a node that started at time 0, and returns the refusals.
    private func claim(
        _ grants: inout LeaseGrants,
        _ node: String,
        at seconds: Int64,
        term: Duration = LeaseTests.term,
        isHeld: Bool = false
    ) -> String? {
        let claim = LeaseClaim(slot: Self.slot, term: term, isHeld: isHeld)
        return grants.claim([claim], by: node, sent: Self.at(seconds), now: Self.at(seconds))[Self.slot]
    }

    @Test func leaseIsGrantedToOneNodeAtATime() {
        var grants = LeaseGrants(since: Self.at(0))
        #expect(claim(&grants, "a", at: 100) == nil)
        #expect(claim(&grants, "b", at: 110) == "a")
        #expect(claim(&grants, "a", at: 120) == nil)
        #expect(claim(&grants, "b", at: 149) == "a")
        #expect(claim(&grants, "b", at: 150) == nil)
        #expect(claim(&grants, "a", at: 151) == "b")
    }

    @Test func releasedLeaseCanBeGrantedAgain() {
        var grants = LeaseGrants(since: Self.at(0))
        #expect(claim(&grants, "a", at: 100) == nil)
        #expect(claim(&grants, "b", at: 101, term: .zero) == nil)
        #expect(claim(&grants, "b", at: 102) == "a")
        #expect(claim(&grants, "a", at: 103, term: .zero) == nil)
        #expect(claim(&grants, "b", at: 104) == nil)
    }

    @Test func staleRequestDoesNotShortenLease() {
        var grants = LeaseGrants(since: Self.at(0))
        #expect(claim(&grants, "a", at: 1000, term: .seconds(600)) == nil)
        let late = LeaseClaim(slot: Self.slot, term: Self.term)
        for sent: Int64 in [998, 999] {
            #expect(grants.claim([late], by: "a", sent: Self.at(sent), now: Self.at(1001)).isEmpty)
        }
        #expect(claim(&grants, "b", at: 1100) == "a")
        // A later one does.
        #expect(claim(&grants, "a", at: 1101) == nil)
        #expect(claim(&grants, "b", at: 1131) == nil)
    }

    @Test func staleRequestDoesNotReleaseLease() {
        var grants = LeaseGrants(since: Self.at(0))
        #expect(claim(&grants, "a", at: 100) == nil)
        let late = LeaseClaim(slot: Self.slot, term: .zero)
        #expect(grants.claim([late], by: "a", sent: Self.at(99), now: Self.at(101)).isEmpty)
        #expect(claim(&grants, "b", at: 102) == "a")
    }

    /// The node may have granted the lease to another node before it lost its state.
    @Test func newlyStartedNodeGrantsNoNewLeases() {
        var grants = LeaseGrants(since: Self.at(0))
        #expect(claim(&grants, "a", at: 10) == "")
        #expect(claim(&grants, "a", at: 10, isHeld: true) == nil)
        var later = LeaseGrants(since: Self.at(0))
        #expect(claim(&later, "a", at: 30) == nil)
    }

    @Test func grantsSurviveDaemonRestart() throws {
        var grants = LeaseGrants(since: Self.at(5))
        #expect(claim(&grants, "node with spaces", at: 100) == nil)
        #expect(LeaseGrants(text: grants.text) == grants)
        for text in ["", "x", "0\nshop.db.0 1 2", "0\nshop/db 1 2 a"] { #expect(LeaseGrants(text: text) == nil) }
    }

    @Test func aMajorityOfAllNodesDecides() {
        let all: Set<String> = ["a", "b", "c", "d"]
        func vote(_ responses: [String: [ContainerID: String]]) -> LeaseVote {
            LeaseVote(nodes: all, responses: responses)
        }
        #expect(!vote(["a": [:], "b": [:]]).isGranted(Self.slot))
        #expect(vote(["a": [:], "b": [:], "c": [:]]).isGranted(Self.slot))
        #expect(!vote(["a": [:], "b": [:], "stranger": [:]]).isGranted(Self.slot))
        let refused = vote(["a": [:], "b": [:], "c": [Self.slot: "d"]])
        #expect(!refused.isGranted(Self.slot))
        #expect(refused.objection(to: Self.slot).contains("may still be running on d"))
        // A node that runs the replica itself overrides the majority.
        #expect(!vote(["a": [:], "b": [:], "c": [:], "d": [Self.slot: "d"]]).isGranted(Self.slot))
        #expect(vote(["a": [:]]).objection(to: Self.slot).contains("only 1 of 4 nodes are reachable"))
    }

    /// Other nodes that can be cut off.
    private final class Others: LeaseBackend {
        func livePeers() -> [String] { [] }

        let tables = [LeaseTable { _ in }, LeaseTable { _ in }]
        let isCut = Mutex(false)

        func claim(_ claims: [LeaseClaim], sent: MonotonicTime) async -> [String: [ContainerID: String]] {
            guard !isCut.withLock({ $0 }) else { return [:] }
            return [
                "b": tables[0].claim(claims, by: "a", sent: sent), "c": tables[1].claim(claims, by: "a", sent: sent),
            ]
        }
    }

    private static func leases(_ others: Others) -> Leases {
        Leases(
            own: "a",
            table: LeaseTable { _ in },
            others: others,
            nodes: { ["a", "b", "c"] },
            logger: FakeClusterNode.silent
        )
    }

    @Test(.timeLimit(.minutes(5))) func aLeaseThatCannotBeRenewedIsLostAfterHalfItsTerm() async throws {
        let (others, news) = (Others(), AsyncStream.makeStream(of: Leases.Loss.self))
        let leases = Self.leases(others)
        try await leases.acquire(Self.slot, term: .seconds(4))
        let run = Task { await leases.run { news.continuation.yield($0) } }
        defer { run.cancel() }
        // Run for longer than the term, so that the lease must be renewed.
        try await Task.sleep(for: .seconds(5))
        #expect(await leases.has(Self.slot))
        others.isCut.withLock { $0 = true }
        let cut = ContinuousClock.now
        let loss = await news.stream.first { _ in true }
        #expect(loss?.slot == Self.slot)
        try expectOrder(#require(loss).deadline - cut, <=, .seconds(4))
        await #expect(throws: StellarError.self) { try await leases.acquire(Self.slot, term: .seconds(4)) }
    }

    /// A daemon was stopped for longer than the lease, between any two steps of a start.
    @Test func replicaDoesNotStartWithExpiredLease() async throws {
        let others = Others()
        let time = Mutex(Self.at(1000))
        let clock = HostClock(
            continuous: { .now },
            monotonic: { time.withLock { $0 } },
            unixMilliseconds: { 0 },
            sleep: { _ in }
        )
        let leases = Leases(
            own: "a",
            table: LeaseTable(clock: clock) { _ in },
            others: others,
            nodes: { ["a", "b", "c"] },
            clock: clock,
            logger: FakeClusterNode.silent
        )
        try await leases.acquire(Self.slot, term: Self.term)
        try await leases.check(Self.slot)
        time.withLock { $0 = Self.at(1016) }
        await #expect(throws: StellarError.self) { try await leases.check(Self.slot) }
    }
}
