import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import StellarTransfer
import SwiftProtobuf

/// Pushes the image of a read-only mount. The image is the same whether all files or only the changes are sent.
struct FolderUpload {
    private struct TooManyChanges: Error {}

    let files: LocalSeed
    let tag: ImageReference
    /// Whether the cluster has an earlier version of the mount.
    let hasBase: Bool
    let progress: @Sendable (_ sent: UInt64, _ total: UInt64) async -> Void

    /// Returns the digest of the image.
    func run(_ api: APIClient) async throws -> String {
        var start: ImagesPushStart = ImagesPushStart()
        start.name = tag.description
        if hasBase, !files.isFile, files.manifest.entries.count <= FolderLayer.maximumMembers {
            do {
                return try await api.images.push { try await sendChanges(start, on: $0) }.image.digest
            } catch is TooManyChanges {
                // A whole image is not much larger, and its upload can resume.
            } catch let error as RPCError where [.failedPrecondition, .invalidArgument].contains(error.code) {
                // The node has no use for the changes. A node of version 0.6 misses the image's digest.
            }
        }
        var whole: ImageUpload = upload(of: try ImageArchive(content: files), reportingFrom: files.manifest.size)
        return try await whole.run(start, api).image.digest
    }

    /// Runs the exchange that `PushStart.folder_changes` describes.
    private func sendChanges(_ start: ImagesPushStart, on call: ImageUpload.Call) async throws -> ImagesPushResult {
        var start: ImagesPushStart = start
        start.folderChanges = true
        // If a send fails, the call has ended, and its responses have the reason.
        try? await call.send(.with { $0.start = start })
        let patch: FolderPatch = FolderPatch(for: files.manifest, over: try await listing(on: call))
        guard patch.contentSize <= files.manifest.size / 2 else { throw TooManyChanges() }

        let file: TemporaryFile = try TemporaryFile()
        try patch.write(to: { try file.append($0) }, copyContent: { try file.append($0, of: files) })
        let bytes: Data = try file.mapped()
        var announced: ImagesFolderPatch = ImagesFolderPatch()
        announced.digest = patch.digest
        announced.size = Int64(bytes.count)
        try? await call.send(.with { $0.folderPatch = announced })
        var patchUpload: ImageUpload = upload(of: ImageArchive(), reportingFrom: 0)
        await patchUpload.send(bytes, for: try await ImageUpload.next(of: call).request, call)

        let layer: ImagesDescriptor = try await ImageUpload.next(of: call).folderLayer
        var imageUpload: ImageUpload = ImageUpload(of: ImageArchive(storedLayer: layer)) { _ in }
        return try await imageUpload.run(start, on: call)
    }

    private func listing(on call: ImageUpload.Call) async throws -> [UInt8] {
        var listing: [UInt8] = []
        while listing.count <= FolderBase.maximumListingSize {
            let part: Data = try await ImageUpload.next(of: call).folderListing
            if part.isEmpty { return listing }
            listing += part
        }
        throw StellarError(.dataLoss, "the node listed too many files for \(tag); try again through another node")
    }

    /// - Parameter minimumSize: Keeps an image's small documents out of the progress.
    private func upload(of image: ImageArchive, reportingFrom minimumSize: UInt64) -> ImageUpload {
        ImageUpload(of: image) { [progress] event in
            if case .uploading(_, let sent, let size) = event, size >= minimumSize { await progress(sent, size) }
        }
    }
}
