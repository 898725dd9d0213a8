import StellarInvariants
import StellarSystem
import Synchronization

/// The commit loop and the machine's timer.
extension ReplicatedStore {
    /// Commits queued writes and runs the machine's timer until cancelled. The store then finishes the current
    /// transaction and stops. Waiting and later writers get ``StoreError/stopping``.
    ///
    /// Call it only once per store.
    package func run() async {
        let begins = state.withLock { state in
            guard state.phase == .open else { return false }
            state.phase = .running
            return true
        }
        invariant(begins, "run() must be called only once")
        guard begins else { return }
        await withTaskCancellationHandler {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.keepTime() }
                group.addTask { await self.scrubPeriodically() }
                group.addTask {
                    while !Task.isCancelled {
                        await self.commitQueue(for: .running)
                        await self.commits.wait()
                    }
                }
            }
        } onCancel: {
            stop()
        }
    }

    private func stop() {
        let jobs = state.withLock { state in
            state.phase = .stopped
            defer { state.queue = [] }
            return state.queue
        }
        for job in jobs { job.finish(.failure(StoreError.stopping)) }
    }

    private func keepTime() async {
        while !Task.isCancelled {
            state.withLock { setTimer(&$0) }
            await timer.wait()
            update { state in
                let now = StoreTime(clock)
                if state.machine.deadline <= now.monotonic { state.machine.advance(now: now, using: &state.random) }
            }
        }
    }

    /// Sets the timer to the machine's deadline.
    func setTimer(_ state: inout State) {
        state.timerDeadline = state.machine.deadline
        // Wait at least a millisecond, so that the loop cannot spin.
        let wait = max(state.machine.deadline - clock.monotonic, .milliseconds(1))
        timer.set(clock.now + wait)
    }
}
