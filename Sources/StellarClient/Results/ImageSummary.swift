/// An image on the nodes, as in `sctl images list`.
public struct ImageSummary: ClusterResult {
    /// The image's full reference.
    public var name: String { document["name"].text }
    /// The digest of its manifest or index.
    public var digest: String { document["digest"].text }
    /// Whether it was pushed to the cluster, instead of pulled from a registry.
    public var isPushed: Bool { document["source"].text == "pushed" }
    /// Its size.
    public var sizeBytes: UInt64 { document["size"].bytes ?? 0 }
    /// The nodes that have it.
    public var nodes: [String] { document["nodes"].strings }
    /// The apps that run it, are deploying it, or have it in their history.
    public var apps: [String] { document["apps"].strings }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "nodes", "apps") }
}
