import StellarState

/// Decides which backups belong to a cluster, if several clusters or removed nodes have written to one location.
extension BackupCatalog {
    var nextSequence: Int64 {
        retirements.reduce(min(backups.last?.sequence ?? 0, .max - 1) + 1) { max($0, $1.sequence) }
    }

    /// The series of a cluster that takes over the location. No existing backup or record is newer.
    func nextSeries(now: Int64) -> Int64 {
        var series = backups.reduce(now) { max($0, $1.series + 1, $1.time) }
        for case .clusters(let successor) in retirements.map(\.subject) { series = max(series, successor + 1) }
        return series
    }

    /// Whether two machines have made backups of this series.
    func isForked(_ series: Int64) -> Bool { retirements.contains { $0.subject == .fork(series: series) } }

    /// Whether a record comes from a copy of the node with this key, and not from a removal or a restored cluster.
    func canOverrule(_ record: Retirement, as key: String?, now: Int64) -> Bool {
        guard case .clusters(let successor) = record.subject,
            backups.contains(where: { $0.author == key && isForked($0.series) }),
            !backups.contains(where: { $0.series >= successor && $0.author != key })
        else { return false }
        // A forged record can leave no valid series above its own.
        return Retirement(tag: Retirement(.clusters(before: nextSeries(now: now)), sequence: 0, time: now).tag) != nil
    }

    /// Whether the backup may be of another machine than the one that asks.
    func isAmbiguous(_ backup: Backup) -> Bool { backup.isOfThisDisk != true && isForked(backup.series) }

    /// Whether a node made the backup after it was replaced or removed, or another machine made it with this node's key.
    ///
    /// - Parameter series: the cluster that asks. Its own replacement does not count.
    func isAbandoned(_ backup: Backup, for series: Int64 = .max) -> Bool {
        guard backup.isOfThisDisk != false else { return true }
        return retirements.contains { record in
            guard record.applies(toSeries: backup.series, key: backup.author) else { return false }
            switch record.subject {
            case .clusters(let successor): return successor <= series && backup.sequence >= record.sequence
            // The removal may have been recorded late, because the storage was down.
            case .node: return backup.sequence >= record.sequence || backup.time > record.time
            case .fork: return false
            }
        }
    }

    /// The series of the clusters that share the location with an earlier one that they have not replaced, as when both were set up
    /// while it was empty. The location then remains the earlier cluster's.
    ///
    /// - Parameter series: those to test; by default, all that have a backup.
    func duplicates(among series: [Int64]? = nil) -> Set<Int64> {
        let recorded = Set(retirements.map(\.subject))
        let valid = backups.filter { $0.isComplete && !isAbandoned($0) }.map { (series: $0.series, time: $0.time) }
        return Set(series ?? backups.map(\.series)).filter { series in
            !recorded.contains(.clusters(before: series)) && valid.contains { $0.series < series && $0.time > series }
        }
    }

    func isDuplicate(_ series: Int64) -> Bool { !duplicates(among: [series]).isEmpty }

    /// A cluster's own backups, and those that its predecessors made before it was restored. Oldest first. Leaves out
    /// the backups that preceded a restore.
    func history(of series: Int64) -> [Backup] {
        let duplicates = duplicates()
        return backups.filter { (backup: Backup) -> Bool in
            guard backup.beforeRestore == nil, !isAbandoned(backup, for: series) else { return false }
            guard backup.series < series else { return backup.series == series }
            return backup.time <= series && !duplicates.contains(backup.series)
        }
    }

    /// The backups that a cluster restore may take data from, newest first.
    ///
    /// - Parameters:
    ///   - chosen: the backup that `selection` selected.
    ///   - sequence: the first sequence number that did not exist when the restore began.
    func sources(for chosen: Backup, selection: String, before sequence: Int64) -> [Backup] {
        let limit = selection.isEmpty ? .max : Self.endOfPeriod(selection) ?? .min
        let (own, current) = (Set(history(of: chosen.series).map(\.id)), Set(history(of: .max).map(\.id)))
        let earlier = backups.prefix { $0.id != chosen.id }
        let later = backups.dropFirst(earlier.count + 1).filter {
            $0.scope != nil && $0.time <= limit && $0.sequence < sequence && current.contains($0.id)
        }
        // Some volumes without the others, and without the images, would not make an app that works.
        return (earlier.filter { own.contains($0.id) } + [chosen] + later).filter { !$0.isOfSomeVolumes }.reversed()
    }
}
