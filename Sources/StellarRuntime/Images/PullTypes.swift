/// The options of a pull.
package struct PullOptions: Sendable {
    /// The acceptable platforms, best first.
    package var platforms: [Platform]
    /// The snapshotter that unpacks the layers.
    package var snapshotter: String
    /// The registry's configuration files.
    package var registry: RegistryOptions
    /// The nodes to ask before the registry.
    package var peers: (any ImagePeers)?

    package init(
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
package struct PullProgress: Sendable, Hashable {
    /// The kind of part.
    package enum Kind: String, Sendable, Hashable {
        /// The image as a whole.
        case image
        case index
        case manifest
        case configuration
        case layer
    }

    /// The state of a part.
    package enum State: String, Sendable, Hashable {
        /// The name is being resolved at the registry.
        case resolving
        /// The registry has not responded for some seconds.
        case unanswered = "waiting for the registry"
        /// The name's digest is known.
        case resolved
        /// The part is queued, or another pull is fetching it.
        case waiting
        case downloading
        /// The part is already on this node.
        case exists
        case downloaded
        case unpacking
        /// A layer is unpacked; for the image: the pull is complete.
        case done
    }

    /// The image's full name.
    package var reference: String
    /// The digest of the part; empty until it is known.
    package var digest: String
    package var kind: Kind
    package var state: State
    /// Bytes fetched so far.
    package var offset: Int64
    /// The total size in bytes, or 0 if it is not known yet.
    package var total: Int64

    package init(reference: String, digest: String, kind: Kind, state: State, offset: Int64 = 0, total: Int64 = 0) {
        self.reference = reference
        self.digest = digest
        self.kind = kind
        self.state = state
        self.offset = offset
        self.total = total
    }
}
