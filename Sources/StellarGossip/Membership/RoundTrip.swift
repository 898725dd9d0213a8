/// The smoothed round-trip time of pings that were acknowledged directly and in time (RFC 6298 section 2).
///
/// Values are stored compactly, in microseconds, because every node keeps one estimate per member.
package struct RoundTrip: Sendable, Hashable {
    private var mean: Float
    private var deviation: Float
    package private(set) var samples: UInt32 = 1
    /// The last ping gave no sample: the path may be slower now (Karn's rule, RFC 6298 section 3).
    package internal(set) var isStale = false

    /// The smoothed round-trip time (SRTT), with a gain of 1/8.
    package var smoothed: Duration { .microseconds(Int64(mean)) }
    /// The round-trip time variation (RTTVAR), with a gain of 1/4.
    package var variation: Duration { .microseconds(Int64(deviation)) }

    init(_ first: Duration) {
        mean = Self.microseconds(first)
        deviation = mean / 2
    }

    mutating func add(_ sample: Duration) {
        let difference = Self.microseconds(sample) - mean
        deviation += (abs(difference) - deviation) / 4
        mean += difference / 8
        samples &+= 1
        isStale = false
    }

    /// Returns the time to wait for an acknowledgement before sending indirect pings. It is at least half of `limit`,
    /// because on a fast network most delays come from a busy host.
    func timeout(limit: Duration) -> Duration {
        isStale ? limit : min(max(smoothed * 2 + variation * 4, limit / 2), limit)
    }

    private static func microseconds(_ duration: Duration) -> Float { Float(max(duration.nanoseconds, 0)) / 1000 }
}
