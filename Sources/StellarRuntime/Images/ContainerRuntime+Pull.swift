import FoundationEssentials
import StellarCore
import StellarRPC
import StellarRPCProtobuf
package import StellarSystem
import SwiftProtobuf

extension ContainerRuntime {
    /// containerd's default snapshotter, `overlayfs`.
    public static let defaultSnapshotter = "overlayfs"

    /// Pulls an image from its registry, and unpacks it.
    ///
    /// Content that this namespace already has is not fetched again. Concurrent pulls share common content, even across
    /// processes. A cancelled or failed pull leaves no partial content.
    ///
    /// - Parameters:
    ///   - reference: The image's name. Missing parts get defaults (`redis` is `docker.io/library/redis:latest`).
    ///   - options: The platform, snapshotter and credentials.
    ///   - progress: Called frequently, from any thread. Must not block.
    /// - Throws: `StellarError`:
    ///   - `invalidArgument` for an invalid name or configuration file.
    ///   - `notFound` if the registry does not have the image, tag or platform.
    ///   - `unauthenticated` if the registry denies access.
    ///   - `unavailable` if the registry or containerd is unreachable.
    ///   - `dataLoss` if content does not match its digest.
    @discardableResult
    public func pull(
        _ reference: String,
        options: PullOptions = PullOptions(),
        progress: @escaping @Sendable (PullProgress) -> Void = { _ in }
    ) async throws -> ImageInfo {
        try await pull(reference, options: options, timeouts: HTTPTimeouts(), retry: RetryPolicy(), progress: progress)
    }

    /// Pulls an image with a custom retry policy, for tests.
    package func pull(
        _ reference: String,
        options: PullOptions,
        timeouts: HTTPTimeouts,
        retry: RetryPolicy,
        progress: @escaping @Sendable (PullProgress) -> Void
    ) async throws -> ImageInfo {
        try await imageErrors {
            let parsed = try ImageReference.parsing(reference)
            let name = parsed.description
            let registry =
                try parsed.isPushed ? nil : session(parsed, options.registry, timeouts: timeouts, retry: retry)
            progress(PullProgress(reference: name, digest: "", kind: .image, state: .resolving))
            let slowNotice = Task {
                try await Task.sleep(for: Self.registryLimit)
                progress(PullProgress(reference: name, digest: "", kind: .image, state: .unanswered))
            }
            defer { slowNotice.cancel() }
            let target = try await resolve(parsed, peers: options.peers, registry: registry)
            slowNotice.cancel()
            let digest = target.digest.description
            progress(PullProgress(reference: name, digest: digest, kind: .image, state: .resolved))
            func pull(under lease: String) async throws -> ImageInfo {
                let store = ContentStore(runtime: self, lease: lease)
                let puller = Puller(
                    store: store,
                    reference: parsed,
                    origin: registry,
                    options: options,
                    report: progress,
                    isResumable: parsed.isPushed
                )
                let platform = try await puller.pull(target)
                return try await info(try await record(name, target: target), platform: platform)
            }
            // A pushed image comes from other nodes, often over a link that fails.
            let isCutOff = { (error: any Error) in
                isWorthResuming(error) || error as? ImageError == .notOnAnyNode(parsed)
            }
            let image =
                try await parsed.isPushed
                ? withResumableLease(for: name, after: isCutOff, pull) : withLease(for: name, pull)
            progress(PullProgress(reference: name, digest: digest, kind: .image, state: .done))
            return image
        }
    }

    /// Finds an image's manifest. Only a registry knows what a tag means, but any node can supply the manifest of a digest.
    private func resolve(
        _ reference: ImageReference,
        peers: (any ImagePeers)?,
        registry: RegistrySession?
    ) async throws -> Descriptor {
        if let digest = reference.digest.flatMap({ ContentDigest($0) }), let bytes = await peers?.manifest(digest),
            let mediaType = ManifestDocument.mediaType(of: bytes)
        {
            return Descriptor(mediaType: mediaType, digest: digest, size: Int64(bytes.count))
        }
        guard let registry else { throw ImageError.notOnAnyNode(reference) }
        return try await registry.resolve()
    }

    func session(
        _ reference: ImageReference,
        _ options: RegistryOptions,
        timeouts: HTTPTimeouts,
        retry: RetryPolicy
    ) throws -> RegistrySession {
        if lifetime.hasEnded { throw RuntimeLifetime.closed }
        try CurlClient.load()
        return try RegistrySession(
            reference: reference,
            options: options,
            environment: ProcessInfo.processInfo.environment,
            http: http,
            timeouts: timeouts,
            retry: retry,
            silent: unresponsiveMirrors,
            logger: logger
        )
    }

    /// Points the image's name to `target`; creates or updates its record.
    func record(_ name: String, target: Descriptor) async throws -> ContainerdImagesImage {
        var create = ContainerdImagesCreateImageRequest()
        create.image.name = name
        create.image.target = ContainerdDescriptor(target)
        create.image.labels = [ContentLabels.managed: "true"]
        do {
            return try await call(ImagesMethod.create, create, naming: "image \(name)").image
        } catch  where says(error, .alreadyExists) {
            if let present = try await imageRecord(name), present.target == create.image.target { return present }
            var update = ContainerdImagesUpdateImageRequest()
            update.image = create.image
            update.updateMask.paths = ["target"]
            return try await call(ImagesMethod.update, update, naming: "image \(name)").image
        }
    }

    /// Runs `body` and turns its ``ImageError`` into a `StellarError` with the matching code.
    func imageErrors<R>(_ body: () async throws -> R) async throws -> R {
        do {
            return try await body()
        } catch let error as ImageError {
            throw StellarError(error.code, error.message)
        } catch let failure as HTTPFailure {
            throw StellarError(.unavailable, failure.message)
        } catch is CancellationError where lifetime.hasEnded && !Task.isCancelled {
            throw RuntimeLifetime.closed
        }
    }
}
