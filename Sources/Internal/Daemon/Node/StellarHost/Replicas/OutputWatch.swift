import StellarSystem
import Synchronization

/// Detects when all output of an exited command has been sent, even if a background process keeps the pipes open.
///
/// Time spent waiting for a slow client does not count, because the pipes may still hold the command's last bytes.
final class OutputWatch: Sendable {
    /// How long after the exit the last output may arrive.
    private static let limit = Duration.seconds(1)
    /// More than the pipes and the shim can buffer. Any further output must come from another process, which may never
    /// stop.
    private static let maximumBytes = 4 << 20
    private static let period = Duration.milliseconds(50)

    private let state = Mutex((sending: 0, bytes: 0))

    /// Runs `body`, which sends `count` bytes to the client.
    func sending(_ count: Int, _ body: () async throws -> Void) async rethrows {
        state.withLock { $0 = ($0.sending + 1, $0.bytes + count) }
        defer { state.withLock { $0.sending -= 1 } }
        try await body()
    }

    /// Waits until all output that was printed before this call has been sent.
    func waitForRest(clock: HostClock) async throws {
        let end = state.withLock { $0.bytes } + Self.maximumBytes
        var waited = Duration.zero
        while waited < Self.limit, state.withLock({ $0.bytes < end }) {
            try await clock.sleep(for: Self.period)
            if state.withLock({ $0.sending == 0 }) { waited += Self.period }
        }
    }
}
