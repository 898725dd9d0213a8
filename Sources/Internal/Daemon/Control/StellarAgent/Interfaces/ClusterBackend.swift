package import StellarCore
package import StellarPlanning
package import StellarState

/// The agent's view of the rest of the cluster, apart from the store.
package protocol ClusterBackend: Sendable {
    /// Whether this node's store may be out of date: it has peers, but none is alive or the first sync has not finished.
    func awaitsOthers() async -> Bool
    /// Stops sending requests to a replica, and returns when those in flight have finished or the drain timeout has passed.
    func drain(_ id: ContainerID, replica: Replica) async
    /// Tells other nodes whether this node is unable to run containers (`isUnfit`). It uses gossip instead of the store, so it
    /// works even if the disk is full.
    func announce(isUnfit: Bool) async
    /// Tells all nodes, also by gossip, whether this node's replica statuses may be out of date.
    func announce(statusFault: StatusFault?) async
}

/// Sets up the `api`, `networks` and `userns` settings of a service on the host.
package protocol SandboxBackend: Sendable {
    /// Called before a replica's process starts. If it throws, the replica does not start.
    func prepareSandbox(for slot: Slot) async throws
}
