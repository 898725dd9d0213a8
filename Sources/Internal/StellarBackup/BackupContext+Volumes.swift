import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

extension BackupContext {
    /// Records the volumes of the last complete backup, if they have no records yet. Version 0.4.0 wrote none.
    ///
    /// - Parameter time: when that backup started, in seconds since 1970.
    func recordVolumes(ofUnrecordedBackupAt time: Int64) async throws {
        guard !cluster.store.rows(in: Tables.volumeBackups).contains(where: { $0.value.time >= time }),
            !reconciler.cache.volumeCatalog().volumes.isEmpty, await coordinator() == own
        else { return }
        let settings = try settings()
        let session = try session(at: settings.location)
        let catalog = try await session.catalog()
        guard var backup = try catalog.candidates(at: "", for: settings.series).last(where: \.isComplete) else {
            return
        }
        let manifest = try await session.repository.manifest(of: backup)
        for saved in manifest.volumes { backup.volumes[saved.status.volume] = saved.size }
        var dumps = manifest.dumps
        for (index, dump) in manifest.dumps.enumerated() where dump.replaces == nil {
            // With several volumes, it is not known which of them the dump has.
            let unsaved = manifest.volumes(in: dump).filter { backup.volumes[$0] == nil }
            if unsaved.count == 1 { dumps[index].replaces = unsaved }
        }
        await recordVolumes(of: backup, dumps: dumps, at: settings.location, after: catalog)
    }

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
            for volume in dump.replaces ?? [] where records[volume] == nil {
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
