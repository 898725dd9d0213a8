import Synchronization

/// Tracks mirrors that recently failed to respond. They are skipped for a while, unless no other server responds.
package final class UnresponsiveMirrors: Sendable {
    /// How long a mirror is skipped: long enough to cover one pull, and short enough to notice a repair quickly.
    private static let memory = Duration.seconds(30)

    private let since = Mutex<[String: ContinuousClock.Instant]>([:])

    package init() {}

    func contains(_ endpoint: RegistryEndpoint) -> Bool {
        since.withLock { ($0[endpoint.base]?.duration(to: .now)).map { $0 < Self.memory } ?? false }
    }

    func insert(_ endpoint: RegistryEndpoint) {
        // The last server is tried each time.
        if endpoint.hasNext { since.withLock { $0[endpoint.base] = .now } }
    }
}
