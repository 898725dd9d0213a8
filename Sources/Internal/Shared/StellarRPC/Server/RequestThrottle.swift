/// Throttles large requests per client host.
///
/// Decoding a request with tens of thousands of fields takes tens of milliseconds, so a host that sent hundreds could
/// starve other clients. Each host is limited to a number of fields per second. Small requests are never delayed.
package struct RequestThrottle: Sendable {
    package typealias Instant = ContinuousClock.Instant

    /// The largest number of fields in a request that is never delayed. A typical command has a few dozen.
    package static let small = 1000
    /// The worst-case memory per decoded field, in bytes. An empty nested message still allocates all its members.
    static let fieldBytes = 1 << 10
    /// The rate limit per host, equivalent to about 10% of one CPU.
    static let fieldsPerSecond = 100_000
    /// The burst allowance, which lets an idle host send the largest request without delay.
    static let burst = Duration.milliseconds(200)
    private static let maximumHosts = 4096

    /// The time at which each host's earlier requests stop counting against its rate.
    private var ends: [String: Instant] = [:]

    package init() {}

    /// Records a request with the given number of fields, and returns how long it must wait.
    package mutating func delay(of fields: Int, from host: String, now: Instant) -> Duration {
        guard fields > Self.small else { return .zero }
        if ends.count >= Self.maximumHosts { ends = ends.filter { $0.value > now } }
        let start = max(ends[host] ?? now, now)
        ends[host] = start + .seconds(1) * fields / Self.fieldsPerSecond
        return max(start - now - Self.burst, .zero)
    }
}
