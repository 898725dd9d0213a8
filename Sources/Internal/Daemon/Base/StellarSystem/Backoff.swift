/// Retry delays that grow exponentially up to a limit. Callers add their own jitter.
package struct Backoff: Sendable {
    package let first: Duration
    private let limit: Duration
    private let factor: Double

    package init(from first: Duration, to limit: Duration, factor: Double = 2) {
        (self.first, self.limit, self.factor) = (min(first, limit), limit, factor)
    }

    /// The delay that follows `previous`; the first delay after nil or zero.
    package func delay(after previous: Duration?) -> Duration {
        guard let previous else { return first }
        // Multiplying by a `Double` rounds.
        return min(max(factor == 2 ? previous + previous : previous * factor, first), limit)
    }

    /// The delay after this many consecutive failures. One failure gives the first delay.
    package func delay(failures: Int) -> Duration {
        var result = first
        for _ in 1..<max(failures, 1) {
            guard result < limit else { break }
            result = delay(after: result)
        }
        return result
    }
}
