import StellarCore
import StellarPlanning

/// Finds the replicas of this node that keep crashing. A replica's status alone does not show this, because its count of
/// consecutive restarts starts again after a run of ten seconds.
struct CrashLoopDetector: Sendable {
    /// A crash loop is this many restarts within ``window``.
    private static let limit = 3
    /// In seconds.
    private static let window: Int64 = 600
    /// A loop is over when the replica has run for this many seconds.
    private static let recovery: Int64 = 300

    /// Each replica's restart count, and when its most recent restarts were noticed.
    private var replicas: [ContainerID: (restarts: Int, times: [Int64])] = [:]

    /// Returns the replicas that are in a crash loop, sorted.
    ///
    /// - Parameters:
    ///   - now: Seconds since 1970.
    ///   - recycling: Whether a replica may exit with status 0; see `Service.mayRecycle`.
    mutating func update(
        _ statuses: [ContainerID: SlotStatus],
        now: Int64,
        recycling: (ContainerID) -> Bool = { _ in false }
    ) -> [ContainerID] {
        let earlier = exchange(&replicas, with: [:])
        return statuses.compactMap { id, status in
            let last = earlier[id] ?? (status.restarts, [])
            let new = status.restarts - last.restarts
            // A worker may exit after each batch.
            let hasRecycled = status.exitStatus == 0 && recycling(id)
            let crashes = hasRecycled ? 0 : min(new, Self.limit)
            // A lower count belongs to a new container.
            let times =
                new < 0
                ? [] : Array((last.times + Array(repeating: now, count: crashes)).suffix(Self.limit))
            replicas[id] = (status.restarts, times)
            let isFrequent = times.count == Self.limit && times[0] > times[Self.limit - 1] - Self.window
            let isRecent = times.last ?? .min > now - Self.recovery
            // The delay between restarts can be longer than the window.
            let isBackingOff = status.restartsInARow >= Self.limit && status.state != .running && !hasRecycled
            return !status.isOver && (isFrequent && isRecent || isBackingOff) ? id : nil
        }.sorted()
    }
}
