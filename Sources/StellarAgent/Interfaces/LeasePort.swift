package import StellarCore
package import StellarSystem

/// A slot that is to run on no other node, as its node asks all others for it.
package struct LeaseClaim: Sendable, Hashable {
    package var slot: ContainerID
    /// For how long who grants it grants it to no other node; zero gives it back.
    package var term: Duration
    /// The node has it already.
    package var isHeld = false

    package init(slot: ContainerID, term: Duration, isHeld: Bool = false) {
        self.slot = slot
        self.term = term
        self.isHeld = isHeld
    }
}

/// Asks other nodes for leases.
package protocol LeasePort: Sendable {
    /// Asks all other nodes that can be reached.
    ///
    /// - Parameter sent: By this node's clock, so that a request that was on its way for long undoes no later one.
    /// - Returns: By node that responded, what it refuses: each slot with the node that has it, empty where it does not know.
    func claim(_ claims: [LeaseClaim], sent: MonotonicTime) async -> [String: [ContainerID: String]]
}
