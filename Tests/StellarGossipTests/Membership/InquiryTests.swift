import StellarTestKit
import Testing

@testable import StellarGossip

/// Fast failure detection based on nacks and TCP connection results.
struct InquiryTests {
    private typealias Bench = MembershipBench

    /// Returns a machine with an unanswered probe whose indirect pings and TCP ping are in flight.
    private static func probing(_ others: Int = 8) throws -> (bench: MembershipBench, probe: MembershipMachine.Probe) {
        var bench = Bench()
        for number in 0..<others { bench.receive(Bench.alive("n\(number)", 1, at: UInt8(number + 2))) }
        while bench.machine.probe == nil { bench.jump(max(bench.machine.deadline - bench.now, .zero)) }
        while bench.machine.probe?.isIndirect == false {
            bench.jump(max(bench.machine.deadline - bench.now, .zero))
        }
        _ = bench.machine.takeEffects()
        return (bench, try #require(bench.machine.probe))
    }

    private static func nacks(_ count: Int, _ sequence: UInt32, _ bench: inout MembershipBench) -> [GossipEvent] {
        (0..<count).flatMap { _ in bench.receive(.negativeAcknowledgement(.init(sequence: sequence))) }
    }

    private static func state(_ bench: MembershipBench, _ probe: MembershipMachine.Probe) -> NodeState? {
        bench.machine.member(named: probe.name)?.state
    }

    @Test func unreachableHostIsDeclaredDeadAfterTwoIntervals() throws {
        var (bench, probe) = try Self.probing()
        _ = Self.nacks(3, probe.sequence, &bench)
        bench.jump(probe.end - bench.now)
        #expect(Self.state(bench, probe) == .suspect)
        let inquiry = try #require(bench.machine.inquiry)
        #expect(inquiry.evidence.expectedNacks == MembershipMachine.inquiryHelpers)
        _ = Self.nacks(5, inquiry.sequence, &bench)
        // Other probes are answered meanwhile.
        var events: [GossipEvent] = []
        while bench.now < inquiry.end {
            bench.jump(max(min(bench.machine.deadline, inquiry.end) - bench.now, .zero))
            if let other = bench.machine.probe {
                events += bench.receive(.acknowledgement(Acknowledgement(sequence: other.sequence)))
            }
        }
        #expect(Bench.names(events + bench.events()) == ["failed \(probe.name)"])
        #expect(bench.now - probe.sent == bench.machine.configuration.probeInterval * 2)
    }

    /// Two of three nacks and a refused connection are enough, because the third helper may be dead too.
    @Test func refusedConnectionDeclaresNodeDeadImmediately() throws {
        var (bench, probe) = try Self.probing()
        bench.machine.streamConnected(sequence: probe.sequence, false, now: bench.now)
        #expect(Self.nacks(1, probe.sequence, &bench).isEmpty)
        #expect(Bench.names(Self.nacks(1, probe.sequence, &bench)) == ["failed \(probe.name)"])
        #expect(bench.machine.probe == nil && bench.now < probe.end)
    }

    @Test func deathIsReportedDirectlyToAllMembers() throws {
        var (bench, probe) = try Self.probing()
        _ = Self.nacks(3, probe.sequence, &bench)
        let target = try #require(bench.machine.member(named: probe.name))
        bench.machine.streamConnected(sequence: probe.sequence, false, now: bench.now)
        let dead = Dead(node: target.name, incarnation: target.incarnation, from: bench.machine.name).encoded()
        let receivers = bench.machine.takeEffects().compactMap { effect -> GossipEndpoint? in
            if case .send([dead], let endpoint, _) = effect { endpoint } else { nil }
        }
        #expect(Set(receivers).count == 7 && !receivers.contains(target.endpoint))
    }

    @Test func refusalAfterNacksDeclaresNodeDead() throws {
        var (bench, probe) = try Self.probing()
        _ = Self.nacks(3, probe.sequence, &bench)
        bench.machine.streamConnected(sequence: probe.sequence, false, now: bench.now)
        #expect(Self.state(bench, probe) == .dead)
    }

    /// Its kernel accepts connections: the process is slow, or paused.
    @Test func pausedNodeGetsFullSuspicionTimeout() throws {
        var (bench, probe) = try Self.probing()
        _ = Self.nacks(3, probe.sequence, &bench)
        bench.machine.streamConnected(sequence: probe.sequence, true, now: bench.now)
        bench.jump(probe.end - bench.now)
        #expect(Self.state(bench, probe) == .suspect && bench.machine.inquiry == nil)
    }

    /// If the helpers are silent, this node may be the one that is cut off.
    @Test(arguments: [0, 1])
    func fastDetectionRequiresMajorityOfNacks(nacks: Int) throws {
        var (bench, probe) = try Self.probing()
        _ = Self.nacks(nacks, probe.sequence, &bench)
        bench.jump(probe.end - bench.now)
        #expect(Self.state(bench, probe) == .suspect && bench.machine.inquiry == nil)
    }

    enum Sign: CaseIterable {
        case acknowledgement, stream, connection, refutation, silentHelpers
    }

    /// Any sign that the target is alive, or that this node is cut off, restores the normal suspicion timeout.
    @Test(arguments: Sign.allCases)
    func anySignOfLifeEndsTheInquiry(sign: Sign) throws {
        var (bench, probe) = try Self.probing()
        _ = Self.nacks(3, probe.sequence, &bench)
        bench.jump(probe.end - bench.now)
        let inquiry = try #require(bench.machine.inquiry)
        if sign != .silentHelpers { _ = Self.nacks(5, inquiry.sequence, &bench) }
        switch sign {
        case .acknowledgement: bench.receive(.acknowledgement(Acknowledgement(sequence: inquiry.sequence)))
        case .stream: bench.machine.streamAnswered(sequence: inquiry.sequence)
        case .connection: bench.machine.streamConnected(sequence: inquiry.sequence, true, now: bench.now)
        case .refutation:
            let member = try #require(bench.machine.member(named: probe.name))
            bench.receive(.alive(Alive(node: member.name, incarnation: 2, address: member.address, port: member.port)))
        case .silentHelpers: _ = Self.nacks(2, inquiry.sequence, &bench)
        }
        bench.jump(inquiry.end - bench.now)
        #expect(Self.state(bench, probe) == (sign == .refutation ? .alive : .suspect))
        #expect(bench.machine.inquiry == nil)
    }

    /// In a two-node cluster there are no helpers, so only a refused connection counts as evidence.
    @Test(arguments: [true, false])
    func fastDetectionWithoutHelpersRequiresRefusedConnection(isRefused: Bool) throws {
        var (bench, probe) = try Self.probing(1)
        if isRefused { bench.machine.streamConnected(sequence: probe.sequence, false, now: bench.now) }
        #expect(Self.state(bench, probe) == .alive)
        bench.jump(probe.end - bench.now)
        #expect((bench.machine.inquiry != nil) == isRefused && Self.state(bench, probe) == .suspect)
        guard let inquiry = bench.machine.inquiry else { return }
        bench.machine.streamConnected(sequence: inquiry.sequence, false, now: bench.now)
        bench.jump(inquiry.end - bench.now)
        #expect(Self.state(bench, probe) == .dead)
    }

    @Test func doubtedNodeIsProbedNext() throws {
        var bench = Bench()
        for number in 0..<8 { bench.receive(Bench.alive("n\(number)", 1, at: UInt8(number + 2))) }
        while bench.machine.probe != nil || bench.machine.nextProbe <= bench.now {
            bench.jump(max(bench.machine.deadline - bench.now, .zero))
            guard let probe = bench.machine.probe else { continue }
            bench.receive(.acknowledgement(Acknowledgement(sequence: probe.sequence)))
        }
        for name in ["n5", "n5", "nobody", "me"] { bench.machine.doubt(name, now: bench.now) }
        #expect(bench.machine.doubted == ["n5"])
        bench.jump(.zero)
        #expect(bench.machine.probe?.name == "n5" && bench.machine.doubted.isEmpty)
    }

    /// Without a key, one machine can answer for any number of names.
    @Test func oneEndpointHasTwoNamesAtMost() {
        var bench = Bench()
        for number in 0..<5 { bench.receive(Bench.alive("n\(number)", 1, at: 2)) }
        #expect(bench.machine.members.map(\.name) == ["me", "n0", "n1"])
        #expect(bench.machine.counters.refusedMembers == 3)
        // A machine that is renamed again gets its name when the first one is dead.
        bench.receive(Bench.dead("n0", 1))
        bench.receive(Bench.alive("n4", 1, at: 2))
        #expect(bench.machine.member(named: "n4")?.state == .alive)
    }
}
