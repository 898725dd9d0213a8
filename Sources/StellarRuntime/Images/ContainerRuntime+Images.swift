import FoundationEssentials
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

extension ContainerRuntime {
    /// Returns the namespace's images, sorted by name.
    ///
    /// - Parameter withSizes: Pass false to skip reading the manifests and report sizes of 0.
    public func images(withSizes: Bool = true) async throws -> [ImageInfo] {
        try await imageErrors {
            var images: [ImageInfo] = []
            for image in try await imageRecords() {
                images.append(withSizes ? try await info(image, platform: .current) : ImageInfo(image, size: 0))
            }
            return images.sorted { $0.name < $1.name }
        }
    }

    /// Deletes an image. Its content and snapshots are removed before this returns, unless another image or container
    /// uses them.
    ///
    /// - Parameter reference: The image's name. Without a digest, it matches all images of that name.
    /// - Throws: `StellarError` (notFound) if the image does not exist.
    public func deleteImage(_ reference: String) async throws {
        try await imageErrors {
            let name = try ImageReference.parsing(reference).description
            var named = try await imageRecords().filter { $0.isNamed(name) }.map(\.name)
            if named.isEmpty {
                guard try await imageRecord(reference) != nil else { throw missing(reference) }
                named = [reference]
            }
            try await deleteImages(named: named)
        }
    }

    /// Removes the images with exactly these names. Their content is gone when this returns, unless something else uses it.
    package func deleteImages(named names: [String]) async throws {
        for name in names {
            var request = ContainerdImagesDeleteImageRequest()
            request.name = name
            request.sync = name == names.last
            _ = try await ifPresent {
                try await call(ImagesMethod.delete, request, timeout: Self.slowTimeout, naming: "image \(name)")
            }
        }
    }

    /// Returns the image if all its content is on this node, unpacking it for `snapshotter` if necessary.
    ///
    /// - Returns: The image, or nil if it must be pulled.
    public func image(_ reference: String, snapshotter: String = defaultSnapshotter) async throws -> ImageInfo? {
        try await imageErrors {
            guard let record = try await find(reference), let target = Descriptor(record.target) else { return nil }
            let store = ContentStore(runtime: self, lease: nil)
            // No image for this platform, or undecodable content: a pull reports the reason.
            guard let image = try? await store.image(target, platform: .current, name: record.name) else {
                try Task.checkCancellation()
                return nil
            }
            var isVerified = true
            // A push verifies one platform of an index, so the others could name another app's blobs or snapshots.
            // The target's media type comes from the client, and does not show whether it is an index.
            if image.manifestDescriptor.digest != target.digest, let name = ImageReference(record.name), name.isPushed {
                guard try await hasBlob(image.manifest.configuration.digest, for: name.domain) else { return nil }
                var diffIDs: [ContentDigest?] = []
                for layer in image.manifest.layers {
                    guard let blob = try await store.info(layer.digest), blob.isAvailable(to: name.domain) else {
                        return nil
                    }
                    diffIDs.append(blob.verifiedDiffID)
                }
                isVerified = diffIDs == image.configuration.diffIDs.map(Optional.some)
            }
            if let top = image.configuration.chainID {
                let unpacker = Unpacker(store: store, snapshotter: snapshotter, name: record.name)
                if try await !unpacker.has(top) || !isVerified {
                    guard try await unpack(image, name: record.name, snapshotter: snapshotter) else { return nil }
                }
            }
            return ImageInfo(record, size: image.size)
        }
    }

    /// The configuration of an image on this node.
    ///
    /// - Parameters:
    ///   - reference: The image's name, such as `alpine` or ``ImageInfo/name``.
    ///   - platform: The variant of a multi-platform image.
    /// - Throws: `StellarError` `notFound` if the image is missing or incomplete, or `dataLoss` if it is corrupt.
    public func imageConfiguration(
        _ reference: String,
        platform: Platform = .current
    ) async throws -> ImageConfiguration {
        try await imageErrors {
            let target = try await target(of: reference)
            let store = ContentStore(runtime: self, lease: nil)
            guard let image = try await store.image(target, platform: platform, name: reference) else {
                throw StellarError(
                    .notFound,
                    "image \"\(reference)\" is incomplete on this node: pull the image again"
                )
            }
            return image.configuration
        }
    }

    /// Returns those of `candidates` for which a local image has a variant, whether or not that variant was pulled.
    package func platforms(among candidates: [Platform], thatRun reference: String) async throws -> [Platform] {
        let (target, store) = (try await target(of: reference), ContentStore(runtime: self, lease: nil))
        var found: [Platform] = []
        for platform in candidates {
            do {
                _ = try await store.image(target, platform: platform, name: reference)
                found.append(platform)
            } catch let error as ImageError where error.kind == .notFound {}
        }
        return found
    }

    // MARK: Internal

    private func target(of reference: String) async throws -> Descriptor {
        var found = try await imageRecord(reference)
        if found == nil, let full = ImageReference(reference)?.description { found = try await imageRecord(full) }
        guard let record = found, let target = Descriptor(record.target) else {
            throw StellarError(.notFound, "image \"\(reference)\" is not on this node: pull it first")
        }
        return target
    }

    /// The record of an image's name; nil if it does not exist.
    func imageRecord(_ name: String) async throws -> ContainerdImagesImage? {
        var request = ContainerdImagesGetImageRequest()
        request.name = name
        return try await ifPresent { try await call(ImagesMethod.get, request, naming: "image \(name)").image }
    }

    /// Finds an image record by its normalized name or by the name exactly as given.
    private func find(_ reference: String) async throws -> ContainerdImagesImage? {
        let parsed = ImageReference(reference)
        let name = parsed?.description
        if let name, let image = try await imageRecord(name) { return image }
        if let parsed, let image = try await adoptImage(parsed) { return image }
        if name != reference, let image = try await imageRecord(reference) { return image }
        if name == nil { _ = try ImageReference.parsing(reference) }
        return nil
    }

    private func missing(_ reference: String) -> ImageError {
        ImageError(
            .notFound,
            "image \"\(reference)\" is not on this node; \(Remedy("images", "list")) lists its images"
        )
    }

    func info(_ image: ContainerdImagesImage, platform: Platform) async throws -> ImageInfo {
        guard let target = Descriptor(image.target) else { return ImageInfo(image, size: 0) }
        // Listings include images that are incomplete or built for other platforms.
        let stored = try? await ContentStore(runtime: self, lease: nil).image(
            target,
            platform: platform,
            name: image.name
        )
        return ImageInfo(image, size: stored?.size ?? 0)
    }

    /// Unpacks an image from the content store.
    ///
    /// - Returns: false if a layer is missing.
    private func unpack(_ image: StoredImage, name: String, snapshotter: String) async throws -> Bool {
        try await withLease(for: name) { lease in
            let store = ContentStore(runtime: self, lease: lease)
            for layer in image.manifest.layers {
                guard try await store.info(layer.digest) != nil else { return false }
            }
            let unpacker = Unpacker(store: store, snapshotter: snapshotter, name: name)
            let diffIDs = image.configuration.diffIDs
            guard diffIDs.count == image.manifest.layers.count else { return false }
            let chain = ChainID.chain(diffIDs)
            for (number, layer) in image.manifest.layers.enumerated() {
                try await unpacker.unpack(layer, diffID: diffIDs[number], chain: chain[...number])
            }
            if let top = chain.last {
                try await store.setLabels(
                    [ContentLabels.snapshot(snapshotter): top.description],
                    on: image.manifest.configuration.digest
                )
            }
            return true
        }
    }
}

extension ImageReference {
    /// Parses a reference and fills in its defaults; throws a pull's error for an invalid one.
    static func parsing(_ text: String) throws(ImageError) -> ImageReference {
        do {
            return try parse(text)
        } catch {
            throw ImageError(.invalid, error.description)
        }
    }
}

extension Descriptor {
    /// Returns nil if the digest is malformed.
    init?(_ descriptor: ContainerdDescriptor) {
        guard let digest = ContentDigest(descriptor.digest) else { return nil }
        self.init(mediaType: descriptor.mediaType, digest: digest, size: descriptor.size)
    }
}

extension ImageInfo {
    init(_ image: ContainerdImagesImage, size: Int64) {
        self.init(
            name: image.name,
            digest: image.target.digest,
            mediaType: image.target.mediaType,
            size: size,
            created: image.hasCreatedAt ? image.createdAt.date : nil,
            updated: image.hasUpdatedAt ? image.arrival : nil,
            labels: image.labels
        )
    }
}
