/// Follows the checks of one process: a pure state machine.
///
/// ```
///            first success               `retries` failures in a row
/// starting ───────────────▶ healthy ──────────────────────────────────▶ unhealthy
///    │                         ▲                                            │
///    │                         └───────────────── success ──────────────────┤
///    └── no success within start_period + retries × interval ──────────────▶┘
/// ```
///
/// The deadline of a start does not depend on how often a new process is checked, so frequent checks find out sooner that it
/// works, and never that it does not. It has no clock and no timer.
///
/// The implicit readiness check has no deadline. It is unhealthy only while the process keeps listening on the wrong address.
public struct HealthTracker<Moment: InstantProtocol>: Sendable where Moment.Duration == Duration {
    /// The check. It may change while the process runs.
    public let check: HealthCheck
    /// What the checks have shown so far.
    public private(set) var health: Health
    /// The number of failures since the last success.
    public private(set) var failures = 0
    /// When a process that never was healthy counts as unhealthy.
    private let deadline: Moment
    private let start: Moment
    /// The time from ``start`` to the latest check.
    private var age = Duration.zero
    /// Since when the process has been listening only on other addresses or ports.
    private var wrongAddressSince: Moment?

    /// Creates the tracker of a process.
    ///
    /// - Parameters:
    ///   - check: how it is checked.
    ///   - start: when the process started.
    ///   - health: what an earlier tracker of the same process found.
    public init(_ check: HealthCheck, start: Moment, health: Health = .starting) {
        self.check = check
        self.health = health
        self.start = start
        deadline = start.advanced(by: check.startPeriod + check.interval * check.retries)
    }

    /// The time until the next check.
    public var pause: Duration {
        // Readiness probes back off, so that they add about a tenth to the start time of any process.
        if check.isReadinessOnly { return min(max(age / 10, .milliseconds(10)), check.startInterval) }
        return health == .starting ? min(check.startInterval, check.interval) : check.interval
    }

    /// Whether no more checks are needed.
    package var isFinished: Bool { check.isReadinessOnly && health == .healthy }

    /// Records a failed readiness check of a process that listens only on other addresses or ports.
    package mutating func foundWrongAddress(now: Moment) {
        failures += 1
        age = start.duration(to: now)
        let since = wrongAddressSince ?? now
        wrongAddressSince = since
        if since.duration(to: now) >= HealthCheck.wrongAddressLimit { health = .unhealthy }
    }

    /// Notes the outcome of a check.
    ///
    /// - Parameters:
    ///   - isHealthy: whether it succeeded.
    ///   - now: when it ended.
    public mutating func checked(isHealthy: Bool, now: Moment) {
        guard !isHealthy else { return (health, failures) = (.healthy, 0) }
        failures += 1
        age = start.duration(to: now)
        wrongAddressSince = nil
        switch health {
        case _ where check.isReadinessOnly: health = .starting
        case .starting: if now >= deadline { health = .unhealthy }
        case .healthy: if failures >= check.retries { health = .unhealthy }
        case .unhealthy: break
        }
    }
}

/// Whether a process that is checked works.
public enum Health: String, Sendable, Hashable, Codable, CaseIterable {
    /// It has not been healthy yet.
    case starting
    /// It gets requests.
    case healthy
    /// It gets no requests.
    case unhealthy
}
