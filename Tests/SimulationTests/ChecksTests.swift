import SimulatedGossip
import StellarTestKit
import Testing

@testable import StellarGossip

/// Verifies that every check can fail, by giving each one a cluster that violates its rule.
@Suite(.tags(.full))
struct ChecksTests {
    private typealias Rule = SimulationChecks.Violation.Rule

    /// A cluster that keeps the bounds of `promised`, unless `configuration` differs.
    private static func cluster(
        _ count: Int = 8,
        configuration: GossipTiming = .lan,
        promised: GossipTiming = .lan,
        rejoins: Bool = true
    ) -> GossipSimulation {
        let bounds = SimulationBounds(configuration: promised, nodes: count)
        var simulation = GossipSimulation(
            seed: 1,
            configuration: configuration,
            rejoins: rejoins,
            checks: SimulationChecks(bounds)
        )
        simulation.start()
        for index in 1..<count { simulation.start(joining: index / 2) }
        return simulation
    }

    private static func broken(_ simulation: GossipSimulation) -> Set<Rule> {
        Set(simulation.checks?.violations.map(\.rule) ?? [])
    }

    @Test func healthyClusterViolatesNothing() {
        var simulation = Self.cluster()
        simulation.expectConvergence()
        simulation.crash(3)
        simulation.run(for: .seconds(300))
        simulation.expectConvergence()
        #expect(Self.broken(simulation).isEmpty)
        #expect(simulation.checks?.crashesNoticed == 7)
    }

    /// An attacker without a key announces hundreds of fake nodes. A real crash must still be detected within the usual
    /// bound.
    @Test func inventedNodesDelayNoDetection() {
        var simulation = Self.cluster()
        simulation.expectConvergence()
        let address = simulation.nodes[2].machine.own.address
        for number in 0..<300 {
            let claim = Alive(node: "invented \(number)", incarnation: 1, address: address, port: UInt16(9000 + number))
            simulation.forge(.alive(claim), at: number % 8)
        }
        simulation.crash(3)
        simulation.run(for: .seconds(120))
        simulation.expectConvergence()
        #expect(Self.broken(simulation).isEmpty && simulation.checks?.crashesNoticed == 7)
        #expect(simulation.up.allSatisfy { simulation.nodes[$0].machine.members.count <= 8 })
    }

    @Test func falseDeath() {
        var hasty = GossipTiming.lan
        hasty.suspicionMultiplier = 1
        hasty.suspicionMaximumMultiplier = 1
        hasty.streamPings = false
        hasty.indirectChecks = 0
        var simulation = Self.cluster(configuration: hasty)
        simulation.network.loss = 0.1
        simulation.run(for: .seconds(300))
        #expect(Self.broken(simulation).contains(.falseDeath))
    }

    @Test func lateDetection() {
        var patient = GossipTiming.lan
        patient.suspicionMultiplier = 100
        // With them, a lost machine is found without a suspicion.
        patient.streamPings = false
        var simulation = Self.cluster(configuration: patient)
        simulation.converges()
        simulation.crash(3)
        simulation.run(for: .seconds(120))
        #expect(Self.broken(simulation) == [.lateDetection])
    }

    @Test func datagramSize() {
        var small = GossipTiming.lan
        small.datagramBytes = 200
        var simulation = Self.cluster(promised: small)
        simulation.run(for: .seconds(5))
        #expect(Self.broken(simulation) == [.datagramSize])
    }

    @Test func queueSize() {
        var small = GossipTiming.lan
        small.queueBytes = 200
        var simulation = Self.cluster(promised: small)
        simulation.run(for: .seconds(5))
        #expect(Self.broken(simulation) == [.queueSize])
    }

    @Test func detectsIncarnationGoingBackwards() {
        var simulation = Self.cluster()
        simulation.converges()
        let before = simulation.nodes[2].machine
        simulation.update(2, metadata: [1])
        simulation.setBack(2, to: before)
        #expect(Self.broken(simulation) == [.incarnation])
    }

    @Test func incarnationThatAnotherNodeRaised() {
        var simulation = Self.cluster()
        simulation.converges()
        let victim = simulation.nodes[2].machine.own
        let claim = Alive(node: victim.name, incarnation: 9, address: victim.address, port: victim.port)
        simulation.forge(.alive(claim), at: 5)
        #expect(Self.broken(simulation) == [.incarnation])
    }

    @Test func ownStateAndFalseLeave() {
        var simulation = Self.cluster()
        simulation.converges()
        var leaving = simulation.nodes[2].machine
        leaving.leave(now: leaving.own.since)
        simulation.setBack(2, to: leaving)
        simulation.run(for: .seconds(5))
        #expect(Self.broken(simulation) == [.ownState, .falseLeave])
    }

    @Test func resurrection() {
        var simulation = Self.cluster()
        simulation.converges()
        let before = simulation.nodes[5].machine
        let claim = simulation.nodes[2].machine.own.claim
        simulation.crash(2)
        simulation.run(for: .seconds(600))
        #expect(Self.broken(simulation).isEmpty)
        // It names a node that the others have long forgotten. They believe it only if the node answers.
        simulation.setBack(5, to: before)
        simulation.run(for: .seconds(60))
        #expect(!Self.broken(simulation).contains(.resurrection))
        simulation.forge(.alive(claim), at: 0)
        for sequence in simulation.nodes[0].machine.candidateOrder {
            simulation.forge(.acknowledgement(Acknowledgement(sequence: sequence)), at: 0)
        }
        #expect(Self.broken(simulation).contains(.resurrection))
    }

    @Test func wakefulness() {
        var restless = GossipTiming.lan
        restless.pushPullInterval = .zero
        var simulation = Self.cluster(configuration: restless)
        simulation.run(for: .microseconds(1))
        #expect(Self.broken(simulation).contains(.wakefulness))
    }

    /// Without Rejoin, a three-minute network partition never heals, as in memberlist.
    @Test func disagreement() {
        var simulation = Self.cluster(rejoins: false)
        simulation.converges()
        for index in 0..<4 { simulation.network.groups[index] = 1 }
        simulation.run(for: .seconds(180))
        simulation.network.groups = [:]
        simulation.converges()
        #expect(Self.broken(simulation) == [.disagreement])
    }
}
