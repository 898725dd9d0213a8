/// A state machine that derives a replica's health from the results of its health checks.
///
/// ```
///            first success               `retries` failures in a row
/// starting ───────────────▶ healthy ──────────────────────────────────▶ unhealthy
///    │                         ▲                                            │
///    │                         └───────────────── success ──────────────────┤
///    └── no success within start_period + retries × interval ──────────────▶┘
/// ```
///
/// The tracker has no clock or timer. Run a probe, pass its result to ``checked(isHealthy:now:)``, and wait for
/// ``pause`` before the next one.
///
/// The startup deadline does not depend on how often probes run. More frequent probes detect a healthy replica sooner,
/// but do not shorten the time that it has to start. That time is at most 100 years.
///
/// The implicit readiness check has no deadline. It is unhealthy only while the process keeps listening on the wrong
/// address.
public struct HealthTracker<Moment: InstantProtocol>: Sendable where Moment.Duration == Duration {
    /// The health check. To change it for a running process, create a new tracker and pass the current ``health``.
    public let check: HealthCheck
    /// The replica's current health.
    public private(set) var health: Health
    /// The number of failures since the last success.
    public private(set) var failures = 0
    /// The time after which a failed probe makes a starting replica unhealthy.
    private let deadline: Moment
    private let start: Moment
    /// The time from ``start`` to the latest check.
    private var age = Duration.zero
    /// The time at which the process was first found listening only on other addresses or ports.
    private var wrongAddressSince: Moment?

    /// Creates a tracker for one run of a process.
    ///
    /// - Parameters:
    ///   - check: The health check that is run.
    ///   - start: The time at which the process started.
    ///   - health: The initial health. Pass the last known value to resume tracking a running process.
    public init(_ check: HealthCheck, start: Moment, health: Health = .starting) {
        self.check = check
        self.health = health
        self.start = start
        let retryTime = check.interval.clampedToCentury * Int32(clamping: check.retries)
        deadline = start.advanced(by: (check.startPeriod.clampedToCentury + retryTime).clampedToCentury)
    }

    /// The time to wait before the next probe.
    public var pause: Duration {
        // Readiness probes back off, so that they add about a tenth to the start time of any process.
        if check.isReadinessOnly { return min(max(age / 10, .milliseconds(10)), check.startInterval) }
        guard health == .starting else { return check.interval }
        // Other probes cost more, and back off faster.
        let early =
            check.startInterval == HealthCheck.defaultStartInterval
            ? max(age / 4, .milliseconds(100)) : check.startInterval
        return min(early, check.startInterval, check.interval)
    }

    /// Whether the process has had ``HealthCheck/fallbackAge`` to pass its check.
    package func isOverdue(now: Moment) -> Bool { start.duration(to: now) >= HealthCheck.fallbackAge }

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

    /// Records a probe that failed because it calls a program that the container lacks.
    ///
    /// Some containers install programs when they start, so a process that has no open port yet gets some time.
    package mutating func foundMissingProgram(isListening: Bool, now: Moment) {
        checked(isHealthy: false, now: now)
        if health == .starting, isListening || age >= HealthCheck.missingProgramLimit { health = .unhealthy }
    }

    /// Whether the process has listened only on other ports for so long that the checked port is probably unused.
    package func acceptsOtherPort(now: Moment) -> Bool {
        wrongAddressSince.map { $0.duration(to: now) >= HealthCheck.firstPortLimit } ?? false
    }

    /// Records the result of a probe, and updates ``health``.
    ///
    /// - Parameters:
    ///   - isHealthy: Whether the probe succeeded.
    ///   - now: The time at which the probe finished.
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

/// The health of a replica, as determined by its health check.
public enum Health: String, Sendable, Hashable, Codable, CaseIterable {
    /// The replica has not passed its health check yet.
    case starting
    /// The replica has passed its health check, and receives traffic.
    case healthy
    /// The replica is failing its health check. Traffic goes to the healthy replicas, if there are any.
    case unhealthy
}
