package import StellarCore

/// The last backup that has a volume. It is for display only: a restore reads the repository.
package struct VolumeBackup: Sendable, Hashable, Codable, CustomStringConvertible {
    /// The backup's id.
    package var id: String
    /// When the backup started, in seconds since 1970.
    package var time: Int64
    /// The size of the files or the dump, in bytes.
    package var size: UInt64
    package var isDump: Bool
    /// The URL of the repository.
    package var location: String

    package init(id: String, time: Int64, size: UInt64, isDump: Bool, location: String) {
        self.id = id
        self.time = time
        self.size = size
        self.isDump = isDump
        self.location = location
    }

    package var description: String { "the backup from \(WallClock.rfc3339(time))" }
}

extension StoreBackend {
    /// Returns nil if the current location has no known backup of the volume, or is damaged.
    package func lastBackup(of volume: VolumeID) -> VolumeBackup? {
        guard let backup = self.get(volume, from: Tables.volumeBackups) else { return nil }
        return backup.location == backupSettings?.location.url && backupOutcome(.damage) == nil ? backup : nil
    }
}
