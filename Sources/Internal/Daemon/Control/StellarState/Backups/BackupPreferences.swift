package import StellarCore

/// An admin's choices about backups. Unlike ``BackupSettings``, they hold no secrets, and a restored cluster gets them back.
package struct BackupPreferences: Sendable, Hashable, Codable {
    /// A cron schedule, in UTC.
    package var schedule = "0 3 * * *"
    /// How many backups to keep, by the name of a retention rule.
    package var keep = ["last": 5, "daily": 7, "weekly": 4, "monthly": 12]
    /// How long one app may take, in seconds; nil to follow the schedule.
    package var timeLimit: Int64?
    /// Whether the cluster never deletes a snapshot.
    package var isAppendOnly = false
    package var hostPaths: [NodePath] = []

    package init() {}

    /// The first scheduled time after `time`, in seconds since 1970.
    package func next(after time: Int64) -> Int64 {
        (try? CronSchedule(schedule))?.next(after: time, in: .utc) ?? time + 86_400
    }

    /// The longer of the next two waits for a scheduled time, in seconds.
    package func interval(after time: Int64) -> Int64 {
        let first = next(after: time)
        return max(first - time, next(after: first) - first)
    }
}

extension StoreBackend {
    package var backupPreferences: BackupPreferences { self.get(.only, from: Tables.backupPreferences) ?? .init() }
}
