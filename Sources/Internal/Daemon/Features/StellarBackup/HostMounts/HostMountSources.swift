import StellarCore
import StellarPlanning

/// Decides which node's saved copy of a host path each node gets.
struct HostMountSources {
    /// The saved copies, by the node that they come from.
    private var copies: [String: SavedHostPath] = [:]
    /// Whether each copy belongs to its site. Otherwise the only copy follows the app to any node.
    private let staysAtSite: Bool
    /// The site of a site's app.
    private let site: String?
    /// Whether the backup failed to look at the path on a node that had it, or was made by a version that did not try.
    private let hasGap: Bool

    /// - Parameter planned: the path as the app had it at the time of the backup; nil if it is not known there.
    init(of path: String, as planned: PlannedHostMount?, in app: App, from manifest: BackupManifest) {
        let nodes: Set<String> = planned?.nodes ?? []
        // An admin's choice of the path, or of a parent, stands in for the app's own copy.
        for saved in manifest.hostPaths where saved.app == nil && path.isPath(atOrBelow: saved.source.path) {
            if nodes.contains(saved.source.node) { copies[saved.source.node] = saved }
        }
        for saved in manifest.hostPaths where saved.app == app.name && saved.source.path == path {
            copies[saved.source.node] = saved
        }
        let skipped: [String] = manifest.skippedHostPaths.filter { $0.path == path }.map(\.node)
        let seen: Set<String> = Set(copies.keys).union(skipped)
        hasGap = seen.isEmpty || !nodes.isSubset(of: seen)
        site = app.site?.name
        staysAtSite =
            site != nil || seen.union(nodes).count > 1
            || app.services.contains { $0.isGlobal && $0.hostMounts.contains { $0.path == path } }
    }

    /// The nodes that the copies come from.
    var nodes: [String] { copies.keys.sorted() }

    /// Gives each node its own copy, and each new node one of the others.
    ///
    /// - Parameters:
    ///   - targets: the nodes that mount the path after the restore.
    ///   - sites: the site of each node that has one.
    /// - Returns: the copies by target, those that no node gets, and whether a node without one may be missing data.
    func assign(
        to targets: Set<String>,
        sites: [String: String]
    ) -> (copies: [String: SavedHostPath], unused: [SavedHostPath], isIncomplete: Bool) {
        func fits(_ copy: SavedHostPath, on node: String) -> Bool {
            // A new server may have an old one's name, but not yet its labels.
            !staysAtSite || sites[node] == site ?? copy.site || copy.source.node == node && sites[node] == nil
        }
        var assigned: [String: SavedHostPath] = copies.filter { targets.contains($0.key) && fits($0.value, on: $0.key) }
        var unused: [SavedHostPath] = nodes.filter { assigned[$0] == nil }.compactMap { copies[$0] }
        for node in targets.sorted() where assigned[node] == nil {
            guard let index = unused.firstIndex(where: { fits($0, on: node) }) else { continue }
            assigned[node] = unused.remove(at: index)
        }
        return (assigned, unused, hasGap || !unused.isEmpty)
    }
}

extension BackupManifest {
    /// The host paths of an app of which the backup has a copy.
    func savedHostMounts(of desired: DesiredApp) -> [String] {
        desired.backedUpHostMounts.filter {
            !HostMountSources(of: $0.mount.path, as: $0, in: desired.app, from: self).nodes.isEmpty
        }.map(\.mount.path)
    }
}

extension HostPaths {
    /// Keeps an app's replicas where their saved paths will be filled. They would otherwise follow a path to any node that has
    /// files there, whoever wrote them.
    mutating func expect(_ saved: [String], toBeFilledFor desired: DesiredApp) {
        for planned in desired.backedUpHostMounts where saved.contains(planned.mount.path) {
            for node in contents.keys {
                contents[node]?[planned.mount.path] = planned.nodes.contains(node) ? true : nil
            }
        }
    }
}

extension DesiredApp {
    /// The nodes on which the app writes to a path, a parent or a subdirectory.
    func nodes(writing path: String) -> Set<String> {
        Set(backedUpHostMounts.filter { $0.mount.path.overlapsPath(path) }.flatMap(\.nodes))
    }
}

extension String {
    /// Whether this path is another one, contains it or is inside it.
    func overlapsPath(_ other: String) -> Bool { isPath(atOrBelow: other) || other.isPath(below: self) }
}

extension [AppSource] {
    /// Whether a host path comes back with one of the apps.
    func restore(_ path: NodePath) -> Bool {
        contains { source in
            source.manifest.hostPaths.contains { $0.source == path && $0.app != nil }
                || source.manifest.state.desiredApp(named: source.app)?.backedUpHostMounts.contains {
                    $0.mount.path == path.path && $0.nodes.contains(path.node)
                } == true
        }
    }
}
