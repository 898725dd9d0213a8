import StellarSystem

/// Schedules attempts at a changing set of goals, a few at a time, with exponential backoff for each.
struct RetrySchedule<Goal: Hashable & Sendable> {
    private static var backoff: Backoff { Backoff(from: .seconds(1), to: .seconds(120), factor: 1.5) }
    private static var maximumRunning: Int { 8 }

    private var running: Set<Goal> = []
    private var retries: [Goal: (at: Duration, delay: Duration)] = [:]

    /// Returns the goals to attempt now, earlier ones first. A goal that is left out loses its backoff.
    mutating func start(_ goals: [Goal], at now: Duration) -> [Goal] {
        let wanted = Set(goals)
        retries = retries.filter { wanted.contains($0.key) }
        let due = goals.filter { !running.contains($0) && retries[$0]?.at ?? now <= now }
        let started = Array(due.prefix(Self.maximumRunning - running.count))
        running.formUnion(started)
        return started
    }

    mutating func finish(_ goal: Goal, at now: Duration) {
        running.remove(goal)
        let delay = Self.backoff.delay(after: retries[goal]?.delay)
        retries[goal] = (now + delay, delay)
    }
}
