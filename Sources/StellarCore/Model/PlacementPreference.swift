/// Constraints on which nodes may run a service, and on how its replicas are spread across them.
///
/// A node is eligible if it is listed in ``nodeIDs`` or has all of the ``labels``. If both are empty, every node is
/// eligible.
public struct PlacementPreference: Sendable, Hashable {
    /// The IDs of eligible nodes.
    public var nodeIDs: [String]
    /// The labels that make a node eligible. A node label with an empty value matches any value.
    public var labels: Labels
    /// The node label keys to spread replicas across, in order of priority.
    ///
    /// Replicas are spread evenly across the values of the first label, then of the second, and so on. Nodes without
    /// the label form one group.
    public var spread: [String]
    /// The maximum number of the service's replicas on one node, from 1 to ``AppFile/maximumReplicas``. `nil` means no
    /// limit.
    public var maxReplicasPerNode: Int?

    /// Creates a preference. The defaults allow every node.
    public init(
        nodeIDs: [String] = [],
        labels: Labels = [:],
        spread: [String] = [],
        maxReplicasPerNode: Int? = nil
    ) {
        self.nodeIDs = nodeIDs
        self.labels = labels
        self.spread = spread
        self.maxReplicasPerNode = maxReplicasPerNode
    }

    /// Whether the preference has no constraints, no spread and no per-node limit.
    public var isEmpty: Bool { allowsEveryNode && spread.isEmpty && maxReplicasPerNode == nil }

    /// Whether every node may run the service.
    public var allowsEveryNode: Bool { nodeIDs.isEmpty && labels.isEmpty }
}

extension Service {
    /// The maximum number of replicas on one node. Two replicas on the host network would need the same ports.
    var maxReplicasPerNode: Int? { networkMode == .host ? 1 : placementPreference?.maxReplicasPerNode }
}
