import StellarTestKit
import Testing

@testable import StellarGossip

/// New nodes: they become members when they answer.
@Suite struct CandidatesTests {
    private typealias Bench = MembershipBench

    private static func name(_ bench: inout Bench, _ message: GossipMessage) {
        bench.machine.receive(message, from: Bench.endpoint(9), now: bench.now, using: &bench.random)
    }

    @Test func candidateIsAdmittedOnAcknowledgement() throws {
        var bench = Bench()
        Self.name(&bench, Bench.alive("b", 5))
        #expect(bench.machine.member(named: "b") == nil && bench.machine.localState(isJoin: false).nodes.count == 1)
        let ping = try #require(bench.pings().first)
        #expect(ping.to == Bench.endpoint(2))
        #expect(Bench.names(bench.receive(.acknowledgement(Acknowledgement(sequence: ping.sequence)))) == ["joined b"])
        #expect(bench.machine.member(named: "b")?.incarnation == 5 && bench.machine.candidates.isEmpty)
    }

    @Test func candidateIsAdmittedOnIncomingPing() {
        var bench = Bench()
        Self.name(&bench, Bench.alive("b", 1))
        var ping = Ping(sequence: 7, node: "me")
        ping.sourceNode = "b"
        // From another address it proves nothing.
        Self.name(&bench, .ping(ping))
        #expect(bench.machine.member(named: "b") == nil)
        bench.machine.receive(.ping(ping), from: Bench.endpoint(2), now: bench.now, using: &bench.random)
        #expect(bench.machine.member(named: "b") != nil)
    }

    @Test func unresponsiveCandidateIsDiscarded() {
        var bench = Bench()
        bench.receive(Bench.alive("real", 1, at: 9))
        Self.name(&bench, Bench.alive("invented", 1))
        _ = bench.machine.takeEffects()
        var (pings, streams, requests) = (0, 0, 0)
        var events: [GossipEvent] = []
        let end = bench.now + .seconds(3)
        while bench.machine.deadline <= end {
            bench.now = max(bench.now, bench.machine.deadline)
            bench.machine.advance(now: bench.now, using: &bench.random)
            for effect in bench.machine.takeEffects() {
                switch effect {
                case .send(let messages, Bench.endpoint(2), _): pings += messages.count
                case .send(let messages, _, _):
                    for case .indirectPing? in messages.map({ PacketCodec().decode($0[...]).messages.first }) {
                        requests += 1
                    }
                case .pingOnStream(_, Bench.endpoint(2), _): streams += 1
                case .event(let event): events.append(event)
                default: break
                }
            }
        }
        #expect(pings == 2 && streams == 1 && requests == 1, "the first ping was sent before")
        #expect(bench.machine.candidates.isEmpty && !Bench.names(events).contains { $0.contains("invented") })
    }

    /// Datagrams to it are lost.
    @Test func candidateIsAdmittedOnTCPAcknowledgement() {
        var bench = Bench()
        Self.name(&bench, Bench.alive("b", 1))
        bench.pass(.milliseconds(1100))
        let sequence = bench.machine.candidateOrder[0]
        bench.machine.streamAnswered(sequence: sequence)
        #expect(Bench.names(bench.pass(.milliseconds(500))) == ["joined b"])
    }

    @Test func forgedNodesDoNotDelayProbes() throws {
        var bench = Bench()
        bench.receive(Bench.alive("b", 1))
        for number in 0..<20_000 { Self.name(&bench, Bench.alive("invented \(number)", 1, at: 3)) }
        #expect(bench.machine.candidates.count == MembershipMachine.maximumCandidates)
        #expect(bench.machine.presentCount == 2)
        _ = bench.machine.takeEffects()
        // Each probe is of b, which is soon found dead.
        #expect(Bench.names(bench.pass(.seconds(30))).contains("failed b"))
        // Each second, some connections fail.
        bench.pass(.seconds(60))
        #expect(bench.machine.candidates.isEmpty)
    }

    @Test func aCandidateThatLeftIsForgotten() {
        var bench = Bench()
        Self.name(&bench, Bench.alive("b", 2))
        Self.name(&bench, Bench.dead("b", 1))
        #expect(bench.machine.candidates.count == 1)
        Self.name(&bench, Bench.dead("b", 2, from: "b"))
        #expect(bench.machine.candidates.isEmpty)
    }
}
