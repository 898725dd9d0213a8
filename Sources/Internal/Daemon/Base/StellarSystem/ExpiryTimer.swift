/// Decides when items expire, such that a jump of the wall clock expires nothing.
///
/// An item must be old enough by the wall clock, and this process must have known it for just as long. So a restart of the
/// process keeps items longer.
package struct ExpiryTimer<Key: Hashable & Sendable>: Sendable {
    private let lifetime: Duration
    private var firstSeen: [Key: MonotonicTime] = [:]

    package init(lifetime: Duration) { self.lifetime = lifetime }

    /// Notes the items that exist, and returns those that have expired.
    ///
    /// - Parameter items: when each item was created, in seconds since 1970.
    package mutating func expired(among items: [Key: Int64], on clock: HostClock) -> Set<Key> {
        let (now, limit) = (clock.monotonic, clock.unixSeconds - lifetime.components.seconds)
        firstSeen = Dictionary(uniqueKeysWithValues: items.keys.map { ($0, firstSeen[$0] ?? now) })
        return Set(items.filter { $0.value <= limit && now - (firstSeen[$0.key] ?? now) >= lifetime }.keys)
    }
}
