package import FoundationEssentials
import StellarCore

/// A source of image blobs: a registry, another node, or a client that pushes the image.
package protocol ContentSource: Sendable {
    /// Whether the source can send only one blob at a time.
    var isSequential: Bool { get }

    /// Passes a blob's bytes to `sink`, from `offset` to the end. The caller verifies the digest.
    ///
    /// - Parameter idle: call this before each wait for the network, so that other layers can use the time.
    /// - Throws: ``ImageError`` if the source fails, or the error of `sink`.
    func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws

    /// Whether to try ``rsync(_:to:)`` first, given whether this node has an older version of the layer.
    func prefersRsync(hasBase: Bool) -> Bool

    /// Has the source send a layer with rsync, and connects that to `receiver`.
    func rsync(_ descriptor: Descriptor, to receiver: RsyncReceiver) async throws
}

/// Runs the receiving rsync. It reads `input` to its end, and marks the end of `output` with an empty buffer.
package typealias RsyncReceiver = (_ input: @escaping ByteSource, _ output: @escaping ByteSink) async throws -> Void

extension ContentSource {
    package var isSequential: Bool { false }

    package func prefersRsync(hasBase: Bool) -> Bool { false }

    package func rsync(_ descriptor: Descriptor, to receiver: RsyncReceiver) async throws {
        throw ImageError(.unsupported, "the source cannot run rsync")
    }
}

/// The other nodes, as a source of blobs for one pull or push.
package protocol ImagePeers: Sendable {
    /// The manifest or index with this digest; nil if no node has it. The bytes are verified.
    func manifest(_ digest: ContentDigest) async -> Data?

    /// Calls `attempt` with one source after another, until it does not throw an ``ImageError``.
    ///
    /// - Parameter origin: the registry or client; nil if only nodes have the image.
    func fetch(
        _ descriptor: Descriptor,
        origin: (any ContentSource)?,
        attempt: (any ContentSource) async throws -> Void
    ) async throws
}

extension RegistrySession: ContentSource {
    package func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        switch descriptor.kind {
        case .layer: try await blob(descriptor, from: offset, idle: idle, sink)
        case .configuration: try await sink(try await smallBlob(descriptor).dropFirst(Int(offset)))
        default: try await sink(try await manifest(descriptor).dropFirst(Int(offset)))
        }
    }
}

extension ContainerdContentInfo {
    /// Whether an image of `domain` may use this blob without fetching it.
    ///
    /// A blob that came only with the images of other apps is private. Otherwise a manifest that lists its digest would be
    /// enough to read it.
    ///
    /// - Parameter domain: nil for a user who may read all images.
    func isAvailable(to domain: String?) -> Bool {
        guard let domain else { return true }
        let prefix = ContentLabels.source(of: "")
        let sources = labels.keys.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
        return sources.isEmpty || sources.contains { $0 == domain || ImageReference.owner(ofDomain: $0) == nil }
    }

    /// The diff ID that unpacking this layer has produced; nil if it has not been unpacked. That a layer's digest equals a diff ID
    /// proves nothing, because a chain ID is also a digest, of a text that anyone can upload as a layer.
    var verifiedDiffID: ContentDigest? { labels[ContentLabels.uncompressed].flatMap { ContentDigest($0) } }
}
