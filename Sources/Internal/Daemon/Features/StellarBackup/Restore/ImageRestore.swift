import StellarCore
import StellarHost
import StellarPeers
import StellarRuntime
import StellarState
import StellarStore
import StellarSystem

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
                try await context.images.load(
                    missing.filter { saved.images[$0.description] != nil },
                    from: saved,
                    in: self
                )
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
}
