import Glibc
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarSimulator

/// Seeded simulations of whole clusters. In every scenario, the invariants must hold after the faults end
/// (``CommandLedger/Violation/Rule``).
struct DaemonScenarioTests {
    private func hold(_ seed: UInt64, _ focus: DaemonScenario.Focus = .everything) async throws {
        let scenario = DaemonScenario(seed: seed, focus: focus)
        let outcome = try await scenario.run()
        #expect(
            outcome.violations.isEmpty,
            """
            \(scenario)
            \(outcome.violations.map(\.description).joined(separator: "\n"))
            repeat with: .build/debug/stellar-simulator --seeds \(seed)\(focus == .everything ? "" : " --\(focus)")
            """
        )
    }

    /// `make sim` runs many more seeds.
    @Test(arguments: UInt64(1)...64)
    func invariantsHold(seed: UInt64) async throws {
        try await hold(seed)
    }

    @Test(arguments: UInt64(1)...4)
    func rolloutAndReschedulingInvariantsHold(seed: UInt64) async throws {
        try await hold(seed, .rollouts)
    }

    @Test(arguments: UInt64(1)...6)
    func volumesKeepTheirData(seed: UInt64) async throws {
        try await hold(seed, .volumes)
    }

    @Test(arguments: [
        (SimulatedVolumes.Defect.skipsFinalPass, CommandLedger.Violation.Rule.staleData), (.doesNotFreeze, .tornCopy),
        (.createsMissingVolumes, .staleData), (.hidesDivergence, .lostWrite),
    ])
    func theVolumeChecksNoticeADefect(defect: SimulatedVolumes.Defect, rule: CommandLedger.Violation.Rule) async throws
    {
        for seed in UInt64(1)...20 {
            let outcome = try await DaemonScenario(seed: seed, focus: .volumes).run(with: defect)
            if outcome.violations.contains(where: { $0.rule == rule }) { return }
        }
        Issue.record("no run found that \(rule.rawValue)")
    }

    /// Checks that the scenarios actually trigger the faults that they are meant to test.
    @Test func scenariosExerciseTheirTargetFeatures() async throws {
        var (acknowledged, interrupted) = (0, 0)
        for seed in UInt64(1)...4 {
            let outcome = try await DaemonScenario(seed: seed).run()
            acknowledged += outcome.acknowledged
            interrupted += outcome.interrupted
        }
        #expect(acknowledged > 15 && interrupted > 0, "\(acknowledged), \(interrupted)")
    }

    private static let hasStableSets = getenv("SWIFT_DETERMINISTIC_HASHING") != nil

    @Test(.enabled(if: hasStableSets, "needs SWIFT_DETERMINISTIC_HASHING=1 (make test sets it)"), arguments: [3, 1105])
    func sameSeedGivesTheSameRun(seed: UInt64) async throws {
        let (one, other) = (try await DaemonScenario(seed: seed).run(), try await DaemonScenario(seed: seed).run())
        #expect(one.trace == other.trace && one.jobs == other.jobs)
    }
}
