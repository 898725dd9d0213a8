import Testing

@testable import StellarGossip

/// A probe compares member lists, and the periodic push/pull runs only if they differ.
@Suite struct ComparisonTests {
    private func bench() -> MembershipBench {
        var bench = MembershipBench()
        for number in UInt8(2)...9 { bench.receive(MembershipBench.alive("n\(number)", 1, at: number)) }
        return bench
    }

    /// Runs five minutes in which every ping is acknowledged.
    ///
    /// - Returns: the targets of the comparisons, and of the push/pulls after the first comparison.
    private func run(listsAreEqual: Bool) -> (compared: [GossipEndpoint], exchanged: [GossipEndpoint]) {
        var bench = bench()
        var compared: [GossipEndpoint] = []
        var exchanged: [GossipEndpoint] = []
        let end = bench.now + .seconds(320)
        while bench.machine.deadline <= end {
            bench.now = max(bench.now, bench.machine.deadline)
            bench.machine.advance(now: bench.now, using: &bench.random)
            for effect in bench.machine.takeEffects() {
                if case .pushPull(let peer) = effect, !compared.isEmpty { exchanged.append(peer) }
                guard case .send(let messages, let peer, _) = effect,
                    case .ping(let ping)? = PacketCodec().decode(messages[0][...]).messages.first
                else { continue }
                if ping.view != nil { compared.append(peer) }
                var ack = Acknowledgement(sequence: ping.sequence)
                ack.view = listsAreEqual ? ping.view : nil
                bench.receive(.acknowledgement(ack))
            }
        }
        return (compared, exchanged)
    }

    @Test func equalListsNeedNoPushPull() {
        let (compared, exchanged) = run(listsAreEqual: true)
        #expect(compared.count == 10)
        #expect(exchanged.isEmpty)
    }

    @Test func thePushPullGoesToTheNodeThatDiffers() {
        let (compared, exchanged) = run(listsAreEqual: false)
        #expect(compared.count == 10)
        #expect(exchanged == compared)
    }

    @Test func checksumConfirmationRequiresMatchAndIsRateLimited() {
        var bench = bench()
        func confirms(_ view: UInt32, after pause: Duration) -> Bool {
            bench.now = bench.now + pause
            var ping = Ping(sequence: 7, node: "me")
            ping.view = view
            return bench.answers(to: .ping(ping)).contains { message in
                if case .acknowledgement(let ack) = message { ack.view == view } else { false }
            }
        }
        let view = bench.machine.viewChecksum
        #expect(confirms(view, after: .zero))
        #expect(!confirms(view, after: .milliseconds(1)))
        #expect(!confirms(view &+ 1, after: .milliseconds(200)))
        #expect(confirms(view, after: .milliseconds(200)))
    }

    @Test(arguments: [
        MembershipBench.alive("n2", 2), MembershipBench.alive("new", 1, at: 20), MembershipBench.suspect("n2", 1),
        MembershipBench.dead("n2", 1),
    ])
    func newsChangesTheChecksum(_ news: GossipMessage) {
        var bench = bench()
        let before = bench.machine.viewChecksum
        bench.receive(news)
        #expect(bench.machine.viewChecksum != before)
    }
}
