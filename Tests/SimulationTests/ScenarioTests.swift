import SimulatedGossip
import StellarTestKit
import Testing

/// Seeded simulations. In every scenario the guarantees must hold (``SimulationChecks``), and all nodes must converge
/// after the faults end.
@Suite(.tags(.full))
struct ScenarioTests {
    private func hold(_ seed: UInt64) {
        let scenario = SimulationScenario(seed: seed)
        let outcome = scenario.run()
        #expect(
            outcome.violations.isEmpty,
            """
            \(scenario)
            \(outcome.violations.map(\.description).joined(separator: "\n"))
            repeat with: make sim SEEDS=\(seed) NODES=\(scenario.nodes)
            """
        )
    }

    @Test(arguments: SimulationSeeds.fixed)
    func guaranteesHold(seed: UInt64) {
        hold(seed)
    }

    @Test func sameSeedGivesTheSameRun() {
        #expect(SimulationScenario(seed: 3).run().trace == SimulationScenario(seed: 3).run().trace)
        #expect(SimulationScenario(seed: 3).run().trace != SimulationScenario(seed: 4).run().trace)
    }

    /// The iteration order of sets and dictionaries differs between processes.
    @Test func sameSeedGivesTheSameRunInAnotherProcess() async throws {
        let seeds = ["--seeds", "5,9,11"]
        let program = BuiltProduct.path("gossip-sim")
        let one = try await ChildProcess.check(
            program,
            ["trace"] + seeds,
            environment: ["SWIFT_DETERMINISTIC_HASHING": ""]
        )
        let other = try await ChildProcess.check(program, ["trace"] + seeds)
        let fixed = try await ChildProcess.check(
            program,
            ["trace"] + seeds,
            environment: ["SWIFT_DETERMINISTIC_HASHING": "1"]
        )
        #expect(one == other && other == fixed)
        #expect(one.split(separator: "\n").count == 3)
    }
}
