import NIOCore
import StellarCore
import StellarPlanning
import StellarSystem
import StellarVolumes
import SystemPackage

/// The volumes directory of this host.
struct LocalBackupDisk: BackupDisk {
    private static let chunkSize = 256 << 10

    var host: HostVolumes

    private var folders: VolumeFolders { host.folders }

    func save(
        _ statuses: [VolumeStatus],
        for task: SaveVolumes,
        after gate: CaptureGate?,
        in session: BackupSession
    ) async throws -> [SavedVolume] {
        try await VolumeCapture.with(task.volumes, in: folders, purpose: .backup, excluding: task.excluded) {
            let saver: VolumeSaver = VolumeSaver(task: task, folders: folders, session: session, gate: gate)
            return task.saved(statuses, as: try await saver.save(statuses, with: $0))
        }
    }

    func shortage(for bytes: UInt64, without volumes: [VolumeID], staged tokens: [String]) async throws -> String? {
        let trash = try await host.trashed().filter { volumes.contains($0.status.volume) }
        let sizes = try await host.sizes(of: Set(volumes.map(\.description) + trash.map(\.id)), isEstimate: false)
        var room = try await blocking { folders.room }
        room?.freeBytes += sizes.values.reduce(0, +)
        for token in tokens {
            let size = try? await folders.stagedSize(token: token)
            room?.freeBytes += size ?? 0
        }
        return room?.shortage(for: bytes)
    }

    func withRoom(
        for bytes: UInt64,
        describedAs name: String,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws {
        try await folders.withRoom(for: bytes, describedAs: name, body)
    }

    func stagingTokens() async throws -> [String] {
        try await blocking(evenIfCancelled: true) { try folders.stagingTokens() }
    }

    func stage(
        _ volumes: [VolumeID: SavedVolume],
        dumps: [SavedDump],
        token: String,
        in session: BackupSession
    ) async throws {
        let directory = try await scratch("dumps", token: token)
        // Otherwise the data would be written to disk while the app is stopped.
        try await folders.flushing {
            for snapshot in Set(volumes.values.map(\.snapshot)).sorted() {
                try await download(
                    volumes.filter { $0.value.snapshot == snapshot },
                    from: snapshot,
                    token: token,
                    in: session
                )
            }
            for dump in dumps { try await download(dump, into: directory, in: session) }
        }
    }

    func load(
        _ dump: SavedDump,
        token: String,
        into container: any DumpTarget,
        progress: @escaping BackupRepository.Progress
    ) async throws {
        let directory = try await scratch("dumps", token: token)
        let file = try FileDescriptor.open(FilePath("\(directory)/\(dump.file)"), .readOnly, options: .closeOnExec)
        defer { try? file.close() }
        try await container.load(dump.commands.restore) {
            try await blocking(evenIfCancelled: true) {
                var buffer = ByteBuffer()
                let count = try buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.chunkSize) {
                    try file.read(into: $0)
                }
                let offset = UInt64(try file.seek(offset: 0, from: .current))
                if Self.isWorthReporting(offset, after: count) { progress(offset, dump.size) }
                return count == 0 ? nil : buffer
            }
        }
    }

    private func scratch(_ name: String, token: String) async throws -> String {
        try await blocking(evenIfCancelled: true) { try folders.stageScratch(name, token: token) }
    }

    private func download(
        _ volumes: [VolumeID: SavedVolume],
        from snapshot: String,
        token: String,
        in session: BackupSession
    ) async throws {
        let directory = try await scratch("files", token: token)
        try await session.repository.restore(
            snapshot,
            into: directory,
            size: RestoreData.sum(volumes.values.map(\.size)),
            progress: session.step("Downloading volume \(volumes.keys.sorted().names)")
        )
        try await blocking(evenIfCancelled: true) {
            for (id, saved) in volumes {
                let source = "\(directory)/\(saved.status.volume)"
                guard VolumeFolders.isDirectory(source), VolumeFolders.isDirectory("\(source)/data") else {
                    throw StellarError(
                        .dataLoss,
                        "the backup lacks the data of volume \(saved.status.volume); choose another (see: \(Remedy("backups", "list")))"
                    )
                }
                try folders.stage(id, token: token, movingFrom: source)
            }
        }
        try await VolumeFolders.remove([directory])
    }

    private func download(_ dump: SavedDump, into directory: String, in session: BackupSession) async throws {
        let progress = session.step("Downloading the dump of \(dump.replica)")
        let file = try FileDescriptor.open(
            FilePath("\(directory)/\(dump.file)"),
            .writeOnly,
            options: [.create, .exclusiveCreate, .closeOnExec],
            permissions: .ownerReadWrite
        )
        defer { try? file.close() }
        var size: UInt64 = 0
        try await session.repository.read(file: dump.file, of: dump.snapshot) { buffer in
            let count = try await blocking(evenIfCancelled: true) { try file.writeAll(buffer.readableBytesView) }
            size += UInt64(count)
            if Self.isWorthReporting(size, after: count) { progress(size, dump.size) }
        }
    }

    /// Limits progress reports to one in 16 MiB.
    private static func isWorthReporting(_ total: UInt64, after count: Int) -> Bool { total % (16 << 20) < count }
}
