import SimulatedGossip
import StellarCore
import StellarDaemon
import StellarOrchestrator
import StellarPlanning

/// Runs clusters of Stellar daemons in simulated time. It needs no root, no network and no containerd.
package enum Simulator {
    /// Runs a randomized scenario for each seed and checks all invariants.
    ///
    /// - Parameters:
    ///   - text: A list of seeds and ranges, such as `7,9,100-200`.
    ///   - focus: The kind of workload and faults.
    ///   - report: Receives a description of each failed run, and then a summary.
    /// - Returns: Whether the invariants held in all runs.
    package static func check(
        seeds text: String,
        focus: DaemonScenario.Focus,
        report: (String) -> Void
    ) async throws -> Bool {
        guard let seeds = SimulationSeeds.parse(text) else {
            throw AppError(.invalidArgument, "\"\(text)\" is not a list of seeds such as 7,9,100-200")
        }
        var failed = 0
        for scenario in seeds.lazy.map({ DaemonScenario(seed: $0, focus: focus) }) {
            let violations = try await scenario.run().violations
            guard !violations.isEmpty else { continue }
            failed += 1
            report((["\(scenario)"] + violations.map(\.description)).joined(separator: "\n"))
        }
        report("\(seeds.count - failed) passed, \(failed) failed")
        return failed == 0
    }
}
