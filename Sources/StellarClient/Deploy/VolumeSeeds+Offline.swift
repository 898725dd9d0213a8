import StellarAPI
import StellarCore
import StellarTransfer
import SwiftProtobuf

extension VolumeSeeds.Seed {
    /// Pushes the seed as an image, which the volume's node fetches when it is back.
    func store(
        onConflict: ConflictResolution?,
        _ api: APIClient,
        progress: @escaping VolumeSeeds.Progress
    ) async throws -> ApplicationStoredSeed {
        // One tag is enough, because the rollout names the digest.
        guard let tag = ImageReference(Name.suggestion(for: "seed-\(id.name)"))?.pushed(for: id.app) else {
            throw StellarError(.invalidArgument, "cannot name an image after volume \(id); rename the volume")
        }
        let image: ImageArchive = try ImageArchive(seed: manifest, from: local)
        var upload: ImageUpload = ImageUpload(of: image) { [source, total = manifest.size] event in
            if case .uploading(_, let sent, let size) = event, size >= total { await progress(source, sent, size) }
        }
        _ = try await upload.run(.with { $0.name = tag.description }, api)
        var stored: ApplicationStoredSeed = ApplicationStoredSeed()
        stored.volume = id.name
        stored.image = tag.pinned(to: image.target.digest).description
        stored.manifestSize = UInt64(manifest.encoded.count)
        stored.untracked = untracked?.rawValue ?? ""
        // The spec already names the seed when a conflict is found, so the volume cannot be skipped.
        stored.onConflict = onConflict == .skip ? "" : onConflict?.rawValue ?? ""
        return stored
    }
}
