import FoundationEssentials
import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarVolumes
import Synchronization

/// Saves the directories of volumes.
///
/// restic first reads the live volumes. A volume that has changed meanwhile gets a second snapshot, from a `VolumeCapture`.
struct VolumeSaver {
    var task: SaveVolumes
    var folders: VolumeFolders
    var session: BackupSession

    func save(
        _ statuses: [VolumeStatus],
        with capture: VolumeCapture
    ) async throws -> [SavedVolume] {
        let keeper = session.context.reconciler.volumes
        var firstPasses: [SnapshotSummary] = []
        for status in statuses {
            firstPasses.append(try await saveLive(status.volume))
            try await keeper.checkUnmoved(statuses)
        }
        if try await capture.findChanges() {
            session.step("Capturing the changes to volume \(task.volumes[0])")
            try await keeper.complete(capture, of: statuses)
        }
        var saved: [SavedVolume] = []
        for (status, first) in zip(statuses, firstPasses) {
            var summary = first
            if await capture.changedVolumes.contains(status.volume) {
                summary = try await saveChanges(to: status.volume, since: first, from: capture)
            }
            if let reason = summary.unreadable {
                throw StellarError(.dataLoss, "cannot read all files of volume \(status.volume): \(reason)")
            }
            try? first.snapshot.write(
                toFile: parentFile(of: status.volume),
                atomically: false,
                encoding: .utf8
            )
            var volume = SavedVolume(status: status, snapshot: summary.snapshot, size: summary.size)
            volume.excluded = task.excluded[status.volume] ?? []
            saved.append(volume)
        }
        return saved
    }

    /// Names the first pass of the volume's last successful backup. restic's own choice of a parent would not do: a second pass
    /// has other inode numbers, and the first pass of a failed backup may have half-written files that look current.
    private func parentFile(of volume: VolumeID) -> String {
        "\(folders.home(volume))/backup-parent"
    }

    private func saveLive(_ volume: VolumeID) async throws -> SnapshotSummary {
        let progress = session.step("Backing up volume \(volume)")
        func save(_ options: String...) async throws -> SnapshotSummary {
            try await session.repository.save(
                directories: directories(of: volume, in: folders.home(volume)),
                tags: [task.tag],
                options: options + exclusions(of: volume),
                progress: progress
            )
        }
        if let text = try? String(contentsOfFile: parentFile(of: volume), encoding: .utf8),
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
        since first: SnapshotSummary,
        from capture: VolumeCapture
    ) async throws -> SnapshotSummary {
        let written = Mutex<String?>(nil)
        do {
            return try await capture.read(volume) { tree in
                let summary = try await session.repository.save(
                    directories: directories(of: volume, in: tree.directory),
                    tags: [task.tag, "consistent"],
                    options: ["--parent", first.snapshot, "--ignore-inode", "--ignore-ctime"],
                    progress: session.step("Backing up the changes to volume \(volume)")
                )
                written.withLock { $0 = summary.snapshot }
                return summary
            }
        } catch {
            // No manifest will name the snapshot, but its tag would mislead a user of plain restic.
            if let snapshot = written.withLock({ $0 }), !session.context.cluster.store.backupPreferences.isAppendOnly {
                try? await session.repository.forget([snapshot], prune: false)
            }
            let cause = StellarError(of: error)
            throw StellarError(cause.code, cause.message + (first.unreadable.map { " (\($0))" } ?? ""))
        }
    }

    /// An excluded directory is saved empty, because apps expect it to exist with its owner and mode.
    private func exclusions(of volume: VolumeID) -> [String] {
        (task.excluded[volume] ?? []).map { path in
            let isDirectory = VolumeFolders.isDirectory(path, below: folders.data(volume))
            let literal = path.replacing(/[*?\[\\]/) { "\\\($0.output)" }
            return "--exclude=/\(volume)/data/\(literal)" + (isDirectory ? "/*" : "")
        }
    }

    private func directories(of volume: VolumeID, in home: String) -> [String: String] {
        var directories = ["/\(volume)/data": "\(home)/data"]
        if VolumeFolders.isDirectory("\(home)/seeds") { directories["/\(volume)/seeds"] = "\(home)/seeds" }
        return directories
    }
}
