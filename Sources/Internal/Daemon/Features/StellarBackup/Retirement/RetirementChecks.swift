/// Decides when a request has to wait for the backup location to be read. Times are in seconds since 1970, because other
/// clocks may stand still while a virtual machine is suspended.
struct RetirementChecks: Sendable {
    /// How often the location is read. Noticing an outage and restoring a cluster usually takes longer.
    static let interval: Int64 = 300
    /// How long an answer is good on a node that has lost its peers, as every removed node has.
    private static let isolatedLifetime: Int64 = 10
    /// While the storage fails, requests wait for it at most this often.
    private static let failurePause: Int64 = 60

    /// The number of reads that have ended.
    private(set) var count = 0
    /// When the last read ended; nil if it failed.
    private var confirmed: Int64?
    /// When requests began to wait, and ``count`` at that time.
    private var wait: (start: Int64, count: Int)?

    mutating func finish(succeeded: Bool, now: Int64) {
        count += 1
        confirmed = succeeded ? now : nil
        if succeeded { wait = nil }
    }

    /// How long a request waits for the next read to end. The requests of one command share the `limit`.
    mutating func patience(upTo limit: Duration, isIsolated: Bool, now: Int64) -> Duration {
        let lifetime = isIsolated ? Self.isolatedLifetime : Self.interval + Self.failurePause
        if let confirmed, (0..<lifetime).contains(now - confirmed) { return .zero }
        if let wait, (0..<Self.failurePause).contains(now - wait.start) {
            return wait.count == count ? max(limit - .seconds(now - wait.start), .zero) : .zero
        }
        wait = (now, count)
        return limit
    }
}
