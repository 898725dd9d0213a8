extension PlacementPreference: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable("placement_preference", rows: rows, details: details)

    private static let rows: [Field<Self>] = [
        Field(
            "node_ids",
            \.nodeIDs,
            summary: "The names of the nodes that may run the service.",
            format: .strings { $0.nodeIDs($1.fields, $1.name) },
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "labels",
            \.labels,
            summary: """
                The labels of the nodes that may run the service. A node label with an empty value matches any value.
                """,
            format: FieldFormat(
                schema: .stringMap,
                decode: { $0.nodeLabels($1.fields, $1.name) },
                encode: { .map($0.dictionary) }
            ),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            unstored: "replicas",
            summary: "The number of replicas, if the service does not set it.",
            format: .number(AppSchema.replicas) { $0.replicas($1.fields) }
        ),
        Field(
            "spread",
            \.spread,
            summary: """
                Node label keys, such as `zone`. Replicas are spread evenly over the values of the first key, then of \
                the second.
                """,
            format: .strings(.anyOf(.string, .strings)) { $0.spread($1.fields) },
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "max_replicas_per_node",
            \.maxReplicasPerNode,
            summary: "The maximum number of replicas on one node. Default: no limit.",
            format: .optional(.integer("a number of replicas", in: 1...AppFile.maximumReplicas)),
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        A node may run the service if it is in `node_ids` or has all of the `labels`. If neither is set, any node may. \
        If the service sets `node`, only `max_replicas_per_node` applies.

        A replica stays on its node for as long as that node may run it. A new replica also needs a node that accepts \
        replicas, supports the image's platform, and has enough unreserved memory. If there is none, nothing is \
        created. Among those nodes, the scheduler prefers, in order:

        1. Nodes with enough unreserved CPU.
        2. Nodes with the fewest replicas of the service, counted by each `spread` label and then by node.
        3. Nodes with the fewest containers.
        4. The node that received the command.
        """
}

extension AppDecoder {
    /// Returns nil for a preference that says nothing.
    mutating func placementPreference(_ source: Field<Service>.Source) -> PlacementPreference? {
        guard let place = source.place, let preference = PlacementPreference.table.decode(place, with: &self) else {
            return nil
        }
        return preference.isEmpty ? nil : preference
    }

    fileprivate mutating func nodeIDs(_ fields: DocumentReader.Fields, _ name: String) -> [String] {
        var nodes: [String] = []
        for (text, place) in limitedStrings(fields, name) where check(nodeID: text, place.path, place.node.offset) {
            if nodes.contains(text) {
                report(place, "\(quoted(text)) is given twice; keep one")
            } else {
                nodes.append(text)
            }
        }
        return nodes
    }

    fileprivate mutating func nodeLabels(_ fields: DocumentReader.Fields, _ name: String) -> Labels {
        var labels: Labels = Labels()
        for (key, value, place) in reader.stringMap(fields, name) {
            if key.isEmpty {
                report(place, "the label key is empty")
            } else if check(labelKey: key, value: value, place, reserved: false) {
                labels[key] = value
            }
        }
        return labels
    }

    /// Decodes the label keys in `spread`, which is a list or a single string.
    fileprivate mutating func spread(_ fields: DocumentReader.Fields) -> [String] {
        let field = "spread"
        var keys: [(text: String, path: String, offset: Int)] = []
        if case .string(let text)? = fields.node(field)?.value {
            keys = [(text, fields.path(field), fields.offset(field))]
        } else {
            keys = limitedStrings(fields, field).map { ($0.text, $0.place.path, $0.place.node.offset) }
        }
        var found: [String] = []
        for (text, path, offset) in keys {
            if text.isEmpty || text.contains("=") {
                reader.report(
                    path,
                    at: offset,
                    "invalid label key \(quoted(text)): use the key of a node label, such as \"zone\""
                )
            } else if found.contains(text) {
                reader.report(path, at: offset, "\(quoted(text)) is given twice; keep one")
            } else {
                found.append(text)
            }
        }
        return found
    }
}
