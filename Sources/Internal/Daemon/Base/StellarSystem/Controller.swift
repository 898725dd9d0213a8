package import Logging
import StellarCore
import Synchronization

/// The loop that drives background work: wait for a change or a timer, reconcile, and retry after errors.
///
///     let controller = Controller(failure: "cannot update routes", clock: clock, logger: logger)
///     await controller.run(on: [store.changes(in: Tables.subnets)]) { try await applyRoutes() }
///
/// Runs never overlap, and changes that arrive during a run cause exactly one more. The reconcile function must therefore read
/// the current state instead of relying on individual events.
package final class Controller: Sendable {
    /// The delays before retrying a failed run. A change on a feed still triggers a run immediately.
    private static let backoff = Backoff(from: .seconds(1), to: .seconds(15))

    private struct State {
        var runs = 0
        var lastError: String?
        var nextRun: ContinuousClock.Instant?
        var isStopped = false
    }

    private let failure: String
    private let interval: Duration?
    private let clock: HostClock
    private let logger: Logger
    private let alarm: Alarm
    private let state = Mutex(State())

    /// Creates a controller. Call ``run(on:waitsFirst:reconcile:)`` to start its loop.
    ///
    /// - Parameters:
    ///   - failure: Describes a failed run in the log and in ``problems``, such as "cannot report volumes".
    ///   - interval: The longest pause between two runs. Leave it out if feeds report every relevant change.
    package init(failure: String, interval: Duration? = nil, clock: HostClock, logger: Logger) {
        self.failure = failure
        self.interval = interval
        self.clock = clock
        self.logger = logger
        alarm = Alarm(clock: clock)
    }

    /// How many times the reconcile function has finished, including runs that failed.
    package var runs: Int { state.withLock { $0.runs } }

    /// Whether the most recent run of the reconcile function succeeded; false before the first run.
    package var lastRunSucceeded: Bool { state.withLock { $0.runs > 0 && $0.lastError == nil } }

    /// The error of the last run, for `sctl cluster health`; empty if it succeeded.
    package var problems: [String] { state.withLock { $0.lastError.map { ["\(failure): \($0)"] } ?? [] } }

    /// Calls `reconcile` once now and again after every wake-up, until the task is cancelled or ``stop()`` is called.
    ///
    /// - Parameters:
    ///   - feeds: Each element of these sequences triggers a run.
    ///   - waitsFirst: Skips the initial run.
    package func run(
        on feeds: [any AsyncSequence & Sendable] = [],
        waitsFirst: Bool = false,
        reconcile: @Sendable () async throws -> Void
    ) async {
        await withDiscardingTaskGroup { group in
            for feed in feeds { group.addTask { try? await self.follow(feed) } }
            if waitsFirst { await wait() }
            var backoff = Self.backoff.first
            while !Task.isCancelled, !state.withLock({ $0.isStopped }) {
                state.withLock { state in
                    state.nextRun = nil
                    alarm.set(nil)
                }
                if await attempt(reconcile) {
                    backoff = Self.backoff.first
                } else {
                    wake(after: backoff)
                    backoff = Self.backoff.delay(after: backoff)
                }
                await wait()
            }
            group.cancelAll()
        }
    }

    private func wait() async {
        if let interval { wake(after: interval) }
        await alarm.wait()
    }

    private func follow(_ feed: some AsyncSequence) async throws {
        for try await _ in feed { wake() }
    }

    /// Runs `body` once and records its success or error as a run of this controller. Can be called outside of the loop.
    ///
    /// - Returns: Whether `body` succeeded.
    @discardableResult
    package func attempt(_ body: @Sendable () async throws -> Void) async -> Bool {
        var reason: String?
        do {
            try await body()
        } catch {
            // An error in a cancelled task is caused by the daemon shutting down, so do not report it as a failed run.
            guard !Task.isCancelled else { return false }
            reason = StellarError(of: error).message
        }
        let previous = state.withLock { state in
            state.runs += 1
            return exchange(&state.lastError, with: reason)
        }
        if let reason, reason != previous { logger.warning("\(failure)", metadata: ["reason": "\(reason)"]) }
        return reason == nil
    }

    /// Schedules a run of the reconcile function: now, or as soon as the current run has finished.
    package func wake() { alarm.wake() }

    /// Schedules a run of the reconcile function no later than `deadline`. Every run clears the deadline, so the reconcile
    /// function must set it again if it is still needed.
    package func wake(at deadline: ContinuousClock.Instant) {
        state.withLock { state in
            state.nextRun = min(state.nextRun ?? deadline, deadline)
            alarm.set(state.nextRun)
        }
    }

    package func wake(after delay: Duration) { wake(at: clock.now + delay) }

    /// Ends the loop after the current run, for work that only has to succeed once.
    package func stop() {
        state.withLock { $0.isStopped = true }
        wake()
    }
}
