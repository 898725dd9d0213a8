import StellarAPI
package import StellarStore

/// Operations that span all tables.
extension Tables {
    static func layout(of key: StoreKey) -> TableLayout? { all.first { $0.keyText(of: key) != nil } }

    /// If only the daemon may write to `bucket`, describes the bucket's contents for an error message. nil if clients may
    /// write to it.
    package static func reservedContents(of bucket: String) -> String? {
        if bucket == StoreBucket.store { return "the store's own state" }
        return all.first { $0.bucket == bucket && $0.owner != .clients }?.contents
    }

    /// Whether a record belongs in an off-site backup. The storage's credentials and the nodes' database keys do not.
    package static func isBackedUp(_ key: StoreKey) -> Bool {
        key.bucket != StoreBucket.store && !(key.bucket == StoreBucket.access && key.key.hasPrefix("backup-"))
    }

    /// The writes that give a new cluster the records of a lost one, following each table's ``TableLayout/Rebuild`` rule.
    ///
    /// The keys of the old nodes are revoked. From then on the cluster accepts only listed nodes, which also keeps out those
    /// that joined after the backup.
    package static func changes(rebuildingFrom chosen: [StoreEntry], latest: [StoreEntry]) -> [StoreChange] {
        func rule(_ entry: StoreEntry) -> TableLayout.Rebuild {
            layout(of: entry.key)?.rebuild
                ?? (reservedContents(of: entry.key.bucket) == nil ? .fromChosenBackup : .never)
        }
        let entries = chosen.filter { rule($0) == .fromChosenBackup } + latest.filter { rule($0) == .fromLatestBackup }
        return entries.map { entry in
            guard let node = credentials.row(entry)?.value, node.role == AccessRole.node.rawValue else {
                return StoreChange(entry.key, entry.value)
            }
            return revokedCertificates.put(node.name, at: node.fingerprint)
        }
    }

    /// Prepares entries for a backup that has no stamps, without which amendments cannot be matched to their revisions. An app
    /// that has amendments, or may have rollout statuses of one, gets its merged state as its revision.
    package static func foldingAmendments(in entries: [StoreEntry]) -> [StoreEntry] {
        let amended = Set(entries.compactMap { amendments.key(of: $0)?.app })
        let statuses = entries.compactMap(rollouts.key)
        var folded: Set<String> = []
        let merged = entries.map { entry -> StoreEntry in
            guard let name = apps.key(of: entry),
                amended.contains(name)
                    || statuses.contains(where: { $0.app == name && $0.command > AppVersion.Write(entry) }),
                let desired = try? AppRecords(revision: entry, others: entries)?.merged()
            else { return entry }
            folded.insert(name)
            return StoreEntry(entry.key, desired.encoded, stamp: entry.stamp, origin: entry.origin)
        }
        return merged.filter { amendments.key(of: $0) == nil && !folded.contains(rollouts.key(of: $0)?.app ?? "") }
    }

    /// The writes that restore a backup, following each table's ``TableLayout/Restore`` rule.
    package static func changes(restoring backup: [StoreChange], over present: [StoreEntry]) -> [StoreChange] {
        func rule(_ key: StoreKey) -> TableLayout.Restore {
            layout(of: key)?.restore ?? (reservedContents(of: key.bucket) == nil ? .replace : .never)
        }
        var held: [StoreKey: [UInt8]] = [:]
        for entry in present { held[entry.key] = entry.value }
        let writes = backup.filter { change in
            switch rule(change.key) {
            case .never: false
            case .addMissing: held[change.key] == nil
            case .replace: held[change.key] != change.value
            }
        }
        let extra = Set(held.keys).subtracting(backup.map(\.key)).filter { rule($0) == .replace }
        return writes.map { finishingRollout(of: $0, in: backup) } + extra.sorted().map { StoreChange($0, nil) }
    }

    /// Replaces a restored revision that starts a rollout with the last state of that rollout. A restored revision counts as a
    /// new command, so it would otherwise repeat the rollout, including its migrations.
    private static func finishingRollout(of change: StoreChange, in backup: [StoreChange]) -> StoreChange {
        guard let name = apps.layout.keyText(of: change.key), change.value.flatMap({ DesiredApp($0) })?.rollout != nil
        else { return change }
        let statuses = backup.compactMap { status in
            rollouts.layout.keyText(of: status.key).flatMap(RolloutStatusKey.init).map {
                (key: $0, value: status.value)
            }
        }
        let last = statuses.filter { $0.key.app == name }.max {
            ($0.key.command, $0.key.rank) < ($1.key.command, $1.key.rank)
        }
        return StoreChange(change.key, last?.value ?? change.value)
    }
}

extension StoreBackend {
    /// The store changes that delete every record owned by `node`, for `sctl node remove`.
    package func deletesOfRecords(ownedBy node: String) -> [StoreChange] {
        Tables.all.filter { $0.owner == .node }.flatMap { table in
            entries(table.bucket, prefix: table.prefix)
                .filter { table.keyText(of: $0.key).flatMap(table.firstComponent) == node }
                .map { StoreChange($0.key, nil) }
        }
    }
}
