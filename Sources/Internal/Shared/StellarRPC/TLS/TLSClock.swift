/// A custom clock for checking the validity period of peer certificates.
package final class TLSClock: Sendable, Hashable {
    /// Returns the current time in seconds since 1970. Called on the event loop for each connection.
    let now: @Sendable () -> Int64

    package init(now: @escaping @Sendable () -> Int64) { self.now = now }

    package static func == (one: TLSClock, other: TLSClock) -> Bool { one === other }
    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
