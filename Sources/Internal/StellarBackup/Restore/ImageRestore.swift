import FoundationEssentials
import Glibc
import NIOCore
import StellarCore
import StellarHost
import StellarPeers
import StellarRuntime
import StellarState
import StellarStore
import StellarSystem
import SystemPackage

extension BackupSession {
    /// Makes the pushed images that an app needs (nil: all images) available to the cluster again. Never moves an existing tag.
    func restoreImages(of app: String?, from manifest: BackupManifest) async throws {
        let needed = manifest.state.neededImages
        let tags = manifest.state.rows(in: Tables.pushedImages)
        var wanted = manifest.images.flatMap(\.images.keys).sorted().compactMap { ImageReference($0) }
        if let app {
            // A deploy looks up the tag, which may have moved on to another image.
            wanted = wanted.filter { image in
                let isTagged = tags.contains { $0.key == image.unpinned.description && $0.value.digest == image.digest }
                return needed.users(of: isTagged ? image.unpinned : image).contains(app)
            }
        }
        try await context.images.protecting(wanted) {
            var missing: [ImageReference] = []
            for image in wanted {
                do { try await context.images.keep(image) } catch { missing.append(image) }
            }
            for saved in manifest.images {
                try await load(missing.filter { saved.images[$0.description] != nil }, from: saved)
            }
            let store = context.cluster.store
            let changes = tags.compactMap { tag -> StoreChange? in
                guard let image = ImageReference(tag.key)?.pinned(to: tag.value.digest), wanted.contains(image),
                    !store.contains(tag.key, in: Tables.pushedImages)
                else { return nil }
                var pushed = tag.value
                // An old tag would expire before the app uses it.
                if app != nil { pushed.time = context.cluster.clock.unixSeconds }
                return Tables.pushedImages.put(pushed, at: tag.key)
            }
            try await store.writeAndReplicate(changes)
        }
    }

    private func load(_ images: [ImageReference], from saved: SavedImages) async throws {
        guard !images.isEmpty else { return }
        let exchange = context.images.exchange
        let layout = try BlobLayout(saved.blobs, keeping: Set(images.flatMap { saved.blobs(of: $0.description) }))
        try await checkRoomForImages(of: UInt64(layout.keptSize))
        let file = try BlobFile(layout, in: context.dataDirectory)
        let progress = step("Restoring pushed images")
        var position: Int64 = 0
        try await repository.read(file: SavedImages.file, of: saved.snapshot) { bytes in
            try await file.write(bytes, at: position)
            position += Int64(bytes.readableBytes)
            progress(UInt64(position), saved.size)
        }
        for image in images {
            guard let first = saved.blobs(of: image.description).first,
                let type = saved.images[image.description]?.mediaType
            else { throw BlobLayout.damaged }
            step("Unpacking image \(image.unpinned)")
            _ = try await exchange.runtime.receive(
                image.unpinned,
                target: Descriptor(mediaType: type, digest: first.digest, size: first.size),
                from: file,
                isTrusted: true,
                options: PullOptions(platforms: exchange.platforms)
            )
        }
    }

    /// A blob is stored in a temporary file, in containerd, and again unpacked. The reserve is the same as for a push.
    private func checkRoomForImages(of size: UInt64) async throws {
        let data = DiskRoom(at: context.dataDirectory)
        for case (let disk?, let bytes) in [
            (data, size), (try await context.images.exchange.runtime.imageDisk(), 3 * size),
        ] {
            let needed = bytes + disk.imageReserve
            guard needed > disk.freeBytes else { continue }
            throw StellarError(
                .resourceExhausted,
                "restoring the images needs \(HumanSize.format(needed)), but node \(context.own) has "
                    + "\(HumanSize.format(disk.freeBytes)) free; free some space and try again"
            )
        }
    }
}

/// Where the blobs that a restore needs are in the file of ``SavedImages``.
struct BlobLayout: Sendable {
    static let damaged = StellarError(
        .dataLoss,
        "the backup's list of images is damaged; choose another backup with --at"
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
final class BlobFile: ContentSource {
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
        guard let range = layout.ranges[descriptor.digest] else {
            throw StellarError(
                .notFound,
                "the backup has no variant of the image for this platform; push the image again"
            )
        }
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
