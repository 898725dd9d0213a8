/// Decides when the jobs of a backup start. They run one at a time to save memory, but a slow job is overtaken.
struct BackupQueue {
    /// How long a job runs before the next one starts beside it.
    static let patience = Duration.seconds(30)
    /// Each job runs a restic process, which takes 100 MB of memory or more.
    private static let maximumRunning = 3

    private var waiting: Range<Int>
    /// In the order in which they started.
    private(set) var running: [Int] = []
    private var slow: Set<Int> = []
    private var hasNewResults = false

    init(count: Int) { waiting = 0..<count }

    var isDone: Bool { waiting.isEmpty && running.isEmpty }

    /// Returns the job to start now, if any.
    mutating func startNext() -> Int? {
        guard running.count < Self.maximumRunning, slow.isSuperset(of: running), let job = waiting.popFirst() else {
            return nil
        }
        running.append(job)
        return job
    }

    mutating func markSlow(_ job: Int) { slow.insert(job) }

    mutating func finish(_ job: Int) {
        running.removeAll { $0 == job }
        hasNewResults = true
    }

    /// Whether to store a manifest now, because finished jobs would otherwise wait for slow ones. Call it after ``startNext()``.
    mutating func takeCheckpoint() -> Bool {
        guard hasNewResults, !running.isEmpty, slow.isSuperset(of: running) else { return false }
        hasNewResults = false
        return true
    }
}
