package import StellarCore
import StellarPlanning

/// An operator's changes to a node's labels, which take precedence over the labels in the node's configuration.
package struct LabelOverrides: StoredValue {
    /// The limits on the number of labels, and on each key with its value. Every listing of the nodes decodes these records.
    static let maximumCount = 64
    static let maximumBytes = 256

    private var values: [String: String] = [:]
    /// The most recently removed keys, oldest first.
    private var removed: [String] = []

    package init() {}

    /// - Throws: `StellarError` if a label is invalid, or there are too many.
    package mutating func update(setting labels: [String: String], removing keys: [String]) throws {
        guard max(labels.count, keys.count) <= Self.maximumCount else {
            throw StellarError(.invalidArgument, "set or remove at most \(Self.maximumCount) labels at a time")
        }
        for key in keys + labels.keys.sorted() {
            let text = key + labels[key, default: ""]
            guard !key.isEmpty, !key.contains(where: { $0 == "=" || $0.isWhitespace }),
                text.utf8.count <= Self.maximumBytes, text.utf8.allSatisfy({ $0 >= UInt8(ascii: " ") })
            else {
                throw StellarError(
                    .invalidArgument,
                    "invalid label \(quoted(key.prefix(40))): use a key without spaces, and at most "
                        + "\(Self.maximumBytes) bytes of printable text for the key and the value"
                )
            }
            values[key] = labels[key]
            removed.removeAll { $0 == key }
            if labels[key] == nil { removed = Array((removed + [key]).suffix(Self.maximumCount)) }
        }
        guard values.count <= Self.maximumCount else {
            throw StellarError(.invalidArgument, "a node can have at most \(Self.maximumCount) labels; remove some")
        }
    }

    package func applied(to configured: Labels) -> Labels {
        Labels(configured.dictionary.filter { !removed.contains($0.key) }.merging(values) { $1 })
    }
}

extension StoreBackend {
    /// Applies the stored label changes and groups to nodes, and the stored feature level to those that announce none.
    package func labeled(_ nodes: [NodeView]) -> [NodeView] {
        nodes.map { view in
            var view = view
            view.featureLevel = view.featureLevel ?? self.featureLevel(of: view.id)
            if let overrides = self.get(view.id, from: Tables.nodeLabels) {
                view.labels = overrides.applied(to: view.labels)
            }
            let group = self.group(of: view.id)
            if group != NodeGroups.main, view.labels[NodeGroups.label] == nil { view.labels[NodeGroups.label] = group }
            return view
        }
    }
}
