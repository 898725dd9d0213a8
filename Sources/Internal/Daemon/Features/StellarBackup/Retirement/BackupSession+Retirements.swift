import NIOCore
import StellarAPI
import StellarPeers
import StellarState
import StellarStore
import StellarSystem

extension BackupContext {
    /// The number of latest removals that are recorded. It bounds restic's command line.
    private static let maximumRemovals = 200

    /// The fingerprint of this node's key; nil if access control is off.
    var ownKey: String? { access?.identity.fingerprint }

    /// The revocations of nodes that were removed, or whose name another server has taken. Oldest first.
    var removals: [Table<String, String>.Row] {
        let nodes = Set(cluster.store.keys(in: Tables.removedNodes) + cluster.store.machines)
        let rows = cluster.store.rows(in: Tables.revokedCertificates).filter { nodes.contains($0.value) }
        return rows.sorted { $0.stamp < $1.stamp }.suffix(Self.maximumRemovals)
    }

    /// The servers that this cluster has given up, and that the location has no record of yet.
    func retirements(missingFrom catalog: BackupCatalog) -> [Retirement] {
        guard let settings = cluster.store.backupSettings, !settings.isRehearsal else { return [] }
        let next = catalog.nextSequence
        var records = removals.map {
            Retirement(.node(key: $0.key), sequence: next, time: Int64($0.stamp.milliseconds / 1000))
        }
        if let sequence = cluster.store.get(.only, from: Tables.clusterRestore)?.sequence,
            catalog.backups.contains(where: { $0.series < settings.series })
        {
            records.append(Retirement(.clusters(before: settings.series), sequence: sequence, time: settings.series))
        }
        if catalog.backups.contains(where: { $0.series == settings.series && isOfThisDisk($0) == false }) {
            records.append(Retirement(.fork(series: settings.series), sequence: next, time: clock.unixSeconds))
        }
        let recorded = Set(catalog.retirements.map(\.subject))
        return records.filter { !recorded.contains($0.subject) && Retirement(tag: $0.tag) != nil }
    }

    /// nil unless this node's key made the backup.
    private func isOfThisDisk(_ backup: BackupCatalog.Backup) -> Bool? {
        backup.author == ownKey ? backup.mark.flatMap { history?.contains($0) } : nil
    }

    /// The backups as this cluster sees them. It knows its own members better than the location does.
    func view(of stored: BackupCatalog) -> BackupCatalog {
        var catalog = stored
        let members = Set(
            cluster.store.rows(in: Tables.credentials).map { Retirement.Subject.node(key: $0.value.fingerprint) }
        )
        catalog.retirements.removeAll { members.contains($0.subject) }
        for (index, backup) in stored.backups.enumerated() {
            catalog.backups[index].isOfThisDisk = isOfThisDisk(backup)
        }
        catalog.retirements += retirements(missingFrom: catalog)
        return catalog
    }
}

extension BackupSession {
    /// The backups as this cluster sees them. Use it to choose a backup.
    func catalog() async throws -> BackupCatalog { context.view(of: try await repository.catalog()) }

    /// Adds records to the location, as the tags of a new snapshot. This works on append-only storage too.
    func record(_ retirements: [Retirement]) async throws {
        let tags = retirements.map(\.tag)
        // After a rotation, the cluster has left this location, and no longer heeds its records.
        guard !tags.isEmpty, context.cluster.store.backupSettings?.predatesRotation != true else { return }
        _ = try await repository.save(file: "retired.txt", tags: tags, progress: { _, _ in }) {
            try await $0(ByteBuffer(string: tags.joined(separator: "\n")))
        }
    }
}
