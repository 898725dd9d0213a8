package import StellarCore
package import StellarSystem

/// A node's request for the exclusive right to run a replica.
package struct LeaseClaim: Sendable, Hashable {
    package var slot: ContainerID
    /// The requested duration of the lease. A zero duration releases the lease.
    package var term: Duration
    /// True if this renews a lease that the node already holds.
    package var isHeld = false

    package init(slot: ContainerID, term: Duration, isHeld: Bool = false) {
        self.slot = slot
        self.term = term
        self.isHeld = isHeld
    }
}

/// Asks other nodes for leases.
package protocol LeaseBackend: Sendable {
    /// Sends the claims to all other reachable nodes.
    ///
    /// - Parameter sent: The send time on this node's clock, so that a delayed request cannot override a newer one.
    /// - Returns: For each node that responded, the replicas whose lease it refused. Each replica maps to the node that holds
    ///   the lease, or to "" if the holder is unknown.
    func claim(_ claims: [LeaseClaim], sent: MonotonicTime) async -> [String: [ContainerID: String]]
    /// The other nodes that gossip reports as alive.
    func livePeers() async -> [String]
}
