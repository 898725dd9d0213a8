import Testing

@testable import StellarMonitoring
@testable import StellarState

@Suite struct NodeEventTests {
    @Test func theNodeThatReportsAnOutageReportsItsEnd() {
        var events = NodeEvents()
        func see(_ status: NodeView.Status, isReporter: Bool = true) -> [String] {
            var node = NodeView.unknown("b")
            node.address = "10.0.0.2:9000"
            node.status = status
            return events.update([node], isReporter: isReporter).map(\.text)
        }
        for status in [NodeView.Status.dead, .alive, .suspect] { #expect(see(status).isEmpty) }
        #expect(see(.dead, isReporter: false).isEmpty)
        #expect(see(.dead) == ["node b is down (it does not respond to pings), last seen just now"])
        #expect(see(.dead).isEmpty)
        #expect(see(.alive, isReporter: false) == ["node b is back"])
        #expect(see(.alive).isEmpty)
        #expect(see(.left) == ["node b has shut down or left the cluster"])
    }
}
