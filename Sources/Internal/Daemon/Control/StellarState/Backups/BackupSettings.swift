/// A backup location's URL, password and credentials.
package struct BackupLocation: Sendable, Hashable, Codable {
    /// Never contains a secret.
    package var url: String
    package var password: String
    package var credentials: [String: String]

    package init(url: String, password: String, credentials: [String: String] = [:]) {
        self.url = url
        self.password = password
        self.credentials = credentials
    }
}

/// The cluster's backup configuration.
package struct BackupSettings: Sendable, Hashable, Codable {
    package var location: BackupLocation
    /// The URL of the location before this one, which still has the earlier backups.
    package var formerURL: String?
    /// When this cluster was first set up for backups or was restored, in seconds since 1970. It tells the backups of a
    /// restored cluster from those of the original.
    package var series: Int64
    /// Whether this cluster was restored as a rehearsal. It then never writes to the location.
    package var isRehearsal = false
    /// Whether nightly backups were turned off. Existing backups can still be restored.
    package var isOff = false
    /// Whether the cluster's keys were rotated after setup. No backup is made then, because a removed node knows the
    /// password and could read the new keys from it.
    package var predatesRotation = false
    /// The backups from before the last rotation; nil if there was none before this setup.
    package var exposed: ExposedBackups?

    package init(location: BackupLocation, series: Int64) {
        self.location = location
        self.series = series
    }
}
