import StellarCore
import StellarPlanning

/// How the most recent attempt at one kind of backup work ended.
package struct BackupOutcome: Sendable, Hashable, Codable {
    package enum Kind: String, Sendable, CaseIterable {
        /// The location was set up.
        case setup
        /// A backup started. Its record remains after it has ended.
        case start
        case backup
        /// A backup was complete.
        case success
        /// A backup lacked only host paths that wait for the operator, such as one that is too large. The errors name them.
        case leftOut = "left-out"
        /// Old backups were deleted, and a part of the data was read back.
        case maintenance
        /// Stored data was found to be damaged.
        case damage
    }

    /// When the work started, in seconds since 1970.
    package var time: Int64
    package var errors: [String]
    /// For `start`, the attempts since the last success. For `maintenance`, the parts that have been read back.
    package var count: Int

    package init(time: Int64, errors: [String] = [], count: Int = 0) {
        self.time = time
        self.errors = errors.prefix(20).map { String($0.prefix(1000)) }
        self.count = count
    }
}

/// The state of a cluster's scheduled backups, and their schedule. Times are in seconds since 1970.
package struct BackupStatus: Sendable {
    private static let hour: Int64 = 3600
    private static let day = 24 * hour

    /// For a cluster that has volumes and makes no backups.
    package static let absenceWarning: String =
        "Volumes are not backed up, because there are no scheduled backups. To turn them on: "
        + "\(Remedy("backups", "setup", "URL"))"

    package var outcomes: [BackupOutcome.Kind: BackupOutcome]
    package var preferences = BackupPreferences()
    private var predatesRotation = false

    package init(outcomes: [BackupOutcome.Kind: BackupOutcome]) { self.outcomes = outcomes }

    /// Returns nil if the cluster makes no scheduled backups.
    package init?(in store: any StoreBackend) {
        guard let settings = store.backupSettings, !settings.isOff, !settings.isRehearsal else { return nil }
        outcomes = [.setup: BackupOutcome(time: settings.series)]
        preferences = store.backupPreferences
        predatesRotation = settings.predatesRotation
        for kind in BackupOutcome.Kind.allCases { outcomes[kind] = store.backupOutcome(kind) ?? outcomes[kind] }
    }

    package var lastSuccess: Int64? { outcomes[.success]?.time }

    /// Ignores a time that a node with a wrong clock recorded, which would otherwise stop the schedule.
    private func time(of kind: BackupOutcome.Kind, now: Int64) -> Int64? {
        outcomes[kind].flatMap { (0...now + Self.hour).contains($0.time) ? $0.time : nil }
    }

    /// The start of the last backup that a retry could not improve.
    private func lastFinished(now: Int64) -> Int64? {
        [.success, .leftOut].compactMap { time(of: $0, now: now) }.max()
    }

    /// The first backup starts 10 minutes after setup. Retries wait 15 minutes at first, and up to 8 hours.
    package func isBackupDue(now: Int64) -> Bool {
        guard !predatesRotation else { return false }
        let success = lastFinished(now: now)
        if let start = time(of: .start, now: now), start > success ?? 0 {
            let attempts = min(max(outcomes[.start]?.count ?? 1, 1), 6)
            return now >= min(start + Self.hour / 4 * (1 << (attempts - 1)), preferences.next(after: start))
        }
        return now >= success.map(preferences.next(after:)) ?? (time(of: .setup, now: now) ?? 0) + 600
    }

    /// Maintenance follows the day's first scheduled backup even if that failed, because it may free the space that was missing.
    /// It goes before the retries, which may never end.
    package func isMaintenanceDue(now: Int64) -> Bool {
        guard !predatesRotation else { return false }
        let last = time(of: .maintenance, now: now) ?? time(of: .setup, now: now) ?? 0
        let due = preferences.next(after: (last / Self.day + 1) * Self.day - 1)
        return now >= due && (!isBackupDue(now: now) || time(of: .start, now: now) ?? 0 >= due)
    }

    /// Whether a complete backup is 12 hours late, which for nightly backups is 36 hours after the last one.
    package func isOverdue(now: Int64) -> Bool {
        let last = lastFinished(now: now) ?? time(of: .setup, now: now) ?? 0
        return now - last > preferences.interval(after: last) + 12 * Self.hour
    }

    /// One sentence with the age of the last success.
    package func summary(now: Int64) -> String {
        guard let lastSuccess else { return "No backup has completed since this cluster was created or restored." }
        return
            "The last complete backup is \(RelativeTime.format(.seconds(min(max(now &- lastSuccess, 1), 1 << 32)))) old."
    }

    /// The most serious failure of scheduled backups.
    package enum Fault: String, Sendable {
        case paused, damaged, failed, overdue
        case maintenanceFailed = "maintenance_failed"
    }

    package func fault(now: Int64) -> Fault? {
        if predatesRotation { return .paused }
        if outcomes[.damage] != nil { return .damaged }
        if outcomes[.backup]?.errors.isEmpty == false { return .failed }
        if isOverdue(now: now) { return .overdue }
        return outcomes[.maintenance]?.errors.isEmpty == false ? .maintenanceFailed : nil
    }

    /// One sentence about the fault. It has no details, because errors can quote an app's output.
    package func problem(now: Int64) -> String? {
        if fault(now: now) == .failed, let leftOut = outcomes[.leftOut], leftOut.time == outcomes[.backup]?.time {
            return "The last backup lacks \(leftOut.errors.prefix(3).joined(separator: ", "))."
        }
        return switch fault(now: now) {
        case .paused: "Backups are paused, because the cluster's keys were rotated."
        case .damaged: "The stored backups are damaged."
        case .failed: "The last backup failed."
        case .overdue: "The scheduled backup is overdue."
        case .maintenanceFailed: "Old backups could not be deleted or read back."
        case nil: nil
        }
    }
}

extension StoreBackend {
    package var backupSettings: BackupSettings? { self.get(.only, from: Tables.backupSettings) }

    /// Whether the cluster makes no scheduled backups, although it is neither a rehearsal nor being restored.
    package var lacksBackups: Bool {
        backupSettings.map { $0.isOff && !$0.isRehearsal } ?? !contains(.only, in: Tables.clusterRestore)
    }

    package func backupOutcome(_ kind: BackupOutcome.Kind) -> BackupOutcome? {
        self.get(kind.rawValue, from: Tables.backupOutcomes)
    }
}

extension LiveAppCache {
    /// Whether the cluster makes no backups, although a volume has data that they would save.
    package var hasVolumesWithoutBackups: Bool {
        store.lacksBackups
            && volumeCatalog().claims.contains { claim in
                let users: [Service] = current.apps[claim.volume.app]?.app.services(using: claim.volume) ?? []
                return claim.hasData && (users.isEmpty || users.contains { $0.backsUp(claim.volume) })
            }
    }
}
