extension HealthCheck {
    /// Changes to the timing of an image's health check. A value of nil keeps the image's. See ``HealthCheck`` for the ranges.
    public struct Timing: Sendable, Hashable {
        /// Replaces ``HealthCheck/interval``.
        public var interval: Duration?
        /// Replaces ``HealthCheck/timeout``.
        public var timeout: Duration?
        /// Replaces ``HealthCheck/startPeriod``.
        public var startPeriod: Duration?
        /// Replaces ``HealthCheck/startInterval``.
        public var startInterval: Duration?
        /// Replaces ``HealthCheck/retries``.
        public var retries: Int?

        /// Creates a value that changes nothing.
        public init() {}
    }

    func with(_ timing: Timing) -> HealthCheck {
        HealthCheck(
            probe: probe,
            interval: timing.interval ?? interval,
            timeout: timing.timeout ?? timeout,
            startPeriod: timing.startPeriod ?? startPeriod,
            startInterval: timing.startInterval ?? startInterval,
            retries: timing.retries ?? retries
        )
    }
}
