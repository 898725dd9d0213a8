import Synchronization

/// Work that outlives the call that asked for it: it runs in the task of the service that owns the queue, not in the
/// caller's, so that a client that goes away does not leave an app half made.
package final class JobQueue: Sendable {
    private struct Job: Sendable {
        var run: @Sendable () async -> Void
        /// Called instead of `run` when the daemon stops first; nil for a job that others may wait for.
        var drop: (@Sendable () -> Void)?
    }

    private struct State {
        var jobs: [Job] = []
        /// How many have begun and not ended.
        var running = 0
        var isStopping = false
        /// Waits for more jobs, or for the end of those that run.
        var waiting: CheckedContinuation<Void, Never>?
    }

    private let state = Mutex(State())
    private let signal: AsyncStream<Void>
    private let wake: AsyncStream<Void>.Continuation

    package init() {
        (signal, wake) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// Runs `body` as a job and returns what it returns, or throws what it throws. When the caller is cancelled the job goes on.
    package func perform<Result: Sendable>(_ body: @escaping @Sendable () async throws -> Result) async throws -> Result
    {
        // A job does not inherit the values of the caller's task.
        let requester = Requester.current
        return try await withCheckedThrowingContinuation { continuation in
            add(
                Job(
                    run: {
                        do {
                            continuation.resume(
                                returning: try await Requester.$current.withValue(requester, operation: body)
                            )
                        } catch {
                            continuation.resume(throwing: error)
                        }
                    },
                    drop: { continuation.resume(throwing: Cause(.unavailable, "the daemon is stopping")) }
                )
            )
        }
    }

    /// Runs `body` as a job that nobody waits for. When the daemon stops it is cancelled from the start, and a job under way that
    /// waits for what it does ends.
    package func submit(_ body: @escaping @Sendable () async -> Void) {
        add(Job(run: body))
    }

    /// Runs jobs, all at once, until cancelled; the ones under way are cancelled too, and waited for.
    package func run() async {
        await withDiscardingTaskGroup { group in
            for await _ in signal {
                for job in take() { group.addTask { await self.run(job) } }
            }
            group.cancelAll()
            state.withLock { $0.isStopping = true }
            while await hasMore() {
                for job in take() {
                    if let drop = job.drop {
                        ended()
                        drop()
                    } else {
                        group.addTask { await self.run(job) }
                    }
                }
            }
        }
    }

    private func run(_ job: Job) async {
        await job.run()
        ended()
    }

    /// Waits while jobs run that may add others.
    private func hasMore() async -> Bool {
        while true {
            let (isDone, hasJobs) = state.withLock { ($0.jobs.isEmpty && $0.running == 0, !$0.jobs.isEmpty) }
            if isDone || hasJobs { return hasJobs }
            await withCheckedContinuation { continuation in
                let isOver = state.withLock { state in
                    guard state.jobs.isEmpty, state.running > 0 else { return true }
                    state.waiting = continuation
                    return false
                }
                if isOver { continuation.resume() }
            }
        }
    }

    private func take() -> [Job] {
        state.withLock { state in
            defer { (state.running, state.jobs) = (state.running + state.jobs.count, []) }
            return state.jobs
        }
    }

    private func ended() {
        state.withLock { state in
            state.running -= 1
            defer { state.waiting = nil }
            return state.waiting
        }?.resume()
    }

    private func add(_ job: Job) {
        let (isOver, waiting) = state.withLock { state -> (Bool, CheckedContinuation<Void, Never>?) in
            // Nothing runs any more that could wait for it.
            if state.isStopping, state.running == 0 { return (true, nil) }
            state.jobs.append(job)
            defer { state.waiting = nil }
            return (false, state.waiting)
        }
        waiting?.resume()
        if isOver { job.drop?() } else { wake.yield() }
    }
}
