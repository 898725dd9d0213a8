package import FoundationEssentials
package import Logging
import NIOCore
package import StellarAgent
package import StellarCore
package import StellarPlanning
package import StellarRuntime
package import StellarState
import StellarSystem

/// The volumes on this host's disk. This type checks no roles.
package struct HostVolumes: VolumeBackend {
    package let folders: VolumeFolders
    private let freezer: ContainerFreezer
    private let containers: any VolumeContainers
    private let receivers: any VolumeReceivers
    private let uploader: VolumeUploader
    private let sizeCache = SizeCache(clock: .system) { try await VolumeFolders.size(ofDirectory: $0) }
    private let logger: Logger
    /// Serializes the calls to ``VolumeDisk``.
    private let lock = AsyncLock()

    package init(
        directory: String,
        containers: any VolumeContainers,
        freezer: ContainerFreezer,
        receivers: any VolumeReceivers,
        logger: Logger
    ) {
        folders = VolumeFolders(directory: directory)
        uploader = VolumeUploader(folders: folders)
        self.containers = containers
        self.freezer = freezer
        self.receivers = receivers
        self.logger = logger
    }

    /// Starts to clean up after the previous daemon. Call this before anything is staged.
    package func recover() async {
        do {
            try freezer.recover()
            removeInBackground(try await onDisk { try $0.abandonStaging(token: nil) })
        } catch {
            warn(error)
        }
    }

    private func onDisk<Result: Sendable>(
        _ body: @escaping @Sendable (VolumeDisk) throws -> Result
    ) async throws -> Result {
        try await lock.withLock {
            try await blocking(evenIfCancelled: true) { [folders] in try body(VolumeDisk(folders: folders)) }
        }
    }

    private func removeInBackground(_ paths: [String]) {
        guard !paths.isEmpty else { return }
        Task {
            do { try await VolumeFolders.remove(paths) } catch { warn(error) }
        }
    }

    private func warn(_ error: any Error) {
        logger.warning(
            "cannot clean up the volumes directory",
            metadata: ["reason": "\(StellarError(of: error).message)"]
        )
    }

    // MARK: VolumeBackend

    package func diskID() async throws -> String { try await onDisk { try $0.diskID() } }
    package func volumes(of app: String?) async throws -> [VolumeStatus] {
        try await onDisk { try $0.volumes(of: app) }
    }
    package func hasEverHad(_ id: String) async throws -> Bool { try await onDisk { $0.hasEverHad(id) } }
    package func write(_ status: VolumeStatus) async throws { try await onDisk { try $0.write(status) } }
    package func trashed() async throws -> [TrashedVolume] { try await onDisk { try $0.trashed() } }
    package func isLowOnSpace() async -> Bool { (try? await onDisk { $0.isLowOnSpace() }) ?? false }

    package func withRoom(
        for bytes: UInt64,
        of volume: VolumeID,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws {
        try await folders.withRoom(for: bytes, describedAs: "volume \(volume)", body)
    }

    package func install(_ source: VolumeSource, as status: VolumeStatus, displaced: DisplacedData) async throws {
        if status.role == .primary {
            // Only a new container fills a blank volume, and checks that its subpath is not a link.
            for container in try await mounting([status.volume]) where !container.hasProcess {
                try await containers.delete(container.id)
            }
        }
        if case .staged = source {
            try await blocking(evenIfCancelled: true) { try VolumeFolders.flush(folders.directory) }
        }
        removeInBackground(try await onDisk { try $0.install(source, as: status, displaced: displaced) })
        uploader.forget(status.volume)
        if case .volume(let old) = source { uploader.forget(old) }
    }

    package func discardStaging(token: String) async {
        do {
            try await VolumeFolders.remove(try await onDisk { try $0.abandonStaging(token: token) })
        } catch {
            warn(error)
        }
    }

    package func apply(seed: String, to volume: VolumeID, _ policy: SeedMergePolicy) async throws -> [String] {
        let seeds = SeedStore(of: volume, in: folders)
        let (applied, expired) = try await blocking(evenIfCancelled: true) {
            (seeds.applied, try? seeds.expiredReplacements())
        }
        // The node calls this periodically for each seeded volume.
        removeInBackground(expired ?? [])
        guard applied != seed else { return [] }
        let users = try await mounting([volume])
        return try await blocking(evenIfCancelled: true) { try seeds.apply(seed, policy, containers: users) }
    }

    package func has(seed: String, in volume: VolumeID) async throws -> Bool {
        try await blocking(evenIfCancelled: true) { SeedStore(of: volume, in: folders).has(seed) }
    }

    package func add(_ seed: StoredSeed) async throws {
        try await StoredSeedReader(seed: seed, folders: folders, images: containers).run()
    }

    package func untrackedFiles(in volume: VolumeID) async throws -> UntrackedFiles? {
        try await blocking(evenIfCancelled: true) { SeedStore(of: volume, in: folders).untrackedFiles }
    }

    package func isUnchanged(_ volume: VolumeID) async throws -> Bool {
        try await blocking(evenIfCancelled: true) { try SeedStore(of: volume, in: folders).isUnchanged() }
    }

    package func isModified(_ volume: VolumeID, since time: Int64) async throws -> Bool {
        try await folders.isModified(volume, since: time)
    }

    package func trash(_ item: TrashedVolume) async throws {
        removeInBackground(try await onDisk { try $0.moveToTrash(item) })
        uploader.forget(item.status.volume)
    }

    package func purge(_ item: String) async throws {
        try await VolumeFolders.remove(try await onDisk { try $0.purge(item) })
    }

    package func users(of volumes: [VolumeID]) async throws -> [ContainerID] {
        try await mounting(volumes).filter(\.hasProcess).compactMap { ContainerID($0.id) }.sorted()
    }

    /// The containers that have a process, and can write to one of these host paths or to a part of one.
    package func writers(of paths: [String]) async throws -> [ContainerID] {
        let writing: [ContainerInfo] = try await containers.containers(filters: []).filter { container in
            container.hasProcess
                && folders.writableSources(of: container).contains { source in
                    !source.isSystemPath && paths.contains { $0.isPath(atOrBelow: source) || source.isPath(below: $0) }
                }
        }
        return writing.compactMap { ContainerID($0.id) }.sorted()
    }

    private func mounting(_ volumes: [VolumeID]) async throws -> [ContainerInfo] {
        try await containers.containers(filters: []).filter { container in
            guard let app = ContainerID(container.id)?.app, volumes.contains(where: { $0.app == app }) else {
                return false
            }
            return folders.isAnyMounted(of: volumes, in: container)
        }
    }

    package func whileFrozen(
        _ containers: [ContainerID],
        atMost limit: Duration,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws -> Duration? {
        try await freezer.whileFrozen(containers, in: self.containers, atMost: limit, body)
    }

    package func withCapture<Result>(
        of volumes: [VolumeID],
        token: String,
        _ body: (any CaptureBackend) async throws -> Result
    ) async throws -> Result {
        try await uploader.withCapture(of: volumes, token: token) { try await body($0) }
    }

    package func findEqualData(of volume: VolumeID, on node: NodeView, token: String) async throws -> EqualData? {
        let receiver: any TransferReceiver = receivers.receiver(of: volume, on: node, token: token)
        return try await uploader.findEqualData(of: volume, on: node.id, receiver: receiver, token: token)
    }

    package func send(
        _ volume: VolumeID,
        to node: NodeView,
        token: String,
        isFinal: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws -> UInt64 {
        let receiver = receivers.receiver(of: volume, on: node, token: token)
        return try await uploader.send(
            volume,
            to: node.id,
            receiver: receiver,
            token: token,
            isFinal: isFinal,
            progress: progress
        )
    }

    // MARK: For the API

    /// See `TransferReceiver.snapshot()`.
    package func snapshot(of id: VolumeID) async throws -> String? {
        try await onDisk { $0.status(in: $0.folders.home(id)) }.map { $0.snapshot ?? "" }
    }

    /// The digest of the names and attributes in the data that the transfer `snapshot` wrote; nil if that data is not here.
    ///
    /// - Parameter token: the current transfer, whose data is still in the staging area.
    package func digest(of id: VolumeID, snapshot: String, token: String) async throws -> [UInt8]? {
        if snapshot == token { return try await VolumeDigest.of(folders.staged(id, token: token))?.bytes }
        guard try await self.snapshot(of: id) == snapshot else { return nil }
        return try await VolumeDigest.of(folders.home(id))?.bytes
    }

    /// The disk space that volumes and trash items use, in bytes.
    ///
    /// - Parameter isEstimate: Returns after about a second, and leaves out the sizes that are not known by then.
    package func sizes(of ids: Set<String>, isEstimate: Bool) async throws -> [String: UInt64] {
        var trees: [String: SizeCache.Tree] = [:]
        for status in try await volumes(of: nil) where ids.contains("\(status.volume)") {
            // The status of a copy has its size.
            if isEstimate, status.size != nil { continue }
            trees["\(status.volume)"] = SizeCache.Tree(path: folders.data(status.volume), claim: status.claim)
        }
        for item in try await trashed() where ids.contains(item.id) {
            trees[item.id] = SizeCache.Tree(path: "\(folders.trash)/\(item.id)/data")
        }
        if isEstimate { return await sizeCache.estimates(of: trees) }
        return try await sizeCache.measure(trees) { [folders] in
            try await VolumeFolders.sizes(of: $0, in: folders.directory)
        }
    }

    /// Unpacks a tar archive, which may be compressed with gzip or zstd, into a volume's staging directory.
    ///
    /// - Parameter next: returns the next bytes of the archive, and finally its end.
    /// - Throws: `StellarError`, whose message tells the user that the volume is unchanged.
    package func unpack(_ id: VolumeID, token: String, _ next: () async throws -> ArchivePart?) async throws {
        do {
            try await stageArchive(of: id, token: token, next)
            try await blocking(evenIfCancelled: true) { try SeedStore(of: id, in: folders).link(toStaging: token) }
        } catch {
            let cause = StellarError(of: error)
            throw StellarError(cause.code, "cannot restore volume \(id), so nothing was changed: \(cause.message)")
        }
    }

    private func stageArchive(of id: VolumeID, token: String, _ next: () async throws -> ArchivePart?) async throws {
        let target = try await blocking(evenIfCancelled: true) { try folders.stage(id, token: token) }
        var hasher = ContentHasher(.sha256)
        var hasEnded = false
        var expected: ContentDigest?
        let hasEndMarker = try await VolumeArchive.unpack(into: target) {
            switch try await next() {
            case .data(let bytes):
                bytes.withUnsafeReadableBytes { hasher.update($0) }
                return bytes
            case .end(let digest):
                hasEnded = true
                expected = digest
                return nil
            case nil: return nil
            }
        }
        let digest = hasher.finish()
        guard hasEndMarker, hasEnded, expected ?? digest == digest else {
            throw StellarError(.dataLoss, "the archive is incomplete")
        }
    }
}

/// The calls to containerd that ``HostVolumes`` needs.
package protocol VolumeContainers: Sendable {
    func containers(filters: [String]) async throws -> [ContainerInfo]
    func delete(_ id: String) async throws
    func freezeWatchdog(for id: String) async throws -> FreezeWatchdog?
    func holdingCommands<Result>(in id: String, _ body: () async throws -> Result) async throws -> Result
    func blobs(ofImage name: String) async throws -> [Descriptor]?
    func readBlob(_ digest: ContentDigest, from offset: Int64, _ sink: (Data) async throws -> Void) async throws
}

extension ContainerRuntime: VolumeContainers {}
extension VolumeCapture: CaptureBackend {}

/// Connects to the nodes that receive volumes.
package protocol VolumeReceivers: Sendable {
    func receiver(of volume: VolumeID, on node: NodeView, token: String) -> any TransferReceiver
}

extension ContainerInfo {
    /// Whether the container has a process, or is about to start one.
    package var hasProcess: Bool { task.map { $0.status != .stopped } ?? false }
}
