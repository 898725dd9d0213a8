public import FoundationEssentials

/// An image in containerd.
public struct ImageInfo: Sendable, Hashable {
    /// The full name: `docker.io/library/redis:latest`.
    public var name: String
    /// The digest of the manifest or index that the name points to.
    public var digest: String
    /// The media type of the manifest or index.
    public var mediaType: String
    /// The total size in bytes of the manifest, configuration and compressed layers for this node's platform, or 0 if
    /// the image has no such variant.
    public var size: Int64
    /// The time this name was first pulled on this node.
    public var created: Date?
    /// The time this name's digest last changed.
    public var updated: Date?
    /// The labels of containerd's record. The builder's are in ``ImageConfiguration/labels``.
    public var labels: [String: String]

    package init(
        name: String,
        digest: String,
        mediaType: String,
        size: Int64,
        created: Date? = nil,
        updated: Date? = nil,
        labels: [String: String] = [:]
    ) {
        self.name = name
        self.digest = digest
        self.mediaType = mediaType
        self.size = size
        self.created = created
        self.updated = updated
        self.labels = labels
    }
}
