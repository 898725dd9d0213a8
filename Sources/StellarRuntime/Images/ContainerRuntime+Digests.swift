import FoundationEssentials
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarSystem
import SwiftProtobuf

/// Resolves image tags to digests.
extension ContainerRuntime {
    /// The per-server timeout for ``registryDigest(_:options:)``. It is short, because a user is waiting.
    package static let registryLimit = Duration.seconds(5)

    /// The digest that the registry has for a name now, e.g. `sha256:…`.
    ///
    /// - Throws: `StellarError`, as ``pull(_:options:progress:)``; unavailable after a few seconds without a response.
    package func registryDigest(
        _ reference: String,
        options: RegistryOptions = RegistryOptions()
    ) async throws -> String {
        try await imageErrors {
            try await quickSession(ImageReference.parsing(reference), options).resolve().digest.description
        }
    }

    /// A session that gives up after a few seconds, because a user is waiting.
    func quickSession(_ reference: ImageReference, _ options: RegistryOptions) throws -> RegistrySession {
        var timeouts = HTTPTimeouts()
        timeouts.connect = Self.registryLimit
        timeouts.total = Self.registryLimit
        var retry = RetryPolicy()
        retry.attempts = 2
        return try session(reference, options, timeouts: timeouts, retry: retry)
    }

    /// Returns the digest of the newest local image with this name, or nil if there is none. An image that was pulled as
    /// `TAG@DIGEST` counts for its tag only after ``markResolved(_:)``.
    package func localDigest(_ reference: String) async throws -> String? {
        try await imageErrors {
            let name = try ImageReference.parsing(reference).description
            let named = try await imageRecords().filter { $0.name == name || $0.isNamed(name) && $0.isResolved }
            return named.max { $0.arrival < $1.arrival }?.target.digest
        }
    }

    /// Records that a registry gave these digests for their tags.
    ///
    /// - Parameter names: Image names in the form `TAG@DIGEST`. Images that are not on this node are ignored.
    package func markResolved(_ names: Set<String>) async throws {
        try await imageErrors {
            let unmarked = try await imageRecords().filter { names.contains($0.name) && !$0.isResolved }
            for image in unmarked.sorted(by: { $0.arrival < $1.arrival }) {
                var update = ContainerdImagesUpdateImageRequest()
                // containerd 1.7 and 2 crash on an update without a target, whatever the mask says.
                update.image = image
                update.image.labels[ContentLabels.resolved] = "true"
                update.updateMask.paths = ["labels.\(ContentLabels.resolved)"]
                try await call(ImagesMethod.update, update, naming: "image \(image.name)")
            }
        }
    }

    /// Adds a name for an image that is already present under another name in the same repository.
    ///
    /// Images from other repositories are not adopted, because they would become the newest image of this tag for all
    /// apps.
    ///
    /// - Returns: The image, or nil if the repository has no local image with this digest.
    func adoptImage(_ reference: ImageReference) async throws -> ContainerdImagesImage? {
        func isOfRepository(_ image: ContainerdImagesImage) -> Bool {
            ImageReference(image.name).map { ($0.domain, $0.path) == (reference.domain, reference.path) } ?? false
        }
        guard let digest = reference.digest,
            let same = try await imageRecords().first(where: { $0.target.digest == digest && isOfRepository($0) }),
            let target = Descriptor(same.target)
        else { return nil }
        return try await record(reference.description, target: target)
    }

    func imageRecords() async throws -> [ContainerdImagesImage] {
        try await call(ImagesMethod.list, .init(), naming: "images").images
    }
}

extension ContainerdImagesImage {
    fileprivate var isResolved: Bool { labels[ContentLabels.resolved] != nil }

    /// When the name got its present image. A name with a digest always has the same one.
    var arrival: Date { (name.contains("@") ? createdAt : updatedAt).date }

    /// Whether the image has this name, with or without a digest suffix, as in `redis:alpine@sha256:…`.
    func isNamed(_ name: String) -> Bool { self.name == name || self.name.hasPrefix(name + "@") }
}
