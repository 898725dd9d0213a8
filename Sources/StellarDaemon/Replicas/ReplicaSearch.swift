import StellarCore
import StellarState
import StellarStore

/// Finds the replica that a person means, and its node.
struct ReplicaSearch: Sendable {
    /// A replica that runs.
    struct Found: Sendable, Hashable {
        var id: ContainerID
        var node: String
    }

    var own: String
    var cache: LiveAppCache

    /// - Throws: ``ClusterError``, InvalidArgument.
    static func selections(_ names: [String]) throws -> [Selection] {
        guard !names.isEmpty else { throw ClusterError(.invalidArgument, "there is no name of an app") }
        return try names.map { name in
            guard let selection = Selection(name) else {
                let advice = "names are in lower case, with dashes instead of _, as sctl ps shows them"
                throw ClusterError(
                    .invalidArgument,
                    "\(quoted(name)) is not APP, APP.SERVICE or APP.SERVICE.REPLICA; \(advice)"
                )
            }
            return selection
        }
    }

    /// - Parameters:
    ///   - name: a replica; of a service or an app, any that runs, one of this node first.
    ///   - node: only a replica of this node; empty is any.
    /// - Throws: ``ClusterError`` that names what is missing.
    func find(_ name: String, on node: String) throws -> Found {
        let selection = try Self.selections([name])[0]
        guard let desired = cache.current.apps[selection.app] else {
            throw ClusterError(.notFound, "application \(selection.app) not found")
        }
        let assigned = desired.assignment.entries.filter { selection.contains($0.slot) }
        guard !assigned.isEmpty else { throw ClusterError(.notFound, "\(name) not found, or it has 0 replicas") }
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
            throw ClusterError(.failedPrecondition, "no replica of \(name) runs\(place); see: sctl why \(name)")
        }
        return found
    }

    private func isRunning(_ id: ContainerID, on node: String) -> Bool {
        cache.store.status(of: id, on: node)?.state == .known(.running)
    }
}
