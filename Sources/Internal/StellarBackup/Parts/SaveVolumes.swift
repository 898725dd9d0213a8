import FoundationEssentials
import StellarAgent
import StellarCore
import StellarHost
import StellarRuntime
import StellarState
import Synchronization

/// A volume in a backup. Its snapshot has `/VOLUME/data`, and `/VOLUME/seeds` if the volume has seeds.
struct SavedVolume: Sendable, Codable {
    var status: VolumeStatus
    var snapshot: String
    /// The sum of the file sizes, in bytes.
    var size: UInt64
    /// The paths in the volume that were left out on purpose.
    var excluded: [String]?
}

/// Backs up volumes of one app as they were at one instant. Runs on the node that has their primaries.
///
/// restic first reads the live volumes. A volume that has changed meanwhile gets a second snapshot, from a `VolumeCapture`.
struct SaveVolumes: BackupTask {
    static let kind = "SaveVolumes"

    var backup: String
    var volumes: [VolumeID]

    func run(in session: BackupSession) async throws -> [SavedVolume] {
        guard Set(volumes.map(\.app)).count == 1, Set(volumes).count == volumes.count,
            volumes.allSatisfy({ VolumeID("\($0)") == $0 }), backup.utf8.count <= Self.maximumIDLength,
            !backup.contains(",")
        else { throw StellarError(.invalidArgument, "specify a backup's id and distinct volumes of one app") }
        let keeper = session.context.reconciler.volumes
        let statuses = try await keeper.primaries(volumes)
        let result: Result<[SavedVolume], any Error>
        do {
            result = try await VolumeCapture.with(volumes, in: session.context.volumes.folders, isForBackup: true) {
                .success(try await save(statuses, with: $0, in: session))
            }
        } catch {
            result = .failure(error)
        }
        // A move explains any other error.
        try await keeper.checkUnmoved(statuses)
        return try result.get()
    }

    private static let maximumIDLength = 64

    private func save(
        _ statuses: [VolumeStatus],
        with capture: VolumeCapture,
        in session: BackupSession
    ) async throws -> [SavedVolume] {
        let keeper = session.context.reconciler.volumes
        var firstPasses: [ResticRepository.Summary] = []
        for status in statuses {
            firstPasses.append(try await saveLive(status.volume, in: session))
            try await keeper.checkUnmoved(statuses)
        }
        if try await capture.findChanges() {
            session.step("Capturing the changes to volume \(volumes[0])")
            try await keeper.complete(capture, of: statuses)
        }
        var saved: [SavedVolume] = []
        for (status, first) in zip(statuses, firstPasses) {
            var summary = first
            if await capture.changedVolumes.contains(status.volume) {
                summary = try await saveChanges(to: status.volume, since: first, from: capture, in: session)
            }
            if let reason = summary.unreadable {
                throw StellarError(.dataLoss, "cannot read all files of volume \(status.volume): \(reason)")
            }
            try? first.snapshot.write(
                toFile: parentFile(of: status.volume, in: session),
                atomically: false,
                encoding: .utf8
            )
            saved.append(SavedVolume(status: status, snapshot: summary.snapshot, size: summary.size))
        }
        return saved
    }

    /// Names the first pass of the volume's last successful backup. restic's own choice of a parent would not do: a second pass
    /// has other inode numbers, and the first pass of a failed backup may have half-written files that look current.
    private func parentFile(of volume: VolumeID, in session: BackupSession) -> String {
        "\(session.context.volumes.folders.home(volume))/backup-parent"
    }

    private func saveLive(_ volume: VolumeID, in session: BackupSession) async throws -> ResticRepository.Summary {
        let progress = session.step("Backing up volume \(volume)")
        func save(_ options: String...) async throws -> ResticRepository.Summary {
            try await session.repository.save(
                directories: directories(of: volume, in: session.context.volumes.folders.home(volume)),
                tags: [BackupCatalog.tag(of: backup)],
                options: options,
                progress: progress
            )
        }
        if let text = try? String(contentsOfFile: parentFile(of: volume, in: session), encoding: .utf8),
            let parent = try? ResticRepository.validated(text)
        {
            do {
                return try await save("--parent", parent)
            } catch {
                // The parent may have expired, or be in an earlier location.
                guard let snapshots = try? await session.repository.snapshots(),
                    !snapshots.contains(where: { $0.id.hasPrefix(parent) })
                else { throw error }
            }
        }
        return try await save("--force")
    }

    private func saveChanges(
        to volume: VolumeID,
        since first: ResticRepository.Summary,
        from capture: VolumeCapture,
        in session: BackupSession
    ) async throws -> ResticRepository.Summary {
        let written = Mutex<String?>(nil)
        do {
            return try await capture.read(volume) { tree in
                let summary = try await session.repository.save(
                    directories: directories(of: volume, in: tree.directory),
                    tags: [BackupCatalog.tag(of: backup), "consistent"],
                    options: ["--parent", first.snapshot, "--ignore-inode", "--ignore-ctime"],
                    progress: session.step("Backing up the changes to volume \(volume)")
                )
                written.withLock { $0 = summary.snapshot }
                return summary
            }
        } catch {
            // No manifest will name the snapshot, but its tag would mislead a user of plain restic.
            if let snapshot = written.withLock({ $0 }) {
                try? await session.repository.forget([snapshot], prune: false)
            }
            let cause = StellarError(of: error)
            throw StellarError(cause.code, cause.message + (first.unreadable.map { " (\($0))" } ?? ""))
        }
    }

    private func directories(of volume: VolumeID, in home: String) -> [String: String] {
        var directories = ["/\(volume)/data": "\(home)/data"]
        if VolumeFolders.isDirectory("\(home)/seeds") { directories["/\(volume)/seeds"] = "\(home)/seeds" }
        return directories
    }
}
