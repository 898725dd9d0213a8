package import StellarCore

// The state of a node and of its peers at one moment.

/// The local view of one cluster member.
public struct MemberStatus: Sendable, Hashable {
    /// The member's name, unique in the cluster.
    public var name: String
    /// The address that the member advertises.
    public var endpoint: GossipEndpoint
    /// The member's application metadata, at most 512 bytes.
    public var metadata: [UInt8]
    /// Whether the member is alive, as far as this node knows.
    public var state: NodeState
    /// Whether this member is the local node.
    public var isSelf: Bool
    /// The time since the member entered its current state.
    public var stateAge: Duration
    /// The time since the member was last seen alive. Zero while it is alive.
    public var lastSeen: Duration
    /// The endpoint of another live node that uses the same name, if any.
    public var conflict: GossipEndpoint?
    package var distance = NodeDistance()

    /// Whether the member takes part in the cluster: its state is `alive` or `suspect`.
    public var isPresent: Bool { state == .alive || state == .suspect }
}

/// A membership change or local event reported by ``GossipNode/events()``.
public enum GossipNodeEvent: Sendable, Hashable {
    /// Another node joined, or returned after it failed or left.
    case joined(MemberStatus)
    /// A node left gracefully. This node reports its own departure too.
    case left(MemberStatus)
    /// A node was declared dead. This node keeps trying to reconnect to it.
    case failed(MemberStatus)
    /// A node's metadata or address changed.
    case updated(MemberStatus)
    /// Two live nodes have one name; the other one is at `other`.
    case conflict(MemberStatus, other: GossipEndpoint)
    /// This process was paused, or the host suspended, for the given time. Peers are not suspected because of the gap.
    case resumed(after: Duration)
}

/// The connection status of a configured or previously seen peer.
public struct PeerStatus: Sendable, Hashable {
    /// The configured address, or the last address of a known node.
    public var address: String
    /// The name of a known node, or nil for a configured peer.
    public var name: String?
    package var isDeclared: Bool
    /// Whether the address belongs to a live member or to this node, so that no connection attempt is needed.
    public var isReached: Bool
    /// The endpoints that the address resolved to in the last attempt.
    package var endpoints: [GossipEndpoint]
    package var attempts: Int
    /// How long ago the last attempt started.
    package var lastAttempt: Duration?
    /// How long ago a peer last responded there.
    package var lastSuccess: Duration?
    /// Why the last attempt failed; nil if it did not.
    public var lastError: String?
    /// Time until the next attempt; nil while an attempt runs, or if none is needed.
    public var nextAttempt: Duration?
}

/// The UDP round-trip time to a node.
package struct RoundTripStatus: Sendable, Hashable {
    package var name: String
    package var roundTrip: RoundTrip
}

/// Cumulative event and drop counters for a node.
package struct GossipNodeCounters: Sendable, Hashable {
    package var machine = GossipCounters()
    package var drops: [DropReason: Int] = [:]
}
