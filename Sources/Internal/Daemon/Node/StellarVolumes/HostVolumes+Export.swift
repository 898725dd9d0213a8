package import NIOCore
package import StellarAgent
package import StellarCore
package import StellarPlanning
package import StellarRuntime
import StellarSystem

extension HostVolumes {
    package typealias ArchiveSink = @Sendable (ByteBuffer) async throws -> Void

    /// Reads a volume as a tar archive, as it was at one instant, and returns the archive's checksum.
    ///
    /// A volume that is in use is captured first, so `body` never runs while a container is frozen.
    package func export(
        _ status: VolumeStatus,
        keeper: VolumeKeeper,
        _ body: @escaping ArchiveSink
    ) async throws -> ContentDigest {
        let id: VolumeID = status.volume
        guard status.role == .primary else { return try await Self.pack(folders.data(id), body) }
        let start: Int64 = HostClock.system.unixMilliseconds
        guard try await !users(of: [id]).isEmpty else {
            let digest: ContentDigest = try await Self.pack(folders.data(id), body)
            // A job may have run meanwhile. Times in the future only show that the clock was set back.
            if try await isModified(id, since: start),
                try await !isModified(id, since: HostClock.system.unixMilliseconds + 60_000)
            {
                throw Self.changed(id, advice: "Try again")
            }
            return digest
        }
        return try await VolumeCapture.with([id], in: folders, purpose: .archive) { capture in
            guard await capture.hasRoomForAllFiles() else {
                let digest: ContentDigest = try await Self.pack(folders.data(id), body)
                guard try await capture.findChanges() else { return digest }
                throw Self.changed(
                    id,
                    advice: "Its node has no room for a temporary copy, so free some space, or stop the app first: "
                        + "\(Remedy("stop", id.app))"
                )
            }
            try await keeper.complete(capture, of: [status])
            return try await capture.read(id) { try await Self.pack("\($0.directory)/data", body) }
        }
    }

    /// Reads the files that deploys have replaced in a volume as a tar archive, and returns its checksum.
    package func exportReplacedFiles(of id: VolumeID, _ body: ArchiveSink) async throws -> ContentDigest {
        guard VolumeFolders.isDirectory(folders.replaced(id)) else {
            throw StellarError(.notFound, "no deploy has overwritten a file of volume \(id) on this node")
        }
        return try await Self.pack(folders.replaced(id), body)
    }

    private static func pack(_ directory: String, _ body: ArchiveSink) async throws -> ContentDigest {
        var hasher: ContentHasher = ContentHasher(.sha256)
        try await VolumeArchive.pack(directory) { bytes in
            bytes.withUnsafeReadableBytes { hasher.update($0) }
            try await body(bytes)
        }
        return hasher.finish()
    }

    private static func changed(_ id: VolumeID, advice: String) -> StellarError {
        StellarError(.aborted, "volume \(id) changed while it was read, so the archive is not usable. \(advice)")
    }
}
