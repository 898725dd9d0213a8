import StellarCore

/// `Healthcheck` of an image's configuration, as Docker writes it (moby's image specification 1.2). The OCI specification has none.
struct HealthCheckDocument: Decodable {
    /// `["CMD", PROGRAM, …]`, `["CMD-SHELL", LINE]` or `["NONE"]`.
    var Test: [String]?
    /// The interval in nanoseconds, like all durations here. 0 means the default.
    var Interval: Int64?
    var Timeout: Int64?
    var StartPeriod: Int64?
    var StartInterval: Int64?
    var Retries: Int?

    /// The health check, or nil if the image has none.
    var check: HealthCheck? {
        let words = Array((Test ?? []).dropFirst())
        let command: [String]
        switch Test?.first {
        case "CMD": command = words
        case "CMD-SHELL": command = ["/bin/sh", "-c"] + words
        default: return nil
        }
        guard !words.isEmpty else { return nil }
        return HealthCheck(
            probe: .exec(command: command),
            interval: Self.time(Interval) ?? HealthCheck.defaultInterval,
            timeout: Self.time(Timeout) ?? Self.defaultTimeout,
            startPeriod: Self.time(StartPeriod) ?? .zero,
            startInterval: Self.time(StartInterval) ?? HealthCheck.defaultStartInterval,
            retries: Retries.flatMap { $0 > 0 ? min($0, 1000) : nil } ?? HealthCheck.defaultRetries
        )
    }

    /// Docker's default, which image authors expect.
    private static let defaultTimeout = Duration.seconds(30)

    /// Converts nanoseconds to a duration in the range that an app file allows.
    private static func time(_ nanoseconds: Int64?) -> Duration? {
        guard let nanoseconds, nanoseconds > 0 else { return nil }
        return min(max(.nanoseconds(nanoseconds), .milliseconds(100)), .seconds(86_400))
    }
}
