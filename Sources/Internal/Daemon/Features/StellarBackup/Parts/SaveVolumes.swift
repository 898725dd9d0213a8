import StellarAgent
package import StellarCore
package import StellarPlanning

/// A volume in a backup. Its snapshot has `/VOLUME/data`, and `/VOLUME/seeds` if the volume has seeds.
package struct SavedVolume: Sendable, Hashable, Codable {
    var status: VolumeStatus
    package var snapshot: String
    /// The sum of the file sizes, in bytes.
    var size: UInt64
    /// The paths in the volume that were left out on purpose.
    var excluded: [String] = []
    /// Identifies the state of the files, if they did not change while they were saved. It means something only to the process that
    /// saved them, so it is not stored.
    var fingerprint: Int?

    init(status: VolumeStatus, snapshot: String, size: UInt64) {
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
    /// The volumes that this backup has already. One that has not changed keeps its snapshot.
    var earlier: [SavedVolume]?

    /// The tag that each snapshot needs.
    package var tag: String { BackupCatalog.tag(of: backup) }

    func run(in session: BackupSession) async throws -> [SavedVolume] { try await run(after: nil, in: session) }

    func run(after gate: CaptureGate?, in session: BackupSession) async throws -> [SavedVolume] {
        guard let app = volumes.first?.app, isValid(for: app) else {
            throw StellarError(.invalidArgument, "specify a backup's id and distinct volumes of one app")
        }
        let keeper = session.context.reconciler.volumes
        let statuses = try await keeper.primaries(volumes, by: session.requester)
        let result: Result<[SavedVolume], any Error>
        do {
            result = .success(try await session.context.host.disk.save(statuses, for: self, after: gate, in: session))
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

    /// The snapshot in which this backup has a volume's files in the same state; nil if there is none.
    package func earlierSnapshot(of volume: VolumeID, matching fingerprint: Int?) -> SnapshotSummary? {
        guard let fingerprint,
            let saved = earlier?.first(where: { $0.status.volume == volume && $0.fingerprint == fingerprint })
        else { return nil }
        return SnapshotSummary(snapshot: saved.snapshot, size: saved.size)
    }

    /// Describes the snapshots of the volumes for the manifest.
    package func saved(_ statuses: [VolumeStatus], as summaries: [VolumeID: SnapshotSummary]) -> [SavedVolume] {
        statuses.compactMap { status in
            guard let summary = summaries[status.volume] else { return nil }
            var volume = SavedVolume(status: status, snapshot: summary.snapshot, size: summary.size)
            volume.excluded = excluded[status.volume] ?? []
            volume.fingerprint = summary.fingerprint
            return volume
        }
    }

    private static let maximumIDLength = 64
}
