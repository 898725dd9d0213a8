/// An instant on a monotonic clock with an arbitrary epoch: ``GossipClock`` or a simulated clock.
package struct GossipTime: Sendable, Hashable, Comparable {
    /// Nanoseconds since the clock's epoch. The range covers 292 years.
    package var nanoseconds: Int64

    package init(nanoseconds: Int64) {
        self.nanoseconds = nanoseconds
    }

    package static func < (left: GossipTime, right: GossipTime) -> Bool { left.nanoseconds < right.nanoseconds }

    package static func + (time: GossipTime, duration: Duration) -> GossipTime {
        GossipTime(nanoseconds: time.nanoseconds &+ duration.nanoseconds)
    }

    package static func - (later: GossipTime, earlier: GossipTime) -> Duration {
        .nanoseconds(later.nanoseconds &- earlier.nanoseconds)
    }
}

extension Duration {
    /// In nanoseconds, clamped to 292 years.
    var nanoseconds: Int64 {
        let (seconds, attoseconds) = components
        let (product, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        guard !overflow else { return seconds < 0 ? .min : .max }
        return product &+ attoseconds / 1_000_000_000
    }

    var inSeconds: Double { Double(nanoseconds) / 1e9 }
}
