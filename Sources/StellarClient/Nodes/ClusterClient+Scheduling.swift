package import StellarAPI
import StellarCore
import SwiftProtobuf

/// The effects of changing a node's labels.
public struct LabelPlan: Sendable, Hashable {
    /// The ports that become public or close, and the global replicas that are removed, for the user.
    public let messages: [String]
    /// The services, as `APP.SERVICE`, whose private ports become public.
    public let exposedServices: [String]
}

// All of these need the `admin` role.
extension ClusterClient {
    /// Stops scheduling new replicas on a node. Its replicas keep running.
    public func cordonNode(_ node: String) async throws {
        _ = try await call(timeout: Self.queryTimeout) { try await $0.cluster.schedule(node, .cordon) }
    }

    /// Allows new replicas on a cordoned or drained node. To move replicas back, call ``rebalance(_:dryRun:)``.
    public func uncordonNode(_ node: String) async throws {
        _ = try await call(timeout: Self.queryTimeout) { try await $0.cluster.schedule(node, .uncordon) }
    }

    /// Returns what ``labelNode(_:setting:removing:allowingPublicPorts:)`` would do.
    public func plan(
        labelingNode node: String,
        setting labels: [String: String] = [:],
        removing keys: [String] = []
    ) async throws -> LabelPlan {
        guard try await query({ try await $0.cluster.nodes() }).contains(where: { $0.id == node }) else {
            throw StellarError(.notFound, "node \(node) not found (see: \(Remedy("node", "list")))")
        }
        let preview = try await previewPorts(
            after: .with { ($0.node, $0.labels, $0.removedKeys) = (node, labels, keys) }
        )
        return LabelPlan(messages: preview.messages, exposedServices: preview.exposedServices)
    }

    /// Sets and removes labels of a node, even while it is down. Only global services follow before their next deploy.
    ///
    /// - Throws: ``NodeError`` if a private port would become public, unless `allowingPublicPorts` is true.
    public func labelNode(
        _ node: String,
        setting labels: [String: String] = [:],
        removing keys: [String] = [],
        allowingPublicPorts: Bool = false
    ) async throws {
        let change = NetworkNodeChange.with { ($0.node, $0.labels, $0.removedKeys) = (node, labels, keys) }
        if !allowingPublicPorts, let exposed = try await previewPorts(after: change).exposedServices.nonEmpty {
            throw NodeError(
                .blocked,
                ["\(node) would make private ports of \(exposed.joined(separator: ", ")) public"],
                advice: ["To make them public, set allowingPublicPorts."]
            )
        }
        let request = ClusterLabelRequest.with { ($0.node, $0.labels, $0.removedKeys) = (node, labels, keys) }
        try await call(timeout: Self.queryTimeout) { try await $0.cluster.label(request) }
    }

    /// Asks the cluster which ports a change of a node would make public or close.
    package func previewPorts(after change: NetworkNodeChange) async throws -> NetworkPortPreview {
        let response: NetworkPortsResponse = try await query {
            try await $0.network.ports(.with { $0.change = change })
        }
        return response.preview
    }
}
