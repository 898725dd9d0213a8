import Glibc

/// A host's clocks and its sleep function.
///
/// Inject it into any code that reads the time or sleeps. Simulations pass their own, to run the same code in simulated
/// time.
package struct HostClock: Sendable {
    private let continuous: @Sendable () -> ContinuousClock.Instant
    private let boot: @Sendable () -> MonotonicTime
    private let wall: @Sendable () -> Int64
    private let wait: @Sendable (ContinuousClock.Instant) async throws -> Void

    /// The real clocks of this host.
    package static let system = HostClock(
        continuous: { .now },
        monotonic: { .now },
        unixMilliseconds: {
            var time = timespec()
            clock_gettime(CLOCK_REALTIME, &time)
            return Int64(time.tv_sec) * 1000 + Int64(time.tv_nsec) / 1_000_000
        },
        sleep: { try await Task.sleep(until: $0, clock: .continuous) }
    )

    /// - Parameters:
    ///   - continuous: The clock that keeps running while the host is suspended.
    ///   - monotonic: The same clock, as a number.
    ///   - unixMilliseconds: The wall clock.
    ///   - sleep: Sleeps until an instant of the continuous clock. Throws `CancellationError` if cancelled.
    package init(
        continuous: @escaping @Sendable () -> ContinuousClock.Instant,
        monotonic: @escaping @Sendable () -> MonotonicTime,
        unixMilliseconds: @escaping @Sendable () -> Int64,
        sleep: @escaping @Sendable (ContinuousClock.Instant) async throws -> Void
    ) {
        self.continuous = continuous
        boot = monotonic
        wall = unixMilliseconds
        wait = sleep
    }

    package var now: ContinuousClock.Instant { continuous() }
    package var monotonic: MonotonicTime { boot() }
    /// The wall clock in milliseconds since 1970. It can be set, so it may jump.
    package var unixMilliseconds: Int64 { wall() }
    package var unixSeconds: Int64 { wall() / 1000 }

    package func sleep(until moment: ContinuousClock.Instant) async throws { try await wait(moment) }

    package func sleep(for duration: Duration) async throws { try await wait(continuous() + duration) }
}
