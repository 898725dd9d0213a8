package import Logging
package import StellarSystem
import Synchronization

/// The loop that drives background work: wait for a change or a timer, reconcile, and retry after errors.
///
///     let controller = Controller(failure: "cannot update routes", clock: clock, logger: logger)
///     await controller.run(on: [store.changes(in: Tables.routes)]) { try await applyRoutes() }
///
/// Runs never overlap, and changes that arrive during a run cause exactly one more. The reconcile function must therefore read
/// the current state instead of relying on individual events.
package final class Controller: Sendable {
    /// A failed run is retried after this delay, which doubles up to ``maximumBackoff``. A change still triggers a run at once.
    static let initialBackoff = Duration.seconds(1)
    static let maximumBackoff = Duration.seconds(15)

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

    /// The number of finished runs, including failed ones.
    package var runs: Int { state.withLock { $0.runs } }

    /// False before the first run.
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
            var backoff = Self.initialBackoff
            while !Task.isCancelled, !state.withLock({ $0.isStopped }) {
                state.withLock { state in
                    state.nextRun = nil
                    alarm.set(nil)
                }
                if await attempt(reconcile) {
                    backoff = Self.initialBackoff
                } else {
                    wake(after: backoff)
                    backoff = min(backoff * 2, Self.maximumBackoff)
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

    /// Runs `body` once outside of the loop, and records its outcome like that of any other run.
    ///
    /// - Returns: Whether it succeeded.
    @discardableResult
    package func attempt(_ body: @Sendable () async throws -> Void) async -> Bool {
        var reason: String?
        do {
            try await body()
        } catch {
            // Errors caused by shutdown are not problems.
            guard !Task.isCancelled else { return false }
            reason = Cause(of: error).message
        }
        let previous = state.withLock { state in
            state.runs += 1
            return exchange(&state.lastError, with: reason)
        }
        if let reason, reason != previous { logger.warning("\(failure)", metadata: ["reason": "\(reason)"]) }
        return reason == nil
    }

    /// Triggers a run as soon as the current one has finished.
    package func wake() { alarm.wake() }

    /// Makes the next run start no later than `deadline`. Each run clears the deadline, so set it again while it matters.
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
