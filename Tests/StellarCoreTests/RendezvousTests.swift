import StellarCore
import Testing

struct RendezvousTests {
    @Test(arguments: [
        (1...10).map { "node-\($0 / 10)\($0 % 10)" }, ["a", "b", "c"], (1...20).map { "\($0).example.org" },
    ])
    func everyNodeGetsItsShareOfEachRank(nodes: [String]) {
        let orders = (0..<500 * nodes.count).map { nodes.ranked(for: "app-\($0)", by: \.self) }
        for rank in 0...1 {
            for node in nodes { #expect((400...600).contains(orders.count { $0[rank] == node }), "\(node)") }
        }
    }

    @Test func removingANodeKeepsTheOrderOfTheOthers() {
        let order = ["a", "b", "c", "d", "e"].ranked(for: "key", by: \.self)
        #expect(["e", "d", "b", "a"].ranked(for: "key", by: \.self) == order.filter { $0 != "c" })
    }
}
