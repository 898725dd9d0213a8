package import StellarCore
package import StellarGossip

/// Cluster membership through gossip. The daemon implements it in `NodeGossip`.
package protocol GossipBackend: Sendable {
    /// All known nodes, including this one. A dead node is listed until it is forgotten. A node that left is listed for one
    /// day.
    func members() async -> [ClusterMember]
    /// Yields whenever a node joins, leaves, fails or changes its metadata. It does not yield when a node becomes suspect.
    func changes() -> any AsyncSequence & Sendable
    /// The addresses through which this node joins the cluster: those in its configuration, and those of previously known
    /// nodes.
    func peers() async -> [JoinAddress]
    /// The round-trip time of this node's pings, by node name.
    func roundTrips() async -> [String: Duration]
    /// Removes a node that is dead or has left from the member list.
    ///
    /// - Throws: `StellarError`: NotFound for an unknown node, FailedPrecondition for a live one.
    func forget(_ name: String) async throws
    /// Pings the node `name` immediately instead of waiting for its turn. Call this when there is a sign that the node has
    /// failed.
    func doubt(_ name: String) async
    /// Announces that this node is leaving, and stops gossiping.
    func leave() async
    /// Adds, activates or removes a gossip encryption key on this node, with immediate effect.
    func change(_ change: KeyChange, _ key: GossipKey) async throws
}

/// An operation on one node's gossip keyring.
package enum KeyChange: Sendable, Hashable {
    /// Accept packets encrypted with the key.
    case add
    /// Encrypt outgoing packets with the key.
    case use
    case remove
}

/// A node in the gossip member list.
package struct ClusterMember: Sendable, Hashable {
    package enum State: String, Sendable, Hashable {
        case alive, suspect, dead, left
    }

    package var name: String
    /// The node's gossip address, as `host:port`.
    package var address: String
    /// The node's gossip metadata: an encoded ``NodeAnnouncement``.
    package var metadata: [UInt8] = []
    package var state = State.alive
    /// How long ago the node was last known to be alive.
    package var lastSeen = Duration.zero
    /// The gossip address of another live node that uses the same name.
    package var conflict: String?
    package var isSelf = false
    package var distance = NodeDistance()
    /// See ``NodeView/isMetered``.
    package var isMetered = false
    /// How long the node has been in its state.
    package var stateAge = Duration.zero

    package init(
        name: String,
        address: String,
        metadata: [UInt8] = [],
        state: State = State.alive,
        lastSeen: Duration = Duration.zero,
        conflict: String? = nil,
        isSelf: Bool = false
    ) {
        self.name = name
        self.address = address
        self.metadata = metadata
        self.state = state
        self.lastSeen = lastSeen
        self.conflict = conflict
        self.isSelf = isSelf
    }
}

extension [ClusterMember] {
    /// Whether this node looks for the nodes that are down. A metered node leaves that to any live node that is not metered.
    package var searchesForMissingNodes: Bool {
        !contains { $0.isSelf && $0.isMetered } || !contains { $0.state == .alive && !$0.isMetered }
    }

    /// The other members to which traffic is metered, at their end or at this node's.
    package var meteredLinks: Set<String> {
        let isMetered = contains { $0.isSelf && $0.isMetered }
        return Set(filter { !$0.isSelf && (isMetered || $0.isMetered) }.map(\.name))
    }
}

/// A peer address that this node uses to join the cluster.
package struct JoinAddress: Sendable, Hashable {
    /// The address as configured, or the `host:port` of a previously known node.
    package var address: String
    package var isDeclared = false
    /// The name of the node at this address, if known.
    package var node: String?
    /// Whether a live cluster member has this address, in which case no further join attempt is needed.
    package var isReached = false
    package var failures = 0
    package var lastError: String?
    /// How long ago the last successful join was.
    package var lastSuccess: Duration?
    package var lastTry: Duration?
    /// The time until the next attempt to join through this address.
    package var nextTry: Duration?

    package init(
        address: String,
        isDeclared: Bool = false,
        node: String? = nil,
        isReached: Bool = false,
        failures: Int = 0,
        lastError: String? = nil,
        lastSuccess: Duration? = nil,
        lastTry: Duration? = nil,
        nextTry: Duration? = nil
    ) {
        self.address = address
        self.isDeclared = isDeclared
        self.node = node
        self.isReached = isReached
        self.failures = failures
        self.lastError = lastError
        self.lastSuccess = lastSuccess
        self.lastTry = lastTry
        self.nextTry = nextTry
    }
}
