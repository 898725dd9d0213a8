import StellarAPI
import StellarCore
public import StellarPlatform

/// A list to which each node contributes a part. It is partial if a node is down or cut off.
public struct Listing<Item: ClusterResult>: ClusterResult {
    /// The items of the nodes that have responded, and the last reports of the others if there are any.
    public var knownItems: [Item] { document["items"].results() }
    /// The nodes whose parts are missing or may be outdated. It is empty if the list is complete.
    public var missingNodes: [MissingNode] { document["missing_nodes"].results() }

    /// The complete list.
    ///
    /// - Throws: ``PartialResultError`` if a node is missing. To go on without that node, use ``knownItems``.
    public var items: [Item] {
        get throws {
            guard missingNodes.isEmpty else { throw PartialResultError(missingNodes) }
            return knownItems
        }
    }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool {
        document.has("items", "missing_nodes") && document["items"].elements.allSatisfy(Item.accepts)
    }
}

/// A node whose part of a result is missing.
public struct MissingNode: ClusterResult, CustomStringConvertible {
    /// The node's name.
    public var name: String { document["name"].text }
    /// Why its part is missing, for the user.
    public var reason: String { document["reason"].text }
    /// The name and the reason, as a message.
    public var description: String { "results from \(name) are missing: \(reason)" }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name") }
}

/// A result lacks the parts of some nodes.
///
/// Its JSON is the line with which `sctl logs` and `sctl events` report missing nodes.
public struct PartialResultError: ClusterResult, LocalizedError, CustomStringConvertible {
    /// The nodes whose parts are missing.
    public var missingNodes: [MissingNode] { document["missing_nodes"].results() }
    /// One line for each node.
    public var description: String { missingNodes.map(\.description).joined(separator: "\n") }
    /// One line for each node.
    public var errorDescription: String? { description }

    package init(_ nodes: [MissingNode]) { self.init(json: JSONNode(object: ["missing_nodes": nodes.map(\.document)])) }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("missing_nodes") }
}

extension [ClusterMissingNode] {
    package var nodes: [MissingNode] { merged.map { MissingNode(json: $0) } }

    /// Throws ``PartialResultError`` if there is a missing node.
    package func requireNone() throws { if !isEmpty { throw PartialResultError(nodes) } }
}
