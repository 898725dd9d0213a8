import CStellarLinux
import Dispatch
import Glibc
package import StellarCore
import StellarSystem
import SystemPackage

/// Captures a group of volumes as they were at one instant, for a standby copy, a backup or an export.
///
///     baseline ─▶ first pass ─▶ converge ─▶ freeze ─▶ complete ─▶ thaw ─▶ second pass
///
/// The first pass, by rsync or restic, reads the live volumes. The second reads a local tree with the same shape, in which only
/// the files that have changed since the baseline are copies. The others are placeholders: holes with the right size and
/// attributes, which both programs skip. The kernel reports if one is read after all, and the second pass then fails.
package actor VolumeCapture {
    /// The program that reads the capture.
    package enum Purpose: Sendable {
        /// The first pass must flush each volume before it reads it.
        case transfer
        /// restic cannot be told which files to read, and the first pass may have stored a half-written file under its final
        /// times. So each copy gets the next modification time, usually 1 ns later, for the second pass. Its original gets a
        /// new change time, for the next backup.
        case backup
        /// tar has only one pass, so every file is copied.
        case archive
    }

    /// A directory or file of the host to capture.
    package struct HostPath: Sendable {
        package var tree: HostTree
        /// In bytes. A larger one is left out; see ``VolumeCapture/oversized``.
        var sizeLimit: UInt64?

        package init(_ tree: HostTree, sizeLimit: UInt64?) {
            self.tree = tree
            self.sizeLimit = sizeLimit
        }
    }

    /// The captured state of one volume.
    package struct Tree: Sendable {
        /// Contains `data`, and `seeds` if the volume has any.
        package var directory: String
        /// The files that are not placeholders, by ``FileList/Entry/pathHash``.
        var changed: Set<Int>
        /// The disk space that the volume uses, in bytes.
        var size: UInt64
    }

    /// A busy volume never stops changing, and further rounds gain little.
    private static let maximumRounds = 5
    private static let roomCheckInterval = Duration.seconds(1)

    private let folders: VolumeFolders
    private let hostPaths: [VolumeID: HostPath]
    /// The host paths that are not captured, because they exceed their limits.
    package private(set) var oversized: Set<VolumeID> = []
    private let token = VolumeFolders.localToken()
    private let cancellation = CancellationFlag()
    private var mirrors: [VolumeID: VolumeMirror] = [:]
    private var copier: FileCopier?
    /// A walk can block for minutes, so it must not take a thread from a shared pool.
    private let executor = QueueExecutor()

    package nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }
    private nonisolated var directory: String { "\(folders.staging)/\(token)" }

    private init(folders: VolumeFolders, hostPaths: [VolumeID: HostPath]) {
        self.folders = folders
        self.hostPaths = hostPaths
    }

    /// Records the baseline, runs `body`, and deletes the local trees.
    ///
    /// - Parameters:
    ///   - hostPaths: each is captured like a volume with its key as the id.
    ///   - excluded: the files to ignore, and the directories to treat as empty, by their paths in the volume.
    package static func with<Result>(
        _ volumes: [VolumeID],
        and hostPaths: [VolumeID: HostPath] = [:],
        in folders: VolumeFolders,
        purpose: Purpose = .transfer,
        excluding excluded: [VolumeID: [String]] = [:],
        _ body: (VolumeCapture) async throws -> Result
    ) async throws -> Result {
        let capture = VolumeCapture(folders: folders, hostPaths: hostPaths)
        try await capture.recordBaseline(of: volumes, for: purpose, excluding: excluded)
        let result: Swift.Result<Result, any Error>
        do { result = .success(try await body(capture)) } catch { result = .failure(error) }
        // The daemon also empties the staging area when it starts.
        try? await VolumeFolders.remove([capture.directory])
        return try result.get()
    }

    private func recordBaseline(
        of volumes: [VolumeID],
        for purpose: Purpose,
        excluding excluded: [VolumeID: [String]]
    ) async throws {
        var wait = Duration.zero
        for volume in volumes + hostPaths.keys {
            let host: HostPath? = hostPaths[volume]
            let walk: VolumeWalk = VolumeWalk(
                of: host.map { .host($0.tree) } ?? .volume(home: folders.home(volume)),
                excluding: excluded[volume] ?? [],
                cancellation: cancellation
            )
            mirrors[volume] = VolumeMirror(of: walk, in: "\(directory)/\(volume)", for: purpose)
            do {
                wait = max(wait, try await withMirror(of: volume) { try $0.recordBaseline(sizeLimit: host?.sizeLimit) })
            } catch is VolumeMirror.TooLarge {
                mirrors[volume] = nil
                oversized.insert(volume)
            }
        }
        // After these two steps, every write gives its file a new change time, even a write through mmap(2).
        try await Task.sleep(for: wait)
        // A transfer flushes in its first pass, which an unchanged volume never reaches.
        guard purpose != .transfer else { return }
        try VolumeFolders.flush(folders.directory)
        for (id, host) in hostPaths where mirrors[id] != nil { try VolumeFolders.flush(host.tree.directory.path) }
    }

    /// Whether the disk can take a copy of every file.
    func hasRoomForAllFiles() -> Bool {
        let size: UInt64 = mirrors.values.reduce(0) { $0 &+ $1.size }
        guard let copier = try? preparedCopier() else { return false }
        return (try? copier.checkRoom(for: copier.hasReflinks ? 0 : Int(clamping: size))) != nil
    }

    /// The volumes in which a change has been found so far.
    package var changedVolumes: [VolumeID] { mirrors.filter(\.value.hasChanged).map(\.key) }

    /// Identifies the state of a volume's files at the baseline; nil if a change has been found since. Two captures by one process
    /// get the same value only if no file has changed between their baselines.
    package func fingerprint(of volume: VolumeID) -> Int? { mirrors[volume]?.fingerprint }

    /// Reads the digest of a volume; nil if the volume has changed since the baseline, or cannot be read.
    func digest(of volume: VolumeID) async throws -> VolumeDigest? {
        try await withMirror(of: volume) { $0.digest() }
    }

    /// Whether any volume has changed since the baseline. If not, the first pass is consistent. Writes nothing.
    package func findChanges() async throws -> Bool {
        for volume in mirrors.keys { try await withMirror(of: volume) { try $0.findChanges() } }
        return !changedVolumes.isEmpty
    }

    /// The large files that the second pass will read in any case, by ``FileList/Entry/pathHash``.
    func busyFiles(of volume: VolumeID) async throws -> Set<Int> {
        try await withMirror(of: volume) { try $0.busyFiles() }
    }

    /// Builds the trees while the writers run, until little is left for ``complete()``.
    ///
    /// - Returns: false if nothing has changed, so that the trees are complete already.
    package func converge() async throws -> Bool {
        var previous: Duration?
        for round in 1...Self.maximumRounds {
            let start = ContinuousClock.now
            try await update(isFrozen: false)
            let time = ContinuousClock.now - start
            if let previous, changedVolumes.isEmpty || round > 2 && time > previous * 0.75 { break }
            previous = time
        }
        return !changedVolumes.isEmpty
    }

    /// Makes the trees exact. Nothing may write to the volumes meanwhile.
    package func complete() async throws { try await update(isFrozen: true) }

    private func preparedCopier() throws -> FileCopier {
        try folders.create(".staging", token)
        let copier = try copier ?? FileCopier(directory: directory, cancellation: cancellation)
        self.copier = copier
        return copier
    }

    private func update(isFrozen: Bool) async throws {
        let copier: FileCopier = try preparedCopier()
        for volume in mirrors.keys {
            try await withMirror(of: volume) { try $0.update(with: copier, isFrozen: isFrozen) }
        }
    }

    /// Runs the second pass of a volume.
    ///
    /// - Throws: if `body` has read a placeholder. The caller must then discard what `body` wrote.
    package func read<Result: Sendable>(
        _ volume: VolumeID,
        _ body: @escaping @Sendable (Tree) async throws -> Result
    ) async throws -> Result {
        // The extra names would make every copy look like a hard link.
        try await VolumeFolders.remove(["\(directory)/\(volume)/inodes"])
        let watcher = CStellar_read_watcher()
        guard watcher >= 0 else {
            throw StellarError(
                .failedPrecondition,
                "capturing \(title(of: volume)) needs fanotify(7): \(Errno(rawValue: -watcher))"
            )
        }
        defer { close(watcher) }
        let tree = try await withMirror(of: volume) {
            Tree(directory: $0.tree, changed: try $0.watchPlaceholders(with: watcher), size: $0.size)
        }
        let result = try await race {
            try await body(tree)
        } against: {
            while true { try await self.checkRoomLater(for: volume) }
        }
        var events = pollfd(fd: watcher, events: Int16(POLLIN), revents: 0)
        guard poll(&events, 1, 0) == 0 else {
            throw StellarError(
                .aborted,
                "a file of \(title(of: volume)) was missed, because it could not be copied or its directory was renamed; try again"
            )
        }
        return result
    }

    /// A reflink takes more and more space as the service overwrites the original.
    private func checkRoomLater(for volume: VolumeID) async throws {
        try await Task.sleep(for: Self.roomCheckInterval)
        do { try copier?.checkRoom() } catch Errno.noSpace { throw noRoom(for: volume) }
    }

    /// Names a volume or a host path in a message.
    package nonisolated func title(of volume: VolumeID) -> String {
        hostPaths[volume].map { "host path \($0.tree.path.withoutRemedies)" } ?? "volume \(volume)"
    }

    private func noRoom(for volume: VolumeID) -> StellarError {
        StellarError(
            .resourceExhausted,
            "\(folders.directory) has no room for a temporary copy of the changing files of \(title(of: volume)). "
                + "Free some disk space. On XFS and btrfs, only the blocks that change need room"
                + VolumeDisk(folders: folders).trashAdvice
        )
    }

    private func withMirror<Result: Sendable>(
        of volume: VolumeID,
        _ body: (VolumeMirror) throws -> Result
    ) async throws -> Result {
        guard let mirror = mirrors[volume] else {
            throw StellarError(.failedPrecondition, "\(title(of: volume)) was not captured")
        }
        do {
            return try await withTaskCancellationHandler {
                try body(mirror)
            } onCancel: { [cancellation] in
                cancellation.set()
            }
        } catch Errno.noSpace {
            throw noRoom(for: volume)
        } catch  where !(error is CancellationError || error is VolumeMirror.TooLarge) {
            throw StellarError(.failedPrecondition, "cannot capture \(title(of: volume)): \(error)")
        }
    }
}

/// Runs an actor on a dispatch queue of its own, where it may block.
private final class QueueExecutor: SerialExecutor {
    private let queue = DispatchQueue(label: "capture")

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        queue.async { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
    }
}
