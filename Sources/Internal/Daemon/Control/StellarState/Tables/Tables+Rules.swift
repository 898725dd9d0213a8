import StellarAPI
package import StellarStore

/// Operations that span all tables.
extension Tables {
    static func layout(of key: StoreKey) -> TableLayout? { all.first { $0.keyText(of: key) != nil } }

    /// Whether a record belongs in an off-site backup. The store's own state does not, and neither do the records about
    /// backups, which include the storage's credentials. The exceptions are ``backupPreferences`` and ``awaitedSites``.
    package static func isBackedUp(_ key: StoreKey) -> Bool {
        ![StoreBucket.store, StoreBucket.backups].contains(key.bucket) || key == backupPreferences.storeKey(.only)
            || awaitedSites.layout.keyText(of: key) != nil
    }

    /// The writes that give a new cluster the records of a lost one, following each table's ``TableLayout/Rebuild`` rule.
    ///
    /// The keys of the old nodes are revoked. From then on the cluster accepts only listed nodes, which also keeps out those
    /// that joined after the backup.
    package static func changes(rebuildingFrom chosen: [StoreEntry], latest: [StoreEntry]) -> [StoreChange] {
        func rule(_ entry: StoreEntry) -> TableLayout.Rebuild { layout(of: entry.key)?.rebuild ?? .never }
        let entries = chosen.filter { rule($0) == .fromChosenBackup } + latest.filter { rule($0) == .fromLatestBackup }
        return entries.map { entry in
            guard let node = credentials.row(entry)?.value, node.role == AccessRole.node.rawValue else {
                return StoreChange(entry.key, entry.value)
            }
            return revokedCertificates.put(node.name, at: node.fingerprint)
        }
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
