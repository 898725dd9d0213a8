import StellarCore
import Synchronization

/// Runs jobs in a long-lived task instead of the caller's task, so that a client disconnect cannot cancel a deploy halfway.
package final class JobQueue: Sendable {
    private struct Job: Sendable {
        var run: @Sendable () async -> Void
        /// Called instead of `run` if the daemon shuts down before the job starts. If nil, the job runs even during
        /// shutdown, because other jobs may be waiting for its result.
        var drop: (@Sendable () -> Void)?
    }

    private struct State {
        var jobs: [Job] = []
        /// The number of jobs in progress.
        var running = 0
        var isStopping = false
        /// The suspended shutdown loop, which is resumed whenever a job is added or finishes.
        var waiting: CheckedContinuation<Void, Never>?
    }

    private static let stopping = StellarError(.unavailable, "the daemon is stopping")

    private let state = Mutex(State())
    private let signal: AsyncStream<Void>
    private let wake: AsyncStream<Void>.Continuation

    package init() {
        (signal, wake) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// Runs `body` as a job and returns its result. The job continues even if the caller is cancelled.
    package func perform<Result: Sendable>(_ body: @escaping @Sendable () async throws -> Result) async throws -> Result
    {
        try await withCheckedThrowingContinuation { continuation in
            add(
                Job(
                    run: {
                        do {
                            continuation.resume(returning: try await body())
                        } catch {
                            continuation.resume(throwing: Task.isCancelled ? Self.stopping : error)
                        }
                    },
                    drop: { continuation.resume(throwing: Self.stopping) }
                )
            )
        }
    }

    /// Runs `body` as a job without waiting for the result. During shutdown, `body` still runs, in a cancelled task, so that
    /// other jobs that wait for it can finish.
    package func submit(_ body: @escaping @Sendable () async -> Void) {
        add(Job(run: body))
    }

    /// Runs jobs concurrently until cancelled, then cancels the running jobs and waits for them.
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

    /// Waits until there is a new job (true) or all jobs have finished (false).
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
            // The queue has shut down and no running job can be waiting for the new job, so do not enqueue the new job.
            if state.isStopping, state.running == 0 { return (true, nil) }
            state.jobs.append(job)
            defer { state.waiting = nil }
            return (false, state.waiting)
        }
        waiting?.resume()
        if isOver { job.drop?() } else { wake.yield() }
    }
}
