package import StellarCore
import StellarPlanning
package import StellarState
import StellarStore

/// Resolves an app, service or replica name to a running replica and its node.
package struct ReplicaSearch: Sendable {
    /// A running replica.
    package struct Found: Sendable, Hashable {
        package var id: ContainerID
        package var node: String
    }

    package var own: String
    package var cache: LiveAppCache

    package init(own: String, cache: LiveAppCache) {
        self.own = own
        self.cache = cache
    }

    /// - Throws: `StellarError` with `invalidArgument`.
    static func selections(_ names: [String]) throws -> [Selection] {
        guard !names.isEmpty else { throw StellarError(.invalidArgument, "an app name is required") }
        return try names.map { name in
            guard let selection = Selection(name) else {
                let advice = "names use lower case and hyphens instead of underscores, as shown by \(Remedy("ps"))"
                throw StellarError(
                    .invalidArgument,
                    "\(quoted(name)) is not APP, APP.SERVICE or APP.SERVICE.REPLICA; \(advice)"
                )
            }
            return selection
        }
    }

    /// - Parameters:
    ///   - name: A replica, service or app. For a service or app, any running replica matches, and one on this node is
    ///     preferred.
    ///   - node: The node to search; empty for all nodes.
    ///   - includesIdle: Whether a replica without a process matches, if none is running.
    /// - Throws: `StellarError` if no running replica matches.
    package func find(_ name: String, on node: String, includesIdle: Bool = false) async throws -> Found {
        let selection = try Self.selections([name])[0]
        if let found = try? known(name, selection, on: node) { return found }
        // A deploy on another node may have returned before gossip has brought the replica's status here.
        let placed = cache.current.apps[selection.app]?.assignment.entries.filter { selection.contains($0.slot) }
        await cache.store.sync(with: Set((placed ?? []).map(\.node)).subtracting([own]).sorted())
        cache.refresh(selection.app)
        do {
            return try known(name, selection, on: node)
        } catch  where includesIdle {
            guard let found = idle(selection, on: node) else { throw error }
            return found
        }
    }

    private func idle(_ selection: Selection, on node: String) -> Found? {
        guard let desired = cache.current.apps[selection.app] else { return nil }
        let placed: [Found] = desired.replicas.filter { $0.declared.job == nil }.compactMap { replica in
            replica.node.map { Found(id: replica.id, node: $0) }
        }
        return (placed + desired.stoppedContainers.map { Found(id: $0.key, node: $0.value.node) })
            .filter { selection.contains($0.id) && (node.isEmpty || $0.node == node) }.min { $0.id < $1.id }
    }

    private func known(_ name: String, _ selection: Selection, on node: String) throws -> Found {
        guard let desired = cache.current.apps[selection.app] else {
            throw StellarError(.notFound, "application \(selection.app) not found")
        }
        let assigned = desired.assignment.entries.filter { selection.contains($0.slot) }
        guard !assigned.isEmpty else {
            let isStopped: Bool =
                selection.service.map { cache.current.apps[selection.app]?.override(of: $0).isStopped == true } ?? false
            let reason: String =
                isStopped
                ? "is stopped; use \(Remedy("run", name, "COMMAND")), or start it" : "not found, or it has 0 replicas"
            throw StellarError(.notFound, "\(name) \(reason)")
        }
        let running = assigned.map(\.slot).flatMap { id in
            Set([own, desired.assignment[id], desired.moves[id]?.from].compactMap { $0 }).filter {
                isRunning(id, on: $0)
            }
            .map { Found(id: id, node: $0) }
        }.filter { node.isEmpty || $0.node == node }
        guard
            let found = running.min(by: { ($0.node == own ? 0 : 1, $0.id) < ($1.node == own ? 0 : 1, $1.id) })
        else {
            let place = node.isEmpty ? "" : " on \(node)"
            throw StellarError(
                .failedPrecondition,
                "no running replica of \(name)\(place); see: \(Remedy("why", name))"
            )
        }
        return found
    }

    private func isRunning(_ id: ContainerID, on node: String) -> Bool {
        cache.store.status(of: id, on: node)?.state == .known(.running)
    }
}
