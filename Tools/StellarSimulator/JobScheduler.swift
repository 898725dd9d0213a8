import SeededRandom
import SimulatedGossip

/// Runs the jobs of all simulated daemons in one thread. The seed chooses which of the ready jobs runs next.
final class JobScheduler: @unchecked Sendable {  // why: one thread runs a simulation
    private var ready: [(job: UnownedJob, life: LifeExecutor)] = []
    private var random: SplitMix64
    /// The number of jobs that have run.
    private(set) var count = 0

    init(seed: UInt64) {
        random = SplitMix64(seed: seed)
    }

    fileprivate func add(_ job: UnownedJob, _ life: LifeExecutor) { ready.append((job, life)) }

    /// Runs one ready job.
    ///
    /// - Returns: false if none is ready.
    func runNext() -> Bool {
        guard !ready.isEmpty else { return false }
        ready.swapAt(Int.random(in: ready.indices, using: &random), ready.count - 1)
        let (job, life) = ready.removeLast()
        guard life.isAlive else { return true }
        count += 1
        job.runSynchronously(on: life.asUnownedTaskExecutor())
        return true
    }
}

/// The task executor of one daemon process. Once the process has crashed, its jobs never run.
final class LifeExecutor: TaskExecutor, @unchecked Sendable {  // why: one thread runs a simulation
    private let scheduler: JobScheduler
    private(set) var isAlive = true
    /// The jobs that were enqueued while the process is paused, or nil if it is not paused.
    private var held: [UnownedJob]?

    init(_ scheduler: JobScheduler) {
        self.scheduler = scheduler
    }

    func enqueue(_ job: consuming ExecutorJob) {
        guard isAlive else { return }
        if held == nil { scheduler.add(UnownedJob(job), self) } else { held?.append(UnownedJob(job)) }
    }

    func end() { isAlive = false }

    /// Suspends the process, as if by SIGSTOP.
    func pause() { held = held ?? [] }

    func resume() {
        for job in held ?? [] { scheduler.add(job, self) }
        held = nil
    }
}

/// The executor of a simulated daemon's database. It runs jobs in order, each after a simulated disk delay.
final class DiskExecutor: SerialExecutor, @unchecked Sendable {  // why: one thread runs a simulation
    private let life: LifeExecutor
    private let schedule: (_ body: @escaping () -> Void) -> Void
    /// Set after a crash. Jobs then run immediately, so that the simulation can close the database file.
    private var isClosing = false

    /// `schedule` must run each closure after a simulated disk delay, in the order of submission.
    init(_ life: LifeExecutor, schedule: @escaping (_ body: @escaping () -> Void) -> Void) {
        self.life = life
        self.schedule = schedule
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        if isClosing { return job.runSynchronously(on: asUnownedSerialExecutor()) }
        schedule {
            if self.life.isAlive { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
        }
    }

    func close() { isClosing = true }
}
