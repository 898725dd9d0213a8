/// The options of a pull.
public struct PullOptions: Sendable {
    /// The acceptable platforms, best first.
    public var platforms: [Platform]
    /// The snapshotter that unpacks the layers.
    public var snapshotter: String
    /// The registry's configuration files.
    public var registry: RegistryOptions
    /// The nodes to ask before the registry.
    package var peers: (any ImagePeers)?
    /// If set, only the changes to a pushed image's layers are fetched.
    package var deltas: LayerDeltas?
    /// Called with the size of the missing layers, in bytes, before they are fetched. It throws if they do not fit.
    package var makeRoom: (@Sendable (UInt64) async throws -> Void)?
    /// Called with the same size once all layers are stored, before the top one is unpacked. It must not block.
    package var didFetchLayers: (@Sendable (UInt64) -> Void)?

    /// Creates options that default to this machine's platform.
    public init(
        platforms: [Platform] = [.current],
        snapshotter: String = ContainerRuntime.defaultSnapshotter,
        registry: RegistryOptions = RegistryOptions()
    ) {
        self.platforms = platforms
        self.snapshotter = snapshotter
        self.registry = registry
    }
}

/// The progress of one part of an image in a pull.
public struct PullProgress: Sendable, Hashable {
    /// The kind of part.
    public enum Kind: String, Sendable, Hashable {
        /// The image as a whole.
        case image
        /// The list of manifests, one for each platform.
        case index
        /// The list of layers for one platform.
        case manifest
        /// The image's defaults for its containers.
        case configuration
        /// An archive of files.
        case layer
    }

    /// The state of a part.
    public enum State: String, Sendable, Hashable {
        /// The name is being resolved at the registry.
        case resolving
        /// The registry has not responded for some seconds.
        case unanswered = "waiting for the registry"
        /// The name's digest is known.
        case resolved
        /// The part is queued, or another pull is fetching it.
        case waiting
        /// The part is being fetched.
        case downloading
        /// The part is already on this node.
        case exists
        /// The part is stored and matches its digest.
        case downloaded
        /// The layer is being extracted.
        case unpacking
        /// A layer is unpacked; for the image: the pull is complete.
        case done
    }

    /// The image's full name.
    public var reference: String
    /// The digest of the part; empty until it is known.
    public var digest: String
    /// The kind of the part.
    public var kind: Kind
    /// The state of the part.
    public var state: State
    /// Bytes fetched so far.
    public var offset: Int64 = 0
    /// The total size in bytes, or 0 if it is not known yet.
    public var total: Int64 = 0
}
