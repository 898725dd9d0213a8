import StellarCore
import StellarPlanning
import StellarState
import StellarStore

extension Scheduler {
    /// Asks the nodes which of an app's host paths and devices they have. An app without any causes no requests.
    func findHostPaths(of app: App?) async -> [String: HostPathContents] {
        let paths = Set((app?.services ?? []).flatMap { $0.dataMounts.map(\.normalSource) + $0.devicePaths })
        guard !paths.isEmpty else { return [:] }
        return await context.environment.findHostPaths(Array(paths.sorted().prefix(HostPaths.maximumCount)))
    }

    /// The placement input for moves. It queries the nodes only if the app has devices: replicas with host paths never move.
    func input(moving app: String, nodes: [NodeView]) async -> PlacementInput {
        let spec = context.cache.current.apps[app]?.app
        let hasDevices = spec?.services.contains { !$0.devicePaths.isEmpty } == true
        let contents = await findHostPaths(of: hasDevices ? spec : nil)
        var input = input(for: app, nodes: nodes)
        input.hostPaths.contents = contents
        return input
    }

    /// The host paths that each app mounts or has mounted, by app.
    func hostPathUses() -> [String: [HostPathUse]] {
        var uses: [String: [HostPathUse]] = [:]
        for row in context.store.rows(in: Tables.hostPaths) { uses[row.key] = row.value }
        for (name, desired) in context.cache.current.apps { uses[name] = desired.hostPathUses(after: uses[name] ?? []) }
        return uses
    }
}

extension DesiredApp {
    /// The host paths that the replicas mount now, followed by the `earlier` ones that they no longer mount.
    func hostPathUses(after earlier: [HostPathUse]) -> [HostPathUse] {
        guard rollout != nil || app.services.contains(where: { !$0.dataMounts.isEmpty }) else { return earlier }
        var nodes: [String: Set<String>] = [:]
        var written: Set<String> = []
        for (id, node) in assignment.entries {
            for mount in replica(id)?.service.dataMounts ?? [] {
                nodes[mount.normalSource, default: []].insert(node)
                if !mount.isReadOnly { written.insert(mount.normalSource) }
            }
        }
        let current = nodes.sorted { $0.key < $1.key }.map {
            HostPathUse(path: $0.key, nodes: $0.value.sorted(), isWritten: written.contains($0.key))
        }
        return Array((current + earlier.filter { nodes[$0.path] == nil }).prefix(HostPaths.maximumCount))
    }
}
