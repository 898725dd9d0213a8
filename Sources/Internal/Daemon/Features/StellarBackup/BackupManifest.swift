import StellarCore
import StellarPlanning

/// Describes one backup. It is stored last, so a backup that was interrupted has none and does not count.
struct BackupManifest: Sendable, Codable {
    /// The cluster when the backup started.
    var state: ClusterState
    /// The parts that succeeded.
    var volumes: [SavedVolume] = []
    var dumps: [SavedDump] = []
    var images: [SavedImages] = []
    /// The dumps whose data may also be in ``volumes``. A restore loads one only if the service has since set `backup.replaces`.
    var spareDumps: [SavedDump] = []
    var hostPaths: [SavedHostPath] = []
    /// The host paths of apps that had no data to save, such as sockets.
    @OmittedIfEmpty var skippedHostPaths: [NodePath] = []
}

/// A part of a backup that failed.
struct BackupFailure: Sendable, Hashable, Codable {
    /// The apps that cannot be restored from this backup as a result.
    var apps: [String]
    /// Names the data that the backup lacks, such as `volume shop.db`.
    var parts: [String]
    var reason: String
    /// The host path, if every backup will lack it until the operator acts, for example because it is too large.
    var leftOut: NodePath?
}
