package import FoundationEssentials
package import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarSystem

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

    /// The size and the free space of the file system with containerd's images, in bytes; nil if they are unknown.
    package func imageDisk() async throws -> (total: UInt64, free: UInt64)? {
        guard let root = try await plugins(filter: "type==io.containerd.content.v1").first?.exports["root"],
            let space = DiskSpace(at: root), space.totalBytes > 0
        else { return nil }
        return (space.totalBytes, space.freeBytes)
    }

    /// Checks that a registry accepts the credentials in `options`.
    ///
    /// - Throws: `StellarError`: unauthenticated if it does not, unavailable if it cannot be reached.
    package func checkLogin(to reference: ImageReference, options: RegistryOptions) async throws {
        try await imageErrors { try await quickSession(reference, options).checkLogin() }
    }
}
