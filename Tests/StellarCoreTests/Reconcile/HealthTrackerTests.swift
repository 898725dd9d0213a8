import StellarCore
import Testing

@Suite struct HealthTrackerTests {
    private typealias Tracker = HealthTracker<ContinuousClock.Instant>
    private let start = ContinuousClock.now
    private let check = HealthCheck(probe: .tcp(port: 1), interval: .seconds(10), startPeriod: .seconds(5), retries: 3)

    /// Runs one probe per second. In `findings`, `+` is a success and `-` is a failure.
    private func health(after findings: String, of check: HealthCheck? = nil) -> Health {
        var tracker = Tracker(check ?? self.check, start: start)
        for (second, finding) in findings.enumerated() {
            tracker.checked(isHealthy: finding == "+", now: start + .seconds(second + 1))
        }
        return tracker.health
    }

    @Test(arguments: [
        ("", Health.starting), ("-", .starting), ("----+", .healthy), ("+--", .healthy), ("+---", .unhealthy),
        ("+--+--", .healthy), ("+---+", .healthy), ("+----", .unhealthy),
    ])
    func probeResultsDetermineHealth(_ findings: String, _ health: Health) {
        #expect(self.health(after: findings) == health)
    }

    /// The deadline is 5 s + 3 × 10 s, regardless of how often probes run.
    @Test func staysStartingUntilStartupDeadline() {
        #expect(health(after: String(repeating: "-", count: 34)) == .starting)
        #expect(health(after: String(repeating: "-", count: 35)) == .unhealthy)
        #expect(health(after: String(repeating: "-", count: 36) + "+") == .healthy)
    }

    @Test func probesUseStartIntervalWhileStarting() {
        var tracker = Tracker(check, start: start)
        #expect(tracker.pause == .milliseconds(100))
        tracker.checked(isHealthy: false, now: start.advanced(by: .seconds(5)))
        #expect(tracker.pause == .seconds(1))
        tracker.checked(isHealthy: true, now: start)
        #expect(tracker.pause == .seconds(10))
        #expect(
            Tracker(HealthCheck(probe: .tcp(port: 1), interval: .milliseconds(200)), start: start).pause < .seconds(1)
        )
    }

    /// After a restart of the daemon.
    @Test func resumesFromPreviousHealth() {
        var tracker = Tracker(check, start: start, health: .healthy)
        tracker.checked(isHealthy: false, now: start)
        #expect(tracker.health == .healthy && tracker.pause == .seconds(10))
    }
}
