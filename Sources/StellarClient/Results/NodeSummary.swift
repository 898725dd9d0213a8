import StellarAPI
public import StellarCore

/// A node and its status, as in `sctl node list`.
public struct NodeSummary: ClusterResult {
    /// The node's name, API address, labels and capacity, for use with `Placement`.
    ///
    /// `Placement` treats every node as available, so first leave out nodes by ``status`` and ``isCordoned``.
    public var node: Node {
        Node(
            id: entry["name"].text,
            address: entry["address"].text,
            labels: Labels(entry["labels"].dictionary),
            capacity: capacity
        )
    }
    /// The status, as the connected node sees it.
    public var status: NodeStatus { entry["status"].word() ?? .unknown }
    /// Whether the node is cordoned or draining, so that it gets no new replicas.
    public var isCordoned: Bool { entry.has("scheduling") }

    private var entry: ResultDocument { document["node"] }

    private var capacity: NodeCapacity? {
        let capacity = entry["capacity"]
        guard let cpuMillis = capacity["cpu_millis"].bytes, let memory = capacity["memory"].bytes else { return nil }
        return NodeCapacity(platform: capacity["platform"].text, cpuMillis: cpuMillis, memory: memory)
    }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("node") }
}

/// The problems of a cluster, as in `sctl cluster health`.
public struct HealthReport: ClusterResult {
    /// Whether there are no ``problems``. A missing node is a problem.
    public var isHealthy: Bool { document["healthy"].isTrue }
    /// The problems of the nodes, volumes and backups, for the user.
    public var problems: [String] { document["problems"].strings }
    /// Findings that do not make the cluster unhealthy, such as an overdue standby copy.
    public var warnings: [String] { document["warnings"].strings }
    /// All nodes, sorted by name.
    public var nodes: [NodeSummary] { document["nodes"].results() }
    /// The nodes that sent no report, other than those that have left.
    public var missingNodes: [MissingNode] { document["missing_nodes"].results() }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("healthy", "nodes") }
}
