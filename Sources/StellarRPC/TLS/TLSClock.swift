/// The time at which a peer's certificate must be valid, in place of the host's clock.
package final class TLSClock: Sendable, Hashable {
    /// In seconds since 1970. Called for each connection, on its event loop.
    let now: @Sendable () -> Int64

    package init(now: @escaping @Sendable () -> Int64) { self.now = now }

    package static func == (one: TLSClock, other: TLSClock) -> Bool { one === other }
    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
