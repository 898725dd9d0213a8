import SimulatedGossip
import StellarCore
import StellarDaemon
import StellarOrchestrator
import StellarState
import StellarSystem

/// Runs clusters of Stellar daemons in simulated time. It needs no root, no network and no containerd.
package enum Simulator {
    /// Runs the scenario file at `path` and returns its timeline as text.
    ///
    /// If `picture` is not nil, the timeline is also written to that path as SVG.
    package static func play(_ path: String, picture: String?) async throws -> String {
        func read(_ path: String) -> [UInt8]? { ProcFile.bytes(path, limit: AppFile.maximumSize + 1) }
        guard let bytes = read(path) else { throw Disk.failure("read", path) }
        let folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        let script = try ScriptDecoder.decode(bytes) { read($0.hasPrefix("/") ? $0 : folder + $0) }
        let timeline = try await ScriptRun.play(script)
        if let picture { try Disk.replace(picture, with: TimelinePicture(timeline).svg) }
        return timeline.text
    }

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
