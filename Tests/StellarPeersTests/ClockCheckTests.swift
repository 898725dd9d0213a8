import StellarStore
import StellarTestKit
import StoreFakes
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarPeers
@testable import StellarState

/// Tests the clock problems that a node reports.
struct ClockCheckTests {
    @Test(
        arguments: [
            (["b": 0], nil), (["b": 4], nil), (["b": -600], "10 minutes ahead of that of b"),
            (["b": 600], "10 minutes behind that of b"), (["b": 600, "c": 0], nil), (["b": 600, "c": 0, "d": 0], nil),
            (["b": 600, "c": 601], "10 minutes behind those of the other nodes"),
            (["b": -600, "c": -601, "d": 0], nil), (["b": -600, "c": -601, "d": -600], "10 minutes ahead of those"),
        ] as [([String: Int], String?)]
    )
    func reportsOnlyTheWrongClock(offsets: [String: Int], words: String?) {
        let problem = ClockCheck.problem(offsets.mapValues { .seconds($0) })
        #expect((problem == nil) == (words == nil))
        if let words { #expect(problem?.contains(words) == true, "\(problem ?? "")") }
    }

    @Test func reportsStampsAheadOfAllClocks() {
        #expect(ClockCheck.problem(lead: .seconds(1)) == nil)
        #expect(ClockCheck.problem(lead: .seconds(86_400 * 400))?.contains("1 year") == true)
        // The correction waits for every node.
        let problem = ClockCheck.problem(lead: .seconds(900), absent: ["old"])
        #expect(problem?.contains("sctl node remove --gone old") == true)
    }
}

/// Tests that nodes learn from the store that a node was forgotten.
struct ForgottenNodesTests {
    @Test func onlyDeadNodesWithoutStatusAreForgotten() async throws {
        try await FakeStoreNetwork.with(["a"]) { _, stores in
            let store = try #require(stores["a"])
            let names = ["alive", "dead", "left", "known", "new"]
            for name in names.dropLast() { try await store.write([StoreChange(Tables.nodeInfo.storeKey(name), [1])]) }
            for name in ["alive", "dead", "left"] {
                try await store.write([StoreChange(Tables.nodeInfo.storeKey(name), nil)])
            }
            var members = names.map { name in
                let state: ClusterMember.State = name == "alive" ? .alive : name == "left" ? .left : .dead
                return ClusterMember(name: name, address: "", state: state)
            }
            // A member that never reported a status is forgotten some time after it goes down.
            members.append(ClusterMember(name: "stranger", address: "", state: .dead, lastSeen: .seconds(4000)))
            members.append(ClusterMember(name: "known", address: "", state: .dead, lastSeen: .seconds(4000)))
            let gossip = FakeGossip(members)
            await ForgottenNodes(store: store, gossip: gossip, forget: gossip.forget).check()
            #expect(gossip.done == ["forget dead", "forget left", "forget stranger"])
        }
    }
}
