import StellarSystem
import Synchronization

/// Says when the output of a command that has ended is complete, though a process in its background keeps the pipes open.
///
/// The time in which a slow client holds the output up does not count: the pipes may still have the command's last bytes then.
final class OutputWatch: Sendable {
    /// The last output arrives this long after the end.
    private static let limit = Duration.seconds(1)
    /// More than the pipes and the shim hold. What comes beyond it is of another process, which may print for ever.
    private static let maximumBytes = 4 << 20
    private static let period = Duration.milliseconds(50)

    private let state = Mutex((sending: 0, bytes: 0))

    /// Runs `body`, which sends so many bytes to the client.
    func sending(_ count: Int, _ body: () async throws -> Void) async rethrows {
        state.withLock { $0 = ($0.sending + 1, $0.bytes + count) }
        defer { state.withLock { $0.sending -= 1 } }
        try await body()
    }

    /// Returns when all that was printed before this call is sent.
    func waitForRest(clock: HostClock) async throws {
        let end = state.withLock { $0.bytes } + Self.maximumBytes
        var waited = Duration.zero
        while waited < Self.limit, state.withLock({ $0.bytes < end }) {
            try await clock.sleep(for: Self.period)
            if state.withLock({ $0.sending == 0 }) { waited += Self.period }
        }
    }
}
