import FoundationEssentials
import StellarAgent
import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarVolumes
import Synchronization

/// Saves the directories of volumes, and the host paths that are captured with them.
///
/// restic first reads the live volumes. A volume that has changed meanwhile gets a second snapshot, from a `VolumeCapture`.
struct VolumeSaver {
    struct HostPaths: Sendable {
        /// By the volume that stands for each in the capture and in its snapshot.
        var trees: [VolumeID: HostTree]
        var repository: ResticRepository
        /// The directory for their ``VolumeSaver/parentFile(of:)``.
        var parents: String
        var captured: CapturedHostPaths
    }

    var task: SaveVolumes
    var folders: VolumeFolders
    var session: BackupSession
    var gate: CaptureGate?
    var hostPaths: HostPaths?

    func save(_ statuses: [VolumeStatus], with capture: VolumeCapture) async throws -> [VolumeID: SnapshotSummary] {
        let keeper = session.context.reconciler.volumes
        let volumes: [VolumeID] = statuses.map(\.volume) + (hostPaths?.trees.keys.sorted() ?? [])
        var firstPasses: [SnapshotSummary] = []
        for volume in volumes {
            if let earlier = task.earlierSnapshot(of: volume, matching: await capture.fingerprint(of: volume)) {
                firstPasses.append(earlier)
            } else {
                firstPasses.append(try await saveLive(volume, titled: capture.title(of: volume)))
            }
            try await keeper.checkUnmoved(statuses)
        }
        try await gate?.wait()
        if try await capture.findChanges() {
            session.step("Capturing the changes to \(capture.title(of: volumes[0]))")
            try await keeper.complete(capture, of: statuses, and: hostPaths?.captured)
        }
        var saved: [VolumeID: SnapshotSummary] = [:]
        for (volume, first) in zip(volumes, firstPasses) {
            var summary = first
            if await capture.changedVolumes.contains(volume) {
                summary = try await saveChanges(to: volume, since: first, from: capture)
            }
            if let reason = summary.unreadable {
                throw StellarError(.dataLoss, "cannot read all files of \(capture.title(of: volume)): \(reason)")
            }
            try? first.snapshot.write(toFile: parentFile(of: volume), atomically: false, encoding: .utf8)
            summary.fingerprint = await capture.fingerprint(of: volume)
            saved[volume] = summary
        }
        return saved
    }

    /// Names the first pass of the volume's last successful backup. restic's own choice of a parent would not do: a second pass
    /// has other inode numbers, and the first pass of a failed backup may have half-written files that look current.
    private func parentFile(of volume: VolumeID) -> String {
        guard let hostPaths, hostPaths.trees[volume] != nil else { return "\(folders.home(volume))/backup-parent" }
        return "\(hostPaths.parents)/\(volume)"
    }

    private func saveLive(_ volume: VolumeID, titled title: String) async throws -> SnapshotSummary {
        let progress = session.step("Backing up \(title)")
        func save(_ options: String...) async throws -> SnapshotSummary {
            if let hostPaths, let tree = hostPaths.trees[volume] {
                return try await hostPaths.repository.save(
                    hostPath: tree.path,
                    as: "/\(volume)/\(dataPath(of: volume))",
                    tags: [task.tag],
                    options: options + exclusions(of: volume),
                    progress: progress
                )
            }
            return try await session.repository.save(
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
                    progress: session.step("Backing up the changes to \(capture.title(of: volume))")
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
            let isDirectory: Bool =
                hostPaths?.trees[volume]?.isDirectory(path)
                ?? VolumeFolders.isDirectory(path, below: folders.data(volume))
            let literal = path.replacing(/[*?\[\\]/) { "\\\($0.output)" }
            return "--exclude=/\(volume)/data/\(literal)" + (isDirectory ? "/*" : "")
        }
    }

    /// A single file is saved inside `data`, so that it can be restored as a volume too.
    private func dataPath(of volume: VolumeID) -> String {
        hostPaths?.trees[volume]?.fileName.map { "data/\($0)" } ?? "data"
    }

    private func directories(of volume: VolumeID, in home: String) -> [String: String] {
        var directories = ["/\(volume)/\(dataPath(of: volume))": "\(home)/\(dataPath(of: volume))"]
        if VolumeFolders.isDirectory("\(home)/seeds") { directories["/\(volume)/seeds"] = "\(home)/seeds" }
        return directories
    }
}
