import StellarSystem

/// Decides when to start Caddy again after it exited or failed to start.
struct CaddyBackoff: Sendable {
    private static let backoff = Backoff(from: .seconds(1), to: .seconds(30))
    /// After running for this long, Caddy is no longer considered to be in a crash loop.
    static let stableTime = Duration.seconds(30)

    private var failures = 0
    private var lastFailure: ContinuousClock.Instant?
    private var runningSince: ContinuousClock.Instant?

    /// Whether the delay has passed. It is zero after the first failure, and then doubles from one second.
    func allowsStart(now: ContinuousClock.Instant) -> Bool {
        guard let lastFailure, failures > 1 else { return true }
        return lastFailure.duration(to: now) >= Self.backoff.delay(failures: failures - 1)
    }

    /// The last error, if Caddy exited repeatedly after starting and has not been stable since.
    private(set) var crashLoop: String?

    mutating func failed(_ reason: String, now: ContinuousClock.Instant) {
        if runningSince != nil, failures > 0 { crashLoop = reason }
        failures += 1
        lastFailure = now
        runningSince = nil
    }

    /// Records that Caddy is serving.
    mutating func running(now: ContinuousClock.Instant) {
        let since = runningSince ?? now
        if since.duration(to: now) >= Self.stableTime { self = CaddyBackoff() }
        runningSince = since
    }
}
