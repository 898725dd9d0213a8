/// A mapping from each replica of an app to the ID of the node that runs it.
public struct Assignment: Sendable, Hashable {
    private var nodes: [ContainerID: String] = [:]

    /// Creates an empty assignment.
    public init() {}

    /// Accesses the ID of a replica's node. The value is `nil` if the replica is not assigned.
    public subscript(replica: ContainerID) -> String? {
        get { nodes[replica] }
        set { nodes[replica] = newValue }
    }

    /// Each replica and the ID of its node, sorted by replica.
    package var entries: [(slot: ContainerID, node: String)] {
        nodes.sorted { $0.key < $1.key }.map { (slot: $0.key, node: $0.value) }
    }

    /// Returns the replicas that are assigned to a node, sorted.
    public func replicas(on node: String) -> [ContainerID] {
        nodes.filter { $0.value == node }.keys.sorted()
    }

    /// Returns the sorted replica numbers of each service of an app, by service name.
    func numbers(in app: String) -> [String: [Int]] {
        Dictionary(grouping: nodes.keys.filter { $0.app == app }, by: \.service).mapValues {
            $0.map(\.replica).sorted()
        }
    }

    /// The nodes of each service, by service name.
    package var nodesByService: [String: Set<String>] {
        nodes.reduce(into: [:]) { $0[$1.key.service, default: []].insert($1.value) }
    }

    /// The number of assigned replicas.
    public var count: Int { nodes.count }
    /// Whether no replica is assigned.
    public var isEmpty: Bool { nodes.isEmpty }
}

extension Assignment: Sequence {
    /// Returns an iterator over each replica and the ID of its node, sorted by replica.
    public func makeIterator() -> IndexingIterator<[(replica: ContainerID, node: String)]> {
        entries.map { (replica: $0.slot, node: $0.node) }.makeIterator()
    }
}

extension Assignment: Codable {
    /// Decodes a dictionary of replica IDs to node IDs. Throws `DecodingError` if a key is not a valid ``ContainerID``.
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        for (key, node) in try container.decode([String: String].self) {
            guard let slot = ContainerID(key) else {
                throw DecodingError.dataCorruptedError(
                    in: container,
                    debugDescription: "\(quoted(key)) is not a container id"
                )
            }
            nodes[slot] = node
        }
    }

    /// Encodes the assignment as a dictionary of replica IDs to node IDs.
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        // Two IDs have the same text if their names are invalid and contain dots.
        try container.encode(Dictionary(entries.map { ($0.slot.description, $0.node) }) { first, _ in first })
    }
}
