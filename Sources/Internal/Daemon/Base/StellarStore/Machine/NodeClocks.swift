import StellarSystem

/// The wall clocks of the other live nodes, as they reported them.
///
/// Each clock is stored as an offset from this node's monotonic clock, so it keeps advancing between reports even if
/// the local wall clock jumps. Its error is the network delay of the report.
struct NodeClocks: Sendable {
    /// The offsets in milliseconds, keyed by node name.
    private var distances: [String: Int64] = [:]

    mutating func report(_ node: String, _ unixMilliseconds: UInt64, now: MonotonicTime) {
        distances[node] =
            Int64(clamping: min(unixMilliseconds, StoreStamp.latest.milliseconds)) - Self.milliseconds(now)
    }

    mutating func remove(_ node: String) { distances[node] = nil }

    /// The time of the clock that is furthest ahead, in milliseconds since 1970; nil if no node has reported one.
    func latest(now: MonotonicTime) -> UInt64? {
        distances.values.max().map { UInt64(max($0 + Self.milliseconds(now), 0)) }
    }

    /// Returns how far each node's clock is ahead of this node's wall clock.
    func offsets(now: StoreTime) -> [String: Duration] {
        let own = Int64(clamping: now.unixMilliseconds)
        return distances.mapValues { .milliseconds($0 + Self.milliseconds(now.monotonic) - own) }
    }

    private static func milliseconds(_ time: MonotonicTime) -> Int64 { time.nanoseconds / 1_000_000 }
}
