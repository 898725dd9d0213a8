import StellarCore
import StellarPlanning

/// Decides when a job with the schedule `@addresses` runs.
struct AddressTrigger {
    /// The seconds to wait after each consecutive failure. They grow because DNS providers limit the rate of requests.
    private static let retryDelays: [Int64] = [10, 20, 40, 80, 160, 300]

    /// The job's runs when this node took the job over, or last started it.
    var known: [JobRun]

    /// Whether `run` should start.
    ///
    /// - Parameters:
    ///   - runs: the job's runs on all nodes, oldest first.
    ///   - scheduledSince: when the job was added or resumed, in seconds since 1970.
    func isDue(_ run: JobRun, after runs: [JobRun], scheduledSince: Int64? = nil) -> Bool {
        guard run.addresses?.isEmpty == false else { return false }
        guard let last = runs.last, last.addresses == run.addresses, last.specification == run.specification else {
            return true
        }
        if let scheduledSince, last.startedAt < scheduledSince, scheduledSince <= run.startedAt { return true }
        // A run on the other side of a partition may have overwritten this node's result.
        if runs.contains(where: { $0.node != run.node && !known.contains($0) }) { return true }
        let failures = runs.reversed().prefix(while: { $0.state != .succeeded }).count
        guard let delay = Self.retryDelays.prefix(failures).last else { return false }
        let end = last.finishedAt ?? last.startedAt
        // A time in the future comes from a wrong clock.
        return end <= run.startedAt - delay || end > run.startedAt
    }
}
