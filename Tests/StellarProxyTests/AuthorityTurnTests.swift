import Testing

@testable import StellarProxy

struct AuthorityTurnTests {
    private func due(pending: [String], live: [String], after seconds: Int) -> [String] {
        pending.filter { AuthorityTurn.isDue(for: $0, pending: pending, live: live, waited: .seconds(seconds)) }
    }

    @Test func proxiesRestartOneAtATime() {
        #expect(due(pending: ["a", "b", "c"], live: [], after: 0) == ["a"])
        #expect(due(pending: ["b", "c"], live: ["a", "b", "c"], after: 4) == ["b"])
    }

    @Test func aNodeThatIsStuckOrOfflineOnlyDelaysTheNextOne() {
        #expect(due(pending: ["a", "b", "c"], live: ["a", "b", "c"], after: 20) == ["a", "b"])
        #expect(due(pending: ["a", "b", "c", "d"], live: ["d"], after: 20).contains("d"))
    }
}
