import FoundationEssentials
import Glibc
import NIOCore
import StellarCore
import StellarHost
import StellarRuntime
import StellarSystem
import SystemPackage

/// The pushed images in this host's containerd.
struct LocalBackupImages: BackupImages {
    var keeper: ImageKeeper
    var dataDirectory: String

    func protecting<Result>(_ images: [ImageReference], _ body: () async throws -> Result) async throws -> Result {
        try await keeper.protecting(images, body)
    }

    func keep(_ image: ImageReference) async throws {
        // The keeper asks only the other nodes.
        guard try await keeper.exchange.runtime.blobs(ofImage: image.description) == nil else { return }
        try await keeper.keep(image)
    }

    func save(_ wanted: [ImageReference], backup: String, in session: BackupSession) async throws -> [SavedImages] {
        try await keeper.protecting(wanted) {
            let runtime = keeper.exchange.runtime
            var parts: [String: [Descriptor]] = [:]
            for image in wanted { parts[image.description] = try await runtime.blobs(ofImage: image.description) }
            guard !parts.isEmpty else { return [] }
            let blobs = Set(parts.values.joined().map { SavedImages.Blob(digest: $0.digest, size: $0.size) })
                .sorted { $0.digest.hexadecimal < $1.digest.hexadecimal }
            let summary = try await session.repository.save(
                file: SavedImages.file,
                tags: [BackupCatalog.tag(of: backup)],
                progress: session.step("Backing up pushed images")
            ) { sink in
                for blob in blobs { try await Self.copy(blob, from: runtime, to: sink) }
            }
            let positions = Dictionary(zip(blobs.map(\.digest), 0...)) { first, _ in first }
            let saved = parts.mapValues {
                SavedImages.Image(mediaType: $0.first?.mediaType ?? "", blobs: $0.compactMap { positions[$0.digest] })
            }
            return [SavedImages(snapshot: summary.snapshot, size: summary.size, blobs: blobs, images: saved)]
        }
    }

    private static func copy(
        _ blob: SavedImages.Blob,
        from runtime: ContainerRuntime,
        to sink: BackupRepository.Sink
    ) async throws {
        var hasher: ContentHasher? = ContentHasher(blob.digest.algorithm)
        try await runtime.readBlob(blob.digest, from: 0) { bytes in
            hasher?.update(bytes)
            try await sink(bytes.withUnsafeBytes { ByteBuffer(bytes: $0) })
        }
        guard hasher.take()?.finish() == blob.digest else {
            throw StellarError(.dataLoss, "blob \(blob.digest) is corrupt; delete its image and push it again")
        }
    }

    func load(_ images: [ImageReference], from saved: SavedImages, in session: BackupSession) async throws {
        guard !images.isEmpty else { return }
        let exchange = keeper.exchange
        let layout = try BlobLayout(saved.blobs, keeping: Set(images.flatMap { saved.blobs(of: $0.description) }))
        try await checkRoomForImages(of: UInt64(layout.keptSize), on: session.context.own)
        let file = try BlobFile(layout, in: dataDirectory)
        let progress = session.step("Restoring pushed images")
        var position: Int64 = 0
        try await session.repository.read(file: SavedImages.file, of: saved.snapshot) { bytes in
            try await file.write(bytes, at: position)
            position += Int64(bytes.readableBytes)
            progress(UInt64(position), saved.size)
        }
        for image in images {
            let blobs = saved.blobs(of: image.description)
            guard let first = blobs.first, let type = saved.images[image.description]?.mediaType else {
                throw BlobLayout.damaged
            }
            session.step("Unpacking image \(image.unpinned)")
            _ = try await exchange.runtime.receive(
                image.unpinned,
                target: Descriptor(mediaType: type, digest: first.digest, size: first.size),
                from: SavedImageSource(file: file, digests: Set(blobs.map(\.digest))),
                // The image's index may list another app's image for this cluster's platform.
                isTrusted: false,
                options: PullOptions(platforms: exchange.platforms)
            )
        }
    }

    /// A blob is stored in a temporary file, in containerd, and again unpacked. The reserve is the same as for a push.
    private func checkRoomForImages(of size: UInt64, on node: String) async throws {
        let data = DiskRoom(at: dataDirectory)
        for case (let disk?, let bytes) in [
            (data, size), (try await keeper.exchange.runtime.imageDisk(), 3 * size),
        ] {
            let needed = bytes + disk.imageReserve
            guard needed > disk.freeBytes else { continue }
            throw StellarError(
                .resourceExhausted,
                "restoring the images needs \(HumanSize.format(needed)), but node \(node) has "
                    + "\(HumanSize.format(disk.freeBytes)) free; free some space and try again"
            )
        }
    }
}

/// Where the blobs that a restore needs are in the file of ``SavedImages``.
struct BlobLayout: Sendable {
    static let damaged = StellarError(
        .dataLoss,
        "the backup's list of images is damaged; choose another backup (see: \(Remedy("backups", "list")))"
    )
    /// Far more than any node's images, and small enough that sums cannot overflow.
    private static let maximumSize: Int64 = 1 << 50

    private(set) var ranges: [ContentDigest: Range<Int64>] = [:]

    init(_ blobs: [SavedImages.Blob], keeping kept: Set<SavedImages.Blob>) throws {
        var start: Int64 = 0
        for blob in blobs {
            guard (0...Self.maximumSize - start).contains(blob.size) else { throw Self.damaged }
            if kept.contains(blob) { ranges[blob.digest] = start..<start + blob.size }
            start += blob.size
        }
    }

    var keptSize: Int64 { ranges.values.reduce(0) { $0 + Int64($1.count) } }
}

/// A sparse copy of the file of ``SavedImages``. It has no name, so a crash leaves nothing behind.
final class BlobFile: Sendable {
    /// Fits in one message to containerd.
    private static let chunkSize: Int64 = 512 << 10

    private let layout: BlobLayout
    private let file: SystemPackage.FileDescriptor

    init(_ layout: BlobLayout, in directory: String) throws {
        let path = "\(directory)/restored-images-\(UInt64.random(in: 0...UInt64.max))"
        self.layout = layout
        file = try .open(
            path,
            .readWrite,
            options: [.create, .exclusiveCreate, .closeOnExec],
            permissions: .ownerReadWrite
        )
        unlink(path)
    }

    deinit { try? file.close() }

    /// Stores a part of the file, unless no needed blob overlaps it.
    func write(_ bytes: ByteBuffer, at position: Int64) async throws {
        let part = position..<position + Int64(bytes.readableBytes)
        guard layout.ranges.values.contains(where: { $0.overlaps(part) }) else { return }
        _ = try await blocking {
            try self.file.writeAll(toAbsoluteOffset: position, bytes.readableBytesView)
        }
    }

    func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        guard let range = layout.ranges[descriptor.digest] else { throw BlobLayout.damaged }
        for start in stride(from: range.lowerBound + offset, to: range.upperBound, by: Int(Self.chunkSize)) {
            idle()
            let chunk = try await blocking {
                var bytes = Data(count: Int(min(Self.chunkSize, range.upperBound - start)))
                let count = try bytes.withUnsafeMutableBytes { try self.file.read(fromAbsoluteOffset: start, into: $0) }
                return bytes.prefix(count)
            }
            try await sink(chunk)
        }
    }
}

/// The blobs that were saved for one image. The file also has those of other apps' images.
struct SavedImageSource: ContentSource {
    let file: BlobFile
    let digests: Set<ContentDigest>

    func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        guard digests.contains(descriptor.digest) else {
            throw StellarError(
                .notFound,
                "the backup has no variant of the image for this platform; push the image again"
            )
        }
        try await file.read(descriptor, from: offset, idle: idle, sink)
    }
}
