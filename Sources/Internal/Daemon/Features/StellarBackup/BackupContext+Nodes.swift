import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarSystem

// After a short partition, gossip still lists a live node as suspect, or even as down. That must not make a backup partial,
// leave an app stopped in the middle of a restore, or move its volumes to another node.
extension BackupContext {
    /// How long a node gets to refute its failure. That takes a few probe intervals.
    private static let refutationLimit = Duration.seconds(10)
    /// Gossip has no event for the end of a suspicion.
    private static let doubtPollInterval = Duration.milliseconds(250)

    /// The nodes that a restore can use, with their volumes of an app.
    func placementInput(restoring app: App) async throws -> PlacementInput {
        let cache = apps.context.cache
        let assigned = cache.current.apps[app.name]?.assignment.entries.map(\.node) ?? []
        let used = Set(assigned).union(cache.volumeCatalog(of: app.name).homes.values)
        // An app that is on no node yet may need any of them.
        try await waitWhileInDoubt { node in
            used.isEmpty || used.contains(node.id) || app.services.contains { $0.node == node.id }
        }
        return await apps.placementInput(restoring: app)
    }

    /// Waits briefly while one of the chosen nodes is suspect, or has only just been declared down.
    func waitWhileInDoubt(about isChosen: (NodeView) -> Bool) async throws {
        let deadline = clock.now + Self.refutationLimit
        while clock.now < deadline {
            let isInDoubt = await cluster.nodes().filter(isChosen).contains {
                $0.status == .suspect || $0.status == .dead && $0.lastSeen < Self.refutationLimit
            }
            guard isInDoubt else { return }
            try await clock.sleep(for: Self.doubtPollInterval)
        }
    }
}
