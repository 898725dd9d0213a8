import StellarAPI
import StellarAgent
import StellarPlanning
import StellarState

/// Decides which backups to keep.
struct BackupRetention: Sendable {
    private static let day: Int64 = 86_400
    /// The period of each rule, in seconds. A rule keeps the last backup of each of the latest periods that have one.
    static let periods: [String: Int64] = [
        "last": 1, "hourly": 3600, "daily": day, "weekly": 7 * day, "monthly": 30 * day, "yearly": 365 * day,
    ]
    /// How many backups of a single app are kept, apart from those that preceded a restore.
    private static let countPerApp = 5
    /// How long backups of a single app are kept. They exist to undo recent deploys and restores.
    static let daysPerApp = 30

    /// The number of periods for each rule.
    var counts = BackupPreferences().keep

    /// Returns the ids to keep. `backups` starts with the oldest.
    ///
    /// - Parameter needed: The ids that are kept at any age; see ``BackupContext/neededBackups``.
    func kept(of backups: [BackupCatalog.Backup], now: Int64, needed: Set<String> = []) -> Set<String> {
        let whole = backups.filter { $0.scope == nil }
        // Partial backups never displace complete ones, nor the newest copy of any data that has been failing since.
        var kept = matchingRules(whole).union(matchingRules(whole.filter(\.hasAllItCan)))
        // Only names from cluster backups count. Otherwise a deployer could keep every backup of an app by renaming a volume.
        var unseen = Set(whole.flatMap(\.names))
        for backup in backups.reversed().prefix(while: { !$0.hasAllItCan }) where backup.beforeRestore == nil {
            if !unseen.isDisjoint(with: backup.names) { kept.insert(backup.id) }
            unseen.subtract(backup.names)
        }
        for path in whole.last(where: \.hasAllItCan)?.leftOut ?? [] {
            if let newest = whole.last(where: { $0.hostPaths[path] != nil }) { kept.insert(newest.id) }
        }
        let recent = Self.recent(backups, now: now)
        kept.formUnion(recent.filter { $0.beforeRestore != nil }.map(\.id))
        for case (let app?, let own) in Dictionary(grouping: recent, by: \.scope) {
            let usable = own.filter { $0.apps.contains(app) && $0.beforeRestore == nil }
            kept.formUnion(usable.suffix(Self.countPerApp).map(\.id))
        }
        return kept.union(backups.map(\.id).filter(needed.contains))
    }

    /// The backups that are not older than ``daysPerApp``. The clock may have jumped, so it is believed only if the cluster has
    /// made backups on that many days since.
    private static func recent(_ backups: [BackupCatalog.Backup], now: Int64) -> [BackupCatalog.Backup] {
        var laterDays = Set<Int64>()
        return backups.reversed().filter { backup in
            if backup.scope == nil { laterDays.insert(backup.time / day) }
            return laterDays.count < daysPerApp || backup.time >= now - Int64(daysPerApp) * day
        }.reversed()
    }

    private func matchingRules(_ backups: [BackupCatalog.Backup]) -> Set<String> {
        var kept = Set(backups.suffix(1).map(\.id))
        for (rule, period) in Self.periods {
            var periods = Set<Int64>()
            for backup in backups.reversed() where periods.count < counts[rule] ?? 0 {
                if periods.insert(backup.time / period).inserted { kept.insert(backup.id) }
            }
        }
        return kept
    }
}

extension BackupContext {
    /// The backups that `sctl rollback --with-data` would restore, or that undo an unfinished restore. An app names at most
    /// two, so they cannot pile up.
    var neededBackups: Set<String> {
        Set(
            reconciler.cache.current.apps.values.flatMap { [$0.deployBackup, $0.restore?.undoBackup] }.compactMap(
                \.self
            )
        )
    }
}

extension BackupCatalog.Backup {
    /// Whether it is complete, apart from the host paths that wait for the operator.
    fileprivate var hasAllItCan: Bool { isComplete || scope == nil && !leftOut.isEmpty }

    /// The names of its complete apps and of its parts.
    fileprivate var names: Set<String> { apps.union(contents.map(\.name)) }
}
