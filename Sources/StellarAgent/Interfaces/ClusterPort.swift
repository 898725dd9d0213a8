package import StellarCore
package import StellarState

/// The agent's view of the rest of the cluster, apart from the store.
package protocol ClusterPort: Sendable {
    /// Whether this node has peers whose records it may not have received yet.
    func awaitsOthers() async -> Bool
    /// Stops sending requests to a replica, and returns when those in flight have finished or the drain timeout has passed.
    func drain(_ id: ContainerID, replica: Replica) async
    /// Announces through gossip whether this node cannot run containers. This works even if the disk is full.
    func announce(isUnfit: Bool) async
}

/// Sets up the `api`, `isolated` and `userns` settings of a service on the host.
package protocol SandboxPort: Sendable {
    /// Called before a replica's process starts. If it throws, the replica does not start.
    func prepareSandbox(for slot: Slot) async throws
}
