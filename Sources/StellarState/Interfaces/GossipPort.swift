package import StellarGossip

/// What the daemon needs of gossip. ``NodeGossip`` is the real one; tests set the members themselves.
package protocol GossipPort: Sendable {
    /// All known nodes with this one: dead nodes until they are forgotten, left nodes for a day.
    func members() async -> [ClusterMember]
    /// Yields whenever a node joins, leaves, fails or changes its metadata. It does not yield when a node becomes suspect.
    func changes() -> any AsyncSequence & Sendable
    /// Configured and remembered peers.
    func peers() async -> [JoinAddress]
    /// Round trips of this node's own pings, by the name of the other node.
    func roundTrips() async -> [String: Duration]
    /// - Throws: ``ClusterError``: NotFound; FailedPrecondition for a node that is alive.
    func forget(_ name: String) async throws
    /// Has a node probed at once that may be gone.
    func doubt(_ name: String) async
    /// Leaves the cluster: sends the leave message, and takes no part any more.
    func leave() async
    /// What does not work, in words.
    func problems() async -> [String]
    /// Changes the keys that packets are encrypted with, at once.
    func change(_ change: KeyChange, _ key: GossipKey) async throws
}

/// What can be done with a key on one node.
package enum KeyChange: Sendable, Hashable {
    /// Decrypt with it.
    case add
    /// Encrypt with it.
    case use
    case remove
}

/// A node, as gossip has it.
package struct ClusterMember: Sendable, Hashable {
    package enum State: String, Sendable, Hashable {
        case alive, suspect, dead, left
    }

    package var name: String
    /// `host:port` of its gossip.
    package var address: String
    /// See ``NodeAnnouncement``.
    package var metadata: [UInt8] = []
    package var state = State.alive
    /// How long ago it was last known to be alive.
    package var lastSeen = Duration.zero
    /// `host:port` of the gossip of a second live node with this name.
    package var conflict: String?
    package var isSelf = false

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

/// An address that this node joins, or tries to.
package struct JoinAddress: Sendable, Hashable {
    /// As it was declared, or `host:port` of a node that was known once.
    package var address: String
    package var isDeclared = false
    /// The node that is there, where that is known.
    package var node: String?
    /// A live node has this address, so no attempt is needed.
    package var isReached = false
    package var failures = 0
    package var lastError: String?
    /// Ago.
    package var lastSuccess: Duration?
    package var lastTry: Duration?
    /// From now.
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
