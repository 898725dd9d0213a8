/// Counts of HTTP requests, by status class and by duration.
package struct RequestCounts: Sendable, Equatable {
    /// The upper bounds of the latency buckets, in seconds. One more bucket takes the slower requests.
    static let bounds = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

    /// The number of responses with a status of 1xx to 5xx.
    private(set) var classes = [UInt64](repeating: 0, count: 5)
    /// Not cumulative.
    package private(set) var buckets = [UInt64](repeating: 0, count: bounds.count + 1)
    /// The sum of the durations in ``buckets``.
    package private(set) var seconds = 0.0

    package var total: UInt64 { classes.reduce(0, +) }
    package var errors: UInt64 { classes[4] }

    /// - Parameter status: 0 if the client disconnected first, which counts as 4xx.
    package mutating func add(status: Int, seconds: Double, count: Int = 1) {
        classes[status < 100 ? 3 : min(status / 100, 5) - 1] += UInt64(count)
        // The duration of a websocket is not a latency.
        guard status != 101 else { return }
        buckets[Self.bounds.firstIndex { seconds <= $0 } ?? Self.bounds.count] += UInt64(count)
        self.seconds += seconds * Double(count)
    }

    /// Adds two lists of counts, either of which may be empty.
    package static func sum(_ left: [UInt64], _ right: [UInt64]) -> [UInt64] {
        left.isEmpty ? right : right.isEmpty ? left : zip(left, right).map(&+)
    }

    /// Estimates a quantile in seconds, by linear interpolation within its bucket as Prometheus's `histogram_quantile` does.
    static func quantile(_ fraction: Double, of buckets: [UInt64]) -> Double {
        var rank = fraction * buckets.reduce(0) { $0 + Double($1) }
        var lower = 0.0
        for (count, upper) in zip(buckets.map { Double($0) }, bounds) {
            if count > 0, rank <= count { return lower + (upper - lower) * rank / count }
            rank -= count
            lower = upper
        }
        return lower
    }
}
