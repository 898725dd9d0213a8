import StellarCore
import StellarState
import StellarStore
import StellarSystem

extension BackupContext {
    /// Records a backup as the last one of its volumes, and forgets the backups that are no longer in `catalog`.
    func recordVolumes(
        of backup: BackupCatalog.Backup,
        dumps: [SavedDump],
        at location: BackupLocation,
        after catalog: BackupCatalog
    ) async {
        func record(size: UInt64, isDump: Bool) -> VolumeBackup {
            VolumeBackup(id: backup.id, time: backup.time, size: size, isDump: isDump, location: location.url)
        }
        var records = backup.volumes.mapValues { record(size: $0, isDump: false) }
        for dump in dumps {
            for volume in dump.replaces where records[volume] == nil {
                records[volume] = record(size: dump.size, isDump: true)
            }
        }
        var changed = Set(records.keys)
        let stored = Set(catalog.backups.map(\.id))
        for row in cluster.store.rows(in: Tables.volumeBackups) {
            if row.value.time > backup.time, row.value.time <= clock.unixSeconds {
                // A backup of one app has overtaken this one.
                changed.remove(row.key)
            } else if backup.scope == nil, !stored.contains(row.value.id) {
                changed.insert(row.key)
            }
        }
        guard !changed.isEmpty else { return }
        // The backup is usable without these records.
        _ = try? await cluster.store.write(changed.sorted().map { Tables.volumeBackups.put(records[$0], at: $0) })
    }
}
