import StellarCore
import StellarTestKit
import Testing

@testable import StellarGossip

struct DistanceTests {
    private func distance(_ milliseconds: Int...) -> NodeDistance {
        NodeDistance(samples: milliseconds.map { .milliseconds($0) })
    }

    @Test func busyHostStaysNearby() {
        let busy = distance(400, 90, 250, 80, 3, 700)
        #expect(!busy.isDistant)
        #expect(busy.timeout(.seconds(3)) == .seconds(3))
    }

    @Test func onlyLargeChangesMoveTheEstimate() {
        #expect(distance(30, 22, 90, 25, 24, 18, 30).roundTrip == .milliseconds(22))
        #expect(!distance(30, 22, 90, 25, 24, 2).isDistant)
    }

    @Test func firstSampleExtendsCalls() {
        #expect(distance(500).timeout(.seconds(1)) == .seconds(4))
    }

    @Test func lateAcknowledgementsMakeProbesLongerAndRarer() throws {
        var timing = GossipTiming.local
        timing.allowDistantNodes()
        var bench = MembershipBench(timing)
        bench.receive(MembershipBench.alive("b", 1, at: 9))
        for number in 0..<50 {
            while bench.machine.probe == nil { bench.jump(max(bench.machine.deadline - bench.now, .zero)) }
            bench.pass(.milliseconds(600))
            let probe = try #require(bench.machine.probe)
            #expect(probe.isIndirect == (number < 2))
            bench.receive(.acknowledgement(Acknowledgement(sequence: probe.sequence)))
        }
        #expect(bench.machine.member(named: "b")?.distance.roundTrip == .milliseconds(600))
        #expect(bench.now > GossipTime(nanoseconds: 120_000_000_000))
    }
}
