import Glibc
import SimulatedGossip
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarSimulator

/// Seeded simulations of whole clusters. In every scenario, the invariants must hold after the faults end
/// (``CommandLedger/Violation/Rule``).
///
/// They run in the simulator's binary. `make sim` runs many more seeds.
@Suite(.tags(.full, .soak))
struct DaemonSeedTests {
    @Test(arguments: [
        (Soak.either(24, long: 100), [String]()), (4, ["--rollouts"]), (6, ["--volumes"]), (8, ["--backups"]),
        (Soak.either(6, long: 100), ["--growth"]), (Soak.either(3, long: 100), ["--sites"]),
    ])
    func invariantsHold(seeds: Int, focus: [String]) async throws {
        let output = try await ChildProcess.check(
            BuiltProduct.path("stellar-simulator"),
            ["--seeds", "1-\(seeds)"] + focus
        )
        #expect(output.contains("\(seeds) passed, 0 failed"))
    }

    /// A stop of an app that was created again, while the node that had deleted it was collecting its records.
    @Test func rolloutRegressionsPass() async throws {
        let output = try await ChildProcess.check(
            BuiltProduct.path("stellar-simulator"),
            ["--rollouts", "--seeds", "2066"]
        )
        #expect(output.contains("1 passed, 0 failed"))
    }

    /// These seeds have found defects. A change in timing can make them take another course.
    @Test func backupRegressionsPass() async throws {
        let output = try await ChildProcess.check(
            BuiltProduct.path("stellar-simulator"),
            ["--backups", "--seeds", "232,455,994,1048,1217,1669"]
        )
        #expect(output.contains(" passed, 0 failed"))
    }
}

/// The scenarios are repeatable, and can find defects.
@Suite(.tags(.full))
struct DaemonScenarioTests {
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
            #expect(outcome.violations.isEmpty, "seed \(seed)")
            acknowledged += outcome.acknowledged
            interrupted += outcome.interrupted
        }
        #expect(acknowledged > 15 && interrupted > 0, "\(acknowledged), \(interrupted)")
    }

    private static let hasStableSets = getenv("SWIFT_DETERMINISTIC_HASHING") != nil

    @Test(
        .enabled(if: hasStableSets, "needs SWIFT_DETERMINISTIC_HASHING=1 (the test runner sets it)"),
        arguments: [3, 1105]
    )
    func sameSeedGivesTheSameRun(seed: UInt64) async throws {
        let (one, other) = (try await DaemonScenario(seed: seed).run(), try await DaemonScenario(seed: seed).run())
        #expect(one.trace == other.trace && one.jobs == other.jobs)
    }
}
