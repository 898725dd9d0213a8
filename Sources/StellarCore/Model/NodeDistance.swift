/// How far away another node is, estimated from the round trips of pings.
///
/// A busy host can only make a ping slower. The estimate therefore falls after one fast ping, but rises only to the fastest
/// of several slow pings in a row. It ignores changes of less than a factor of 1.5, so that decisions do not flap.
package struct NodeDistance: Sendable, Hashable {
    /// Round trips up to this many milliseconds count as zero. That covers a LAN and the zones of a cloud region.
    private static let nearbyLimit: UInt16 = 20
    /// Longer samples are capped, which bounds all timeouts. Two satellite links take less.
    private static let longestSample = Duration.seconds(2)
    /// The number of slow pings in a row that raise the estimate.
    private static let samplesToRise: UInt8 = 5
    /// A call on a new connection takes up to four round trips, and a lost packet two more.
    private static let roundTripsPerCall = 6

    // Milliseconds in small integers, because a simulation holds millions of these values.
    private var estimate: UInt16?
    private var fastestSlowSample: UInt16 = 0
    private var slowSamples: UInt8 = 0

    package init(samples: [Duration] = []) {
        for sample in samples { add(sample) }
    }

    package mutating func add(_ sample: Duration) {
        let sample = UInt16(
            min(max(sample, .zero), Self.longestSample).attoseconds / Duration.milliseconds(1).attoseconds
        )
        let current = estimate ?? 0
        guard sample > max(current * 3 / 2, Self.nearbyLimit) else {
            slowSamples = 0
            if estimate == nil || sample < current * 2 / 3 { estimate = sample > Self.nearbyLimit ? sample : 0 }
            return
        }
        fastestSlowSample = slowSamples == 0 ? sample : min(fastestSlowSample, sample)
        slowSamples += 1
        guard slowSamples == Self.samplesToRise else { return }
        estimate = fastestSlowSample
        slowSamples = 0
    }

    package var hasSamples: Bool { estimate != nil || slowSamples > 0 }

    /// The estimated round trip: zero for a nearby node, and nil until there are enough samples.
    package var roundTrip: Duration? { estimate.map { .milliseconds($0) } }

    /// Whether the node is known not to be nearby.
    package var isDistant: Bool { (estimate ?? 0) > 0 }

    /// The round trip that timeouts must allow for. It rises after two slow pings, sooner than ``roundTrip``.
    package var delay: Duration { .milliseconds(slowSamples > 1 ? fastestSlowSample : estimate ?? 0) }

    /// Extends the timeout of a call, given its timeout for a nearby node. A new node's first sample already counts.
    package func timeout(_ nearby: Duration) -> Duration {
        let expected: Duration = estimate == nil ? .milliseconds(fastestSlowSample) : delay
        return nearby + expected * Self.roundTripsPerCall
    }

    /// Leaves out the items that are much further away than the nearest one. Items at an unknown distance stay.
    package static func nearest<Item>(of items: [Item], roundTrip: (Item) -> Duration?) -> [Item] {
        guard let shortest = items.compactMap(roundTrip).min() else { return items }
        let limit: Duration = shortest * 2 + Duration.milliseconds(nearbyLimit)
        return items.filter { (roundTrip($0) ?? .zero) <= limit }
    }
}
