package import StellarCore
import StellarPlanning
import StellarStore

/// The site that an app's data belongs to, and the cluster's nodes as that site sees them.
package struct SiteNodes: Sendable {
    package let name: String
    private let nodes: [NodeView]

    /// Whether a node of the site is up, so that a restore has somewhere to go.
    package var isAvailable: Bool { nodes.contains { $0.isAvailable && $0.labels[Site.nodeLabel] == name } }

    package func contains(_ node: String) -> Bool { label(of: node) == name }

    /// Whether a node belongs to another site. A node without a label belongs to none.
    package func isForeign(_ node: String) -> Bool { label(of: node) ?? name != name }

    private func label(of node: String) -> String? { nodes.first { $0.id == node }?.labels[Site.nodeLabel] }

    fileprivate init(name: String, nodes: [NodeView]) {
        self.name = name
        self.nodes = nodes
    }
}

extension Site {
    /// The command that adds a node to a site.
    package static func commandToJoin(_ site: String) -> Remedy {
        Remedy("node", "label", "NODE", "\(nodeLabel)=\(site)")
    }

    /// The site of a removed app, which has no label any more: the one that ends its name, and has one of its volumes.
    ///
    /// - Parameter homes: the labels of the nodes that have the app's volumes.
    package static func name(ofRemoved app: String, on homes: [Labels]) -> String? {
        homes.compactMap { $0[nodeLabel] }.filter { app.hasSuffix("-\($0)") }.min()
    }
}

extension App {
    /// The site that the app's data belongs to. Unlike `site`, this also holds for a copy under another name.
    package var homeSite: String? { labels[Site.appLabel]?.nonEmpty }
}

extension LiveAppCache {
    /// The site of an app that is deployed, waits for its restore, or has left volumes behind; nil if it has none.
    package func site(of app: String, among nodes: [NodeView]) -> SiteNodes? {
        func name() -> String? {
            if let desired = current.apps[app] { return desired.app.homeSite }
            let homes: Set<String> = Set(volumeCatalog(of: app).homes.values)
            return store.get(app, from: Tables.awaitedSites)?.site
                ?? Site.name(ofRemoved: app, on: nodes.filter { homes.contains($0.id) }.map(\.labels))
        }
        return name().map { SiteNodes(name: $0, nodes: nodes) }
    }
}
