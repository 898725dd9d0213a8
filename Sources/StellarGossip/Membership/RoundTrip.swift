/// The smoothed round-trip time of pings that were acknowledged directly and in time (RFC 6298 section 2).
///
/// It is small, in microseconds, because every node has one for every member.
package struct RoundTrip: Sendable, Hashable {
    private var mean: Float
    private var deviation: Float
    package private(set) var samples: UInt32 = 1
    /// The last ping gave no sample: the path may be slower now (Karn's rule, RFC 6298 section 3).
    package internal(set) var isStale = false

    /// The mean: it moves by an eighth of the difference to each new sample.
    package var smoothed: Duration { .microseconds(Int64(mean)) }
    /// The mean deviation: it moves by a quarter.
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

    /// How long to wait for an acknowledgement before helpers are asked. Never less than half of the configured limit: on a fast
    /// network, most of a late answer is a busy machine.
    func timeout(limit: Duration) -> Duration {
        isStale ? limit : min(max(smoothed * 2 + variation * 4, limit / 2), limit)
    }

    private static func microseconds(_ duration: Duration) -> Float { Float(max(duration.nanoseconds, 0)) / 1000 }
}
