import FoundationEssentials
import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarSystem
import StellarTransfer
import SwiftProtobuf
import Synchronization

/// Counts as one of the few patches that a node receives at a time, for as long as it exists.
final class FolderPatchPermit: Sendable {
    /// Each holds up to about 10 MB while it waits for its client. Further directories are pushed whole.
    static let maximumCount: Int = 4
    private static let count: Atomic<Int> = Atomic(0)

    private let number: Int

    private init() { number = Self.count.add(1, ordering: .relaxed).newValue }

    /// Returns nil if all permits are taken.
    static func take() -> FolderPatchPermit? {
        let permit: FolderPatchPermit = FolderPatchPermit()
        return permit.number <= maximumCount ? permit : nil
    }

    deinit { Self.count.subtract(1, ordering: .relaxed) }
}

/// Builds the layer of a mounted directory from its previous version and a client's `FolderPatch`.
struct FolderReceiver {
    /// The client copies the changed files before it announces its patch.
    private static let preparationLimit: Duration = .seconds(900)

    let keeper: ImageKeeper
    let requests: RPCRequests<ImagesPushRequest>
    let responses: RPCResponseWriter<ImagesPushResponse>
    let client: any ContentSource

    private var runtime: ContainerRuntime { keeper.exchange.runtime }

    /// Runs the exchange that `PushStart.folder_changes` describes, and describes the image's manifest in the request.
    ///
    /// - Throws: `failedPrecondition` if the client should push the whole image instead.
    func receive(over previous: ImageReference?, for start: inout ImagesPushStart) async throws -> PatchedFolder {
        do {
            let folder: PatchedFolder = try await layer(over: previous)
            try await responses.send(.with { $0.folderLayer = ImagesDescriptor(folder.layer) })
            let image: ImagesPushStart = try await nextMessage().start
            start.mediaType = image.mediaType
            start.digest = image.digest
            start.size = image.size
            return folder
        } catch {
            let reason: String = StellarError(of: error).message
            throw StellarError(.failedPrecondition, "cannot receive only the directory's changes: \(reason)")
        }
    }

    private func layer(over previous: ImageReference?) async throws -> PatchedFolder {
        guard let permit = FolderPatchPermit.take() else {
            throw StellarError(.resourceExhausted, "too many directories are being received")
        }
        guard let previous, let blobs = try await runtime.blobs(ofImage: previous.description),
            let old = blobs.first(where: { $0.kind == .layer(.none) }),
            let archive = try await runtime.mappedBlob(old.digest),
            let base = try await runtime.withFolderLayers({ FolderBase(archive: archive) })
        else { throw StellarError(.notFound, "this node has no earlier version to start from") }
        for offset in stride(from: 0, to: base.listing.count, by: ImagesPushRequest.maximumChunk) {
            let part: Data = Data(base.listing[offset...].prefix(ImagesPushRequest.maximumChunk))
            try await responses.send(.with { $0.folderListing = part })
        }
        try await responses.send(.with { $0.folderListing = Data() })

        let announced: ImagesFolderPatch = try await nextMessage().folderPatch
        guard let digest = ContentDigest(announced.digest), announced.size > 0 else {
            throw StellarError(.invalidArgument, "the patch has an invalid digest or size")
        }
        let descriptor: Descriptor = Descriptor(mediaType: "", digest: digest, size: announced.size)
        let patch: Data = try await keeper.exchange.deltas.download(descriptor, from: client)
        let expected: String = announced.digest
        guard let pieces = try await runtime.withFolderLayers({ base.applying(patch, expecting: expected) }) else {
            throw StellarError(.invalidArgument, "the patch does not give the expected files")
        }
        // A small patch can repeat a large file, so check the size before reading it all.
        let size: Int64 = pieces.reduce(0) { $0 + Int64($1.count) }
        try await keeper.makeRoom(forLayers: UInt64(size))
        let layer: ContentDigest = try await runtime.withFolderLayers { Self.digest(of: pieces) }
        return PatchedFolder(
            layer: Descriptor(mediaType: MediaType.ociLayer, digest: layer, size: size),
            pieces: pieces,
            client: client,
            permit: permit
        )
    }

    private static func digest(of pieces: [Data]) -> ContentDigest {
        var hasher: ContentHasher = ContentHasher(.sha256)
        for piece in pieces { hasher.update(piece) }
        return hasher.finish()
    }

    private func nextMessage() async throws -> ImagesPushRequest {
        let clock: HostClock = keeper.exchange.cluster.clock
        guard let message = try await requests.next(before: clock.now + Self.preparationLimit, on: clock) else {
            throw StellarError(.unavailable, "the upload was interrupted")
        }
        return message
    }
}

/// The source of an image whose layer this node has built. The other blobs come from the client.
struct PatchedFolder: ContentSource {
    /// The bytes in each write to containerd.
    private static let chunkSize: Int = 1 << 20

    let layer: Descriptor
    let pieces: [Data]
    let client: any ContentSource
    let permit: FolderPatchPermit

    var isSequential: Bool { true }

    func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        guard descriptor.digest == layer.digest else {
            return try await client.read(descriptor, from: offset, idle: idle, sink)
        }
        var skipped: Int = Int(offset)
        var chunk: Data = Data(capacity: Self.chunkSize)
        for piece in pieces {
            var rest: Data = piece.dropFirst(skipped)
            skipped -= piece.count - rest.count
            while !rest.isEmpty {
                let part: Data = rest.prefix(Self.chunkSize - chunk.count)
                chunk.append(part)
                rest = rest.dropFirst(part.count)
                guard chunk.count == Self.chunkSize else { continue }
                try await sink(chunk)
                chunk = Data(capacity: Self.chunkSize)
            }
        }
        if !chunk.isEmpty { try await sink(chunk) }
    }
}
