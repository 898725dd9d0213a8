import FoundationEssentials
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

/// Which image a name stands for: a tag moves, a digest does not.
extension ContainerRuntime {
    /// How long ``registryDigest(_:options:)`` takes at most, with each server of the registry: a person waits.
    package static let registryLimit = Duration.seconds(5)

    /// The digest that the registry has for a name now, e.g. `sha256:…`.
    ///
    /// - Throws: `RPCError`, as ``pull(_:options:progress:)``; unavailable after a few seconds without a response.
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

    /// The digest of this node's image of that name; of several, the one that came last. Nil without one.
    package func localDigest(_ reference: String) async throws -> String? {
        try await imageErrors {
            let name = try ImageReference.parsing(reference).description
            let named = try await imageRecords().filter { $0.isNamed(name) }
            return named.max { $0.updatedAt.date < $1.updatedAt.date }?.target.digest
        }
    }

    /// Makes the name of an image with a digest point to that image, where another name of its repository does. The image of
    /// another repository would become the newest one of the name's tag, for all apps.
    ///
    /// - Returns: nil if no name does.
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
        let response: ContainerdImagesListImagesResponse = try await call(
            ImagesMethod.list,
            ContainerdImagesListImagesRequest(),
            naming: "images"
        )
        return response.images
    }
}

extension ContainerdImagesImage {
    /// Whether it has this name, with or without a digest behind it: an app's images are named `redis:alpine@sha256:…`.
    func isNamed(_ name: String) -> Bool { self.name == name || self.name.hasPrefix(name + "@") }
}
