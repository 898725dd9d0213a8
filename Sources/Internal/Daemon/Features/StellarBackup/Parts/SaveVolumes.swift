import StellarAgent
import StellarCore
package import StellarState

/// A volume in a backup. Its snapshot has `/VOLUME/data`, and `/VOLUME/seeds` if the volume has seeds.
package struct SavedVolume: Sendable, Codable {
    var status: VolumeStatus
    package var snapshot: String
    /// The sum of the file sizes, in bytes.
    var size: UInt64
    /// The paths in the volume that were left out on purpose.
    var excluded: [String] = []

    package init(status: VolumeStatus, snapshot: String, size: UInt64) {
        self.status = status
        self.snapshot = snapshot
        self.size = size
    }
}

/// Backs up volumes of one app as they were at one instant. Runs on the node that has their primaries.
package struct SaveVolumes: BackupTask {
    static let kind = "SaveVolumes"

    var backup: String
    var volumes: [VolumeID]
    /// The paths to leave out of each volume.
    var excluded: [VolumeID: [String]]

    /// The tag that each snapshot needs.
    package var tag: String { BackupCatalog.tag(of: backup) }

    func run(in session: BackupSession) async throws -> [SavedVolume] {
        guard let app = volumes.first?.app, isValid(for: app) else {
            throw StellarError(.invalidArgument, "specify a backup's id and distinct volumes of one app")
        }
        let keeper = session.context.reconciler.volumes
        let statuses = try await keeper.primaries(volumes, by: session.requester)
        let result: Result<[SavedVolume], any Error>
        do {
            result = .success(try await session.context.host.disk.save(statuses, for: self, in: session))
        } catch {
            result = .failure(error)
        }
        // A move explains any other error.
        try await keeper.checkUnmoved(statuses)
        return try result.get()
    }

    func isValid(for app: String) -> Bool {
        Set(volumes).count == volumes.count && volumes.allSatisfy { $0.app == app && VolumeID("\($0)") == $0 }
            && backup.utf8.count <= Self.maximumIDLength && !backup.contains(",")
    }

    /// Describes the snapshots of the volumes for the manifest.
    func saved(_ statuses: [VolumeStatus], as summaries: [VolumeID: SnapshotSummary]) -> [SavedVolume] {
        statuses.compactMap { status in
            guard let summary = summaries[status.volume] else { return nil }
            var volume = SavedVolume(status: status, snapshot: summary.snapshot, size: summary.size)
            volume.excluded = excluded[status.volume] ?? []
            return volume
        }
    }

    private static let maximumIDLength = 64
}
