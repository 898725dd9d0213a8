import StellarCore
import Testing

@testable import StellarOrchestrator
@testable import StellarState

struct NodeAbsencesTests {
    @Test func downtimeCountsFromLastSeen() throws {
        let start = ContinuousClock.now
        var absences = NodeAbsences(now: start)
        func dead(_ name: String, seen ago: Int) -> [NodeView] {
            let member = ClusterMember(name: name, address: "", state: .dead, lastSeen: .seconds(ago))
            return NodeView.all([member], own: Node(id: "a"))
        }
        absences.update(dead("b", seen: 5), troubled: [], now: start)
        #expect(absences.absence(of: "b", now: start) == .seconds(5))
        #expect(absences.absence(of: "b", now: start + .seconds(30)) == .seconds(35))
        #expect(absences.absence(of: "a", now: start) == nil)
        // A node that has not been seen yet may still be booting after a power failure.
        absences.update([NodeView.unknown("c")], troubled: [], now: start)
        #expect(absences.absence(of: "c", now: start) == .zero - NodeAbsences.startGrace)
        // The node is up but cannot run containers.
        absences.update(NodeView.all([], own: Node(id: "a")), troubled: ["a"], now: start)
        #expect(absences.absence(of: "a", now: start + .seconds(9)) == .seconds(9))
        absences.update(NodeView.all([], own: Node(id: "a")), troubled: [], now: start + .seconds(10))
        #expect(absences.presence(of: "a", now: start + .seconds(12)) == .seconds(2))
        // A node whose own link has just come back can declare another one down that it has not heard for that reason.
        let alive = ClusterMember(
            name: "b",
            address: "",
            metadata: try NodeAnnouncement(address: "b:9000").metadata().bytes
        )
        absences.update(NodeView.all([alive], own: Node(id: "a")), troubled: [], now: start)
        absences.update(dead("b", seen: 25), troubled: [], now: start + .seconds(25))
        #expect(absences.absence(of: "b", now: start + .seconds(25)) == .seconds(10))
    }
}
