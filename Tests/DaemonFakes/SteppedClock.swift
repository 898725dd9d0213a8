import StellarSystem
import Synchronization

/// A clock that moves only when the test says so.
final class SteppedClock: Sendable {
    private let start = ContinuousClock.now
    private let elapsed = Mutex<Int64>(0)

    func advance(seconds: Int64) { elapsed.withLock { $0 += seconds } }

    var clock: HostClock {
        HostClock(
            continuous: { self.start + .seconds(self.elapsed.withLock { $0 }) },
            monotonic: { .now },
            unixMilliseconds: { 1000 * (1_800_000_000 + self.elapsed.withLock { $0 }) },
            sleep: { _ in throw CancellationError() }
        )
    }
}
