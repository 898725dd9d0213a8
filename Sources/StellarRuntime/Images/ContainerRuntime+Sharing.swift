package import FoundationEssentials
package import StellarCore
import StellarRPC
import StellarRPCProtobuf
package import StellarSystem

// Receives pushed images, and serves image content to other nodes.
extension ContainerRuntime {
    /// Stores and unpacks an image that a client pushes, under its name and digest.
    ///
    /// If the client disconnects, the bytes received so far stay for a day, and the next push of the image continues there.
    ///
    /// - Parameter isTrusted: whether the client may reuse the blobs of any app's images.
    package func receive(
        _ reference: ImageReference,
        target: Descriptor,
        from client: any ContentSource,
        isTrusted: Bool,
        options: PullOptions
    ) async throws -> ImageInfo {
        let name = reference.pinned(to: target.digest.description).description
        return try await imageErrors {
            try await withResumableLease(for: name) { lease in
                var puller = Puller(
                    store: ContentStore(runtime: self, lease: lease),
                    reference: reference,
                    origin: client,
                    options: options
                )
                puller.isTrusted = isTrusted
                puller.isResumable = true
                let platform = try await puller.pull(target)
                return try await info(try await record(name, target: target), platform: platform)
            }
        }
    }

    /// Whether this node has a blob that an image of `domain` may use. A nil `domain` may use any blob.
    package func hasBlob(_ digest: ContentDigest, for domain: String?) async throws -> Bool {
        try await ContentStore(runtime: self, lease: nil).info(digest)?.isAvailable(to: domain) == true
    }

    /// Reads a manifest or configuration; nil unless this node has it for `domain`.
    package func document(_ digest: ContentDigest, for domain: String) async throws -> Data? {
        guard try await hasBlob(digest, for: domain) else { return nil }
        return try await ContentStore(runtime: self).read(digest, limit: ManifestDocument.maximumSize)
    }

    /// The blobs of an image, starting with its manifest or index; nil unless this node has all of them for some platform.
    package func blobs(ofImage name: String) async throws -> [Descriptor]? {
        let store = ContentStore(runtime: self, lease: nil)
        var seen: Set<ContentDigest> = []
        // An index can list another app's image for a platform that no push has verified.
        func isAvailable(_ blob: Descriptor) async throws -> Bool {
            guard let info = try await store.info(blob.digest) else { return false }
            return info.size == blob.size && info.isAvailable(to: ImageReference(name)?.domain)
        }
        func blobs(of target: Descriptor, depth: Int) async throws -> [Descriptor]? {
            guard depth < ImageIndex.maximumDepth, seen.insert(target.digest).inserted,
                try await isAvailable(target),
                let bytes = try? await store.read(target.digest, limit: ManifestDocument.maximumSize)
            else { return nil }
            var parts: [Descriptor] = []
            switch try? ManifestDocument(parsing: bytes, mediaType: target.mediaType, name: name) {
            case .manifest(let manifest):
                parts = [manifest.configuration] + manifest.layers
                for part in parts where try await !isAvailable(part) { return nil }
            case .index(let index):
                for child in index.manifests { parts += try await blobs(of: child, depth: depth + 1) ?? [] }
            case nil: break
            }
            return parts.isEmpty ? nil : [target] + parts
        }
        guard let record = try await imageRecord(name), let target = Descriptor(record.target) else { return nil }
        return try await blobs(of: target, depth: 0)
    }

    /// Passes the bytes of a blob to `sink`, from `offset` to the end.
    package func readBlob(_ digest: ContentDigest, from offset: Int64, _ sink: (Data) async throws -> Void) async throws
    {
        var request = ContainerdContentReadContentRequest()
        request.digest = digest.description
        request.offset = offset
        try await client.serverStreaming(
            ContentMethod.read,
            request,
            returning: ContainerdContentReadContentResponse.self,
            options: options(timeout: nil)
        ) { responses in
            for try await response in responses { try await sink(response.data) }
        }
    }

    /// The directory of containerd's content store; nil if it is unknown.
    package func contentDirectory() async throws -> String? {
        try await plugins(filter: "type==io.containerd.content.v1").first?.exports["root"]
    }

    /// Measures the file system with containerd's images; nil if it is unknown.
    package func imageDisk() async throws -> DiskRoom? { try await contentDirectory().flatMap { DiskRoom(at: $0) } }

    /// Checks that a registry accepts the credentials in `options`.
    ///
    /// - Throws: `StellarError`: unauthenticated if it does not, unavailable if it cannot be reached.
    package func checkLogin(to reference: ImageReference, options: RegistryOptions) async throws {
        try await imageErrors { try await quickSession(reference, options).checkLogin() }
    }
}
