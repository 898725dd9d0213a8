/// An action that ``MembershipMachine`` asks its driver to perform. The driver must run effects in order.
package enum GossipEffect: Sendable, Hashable {
    /// Send the messages in one datagram.
    case send([[UInt8]], to: GossipEndpoint, hasChecksum: Bool)
    /// Send a ping over TCP. Report the connection result to ``MembershipMachine/streamConnected(sequence:_:now:)``,
    /// and an acknowledgement before the deadline to ``MembershipMachine/streamAnswered(sequence:)``.
    case pingOnStream(Ping, to: GossipEndpoint, deadline: GossipTime)
    /// Start a push/pull with a known node.
    case pushPull(with: GossipEndpoint)
    case event(GossipEvent)
    /// Deliver an application's message.
    case deliver([UInt8])
}

/// A change that the machine reports.
package enum GossipEvent: Sendable, Hashable {
    case joined(Member)
    case left(Member)
    case failed(Member)
    /// Its metadata or its address changed.
    case updated(Member)
    /// Two live nodes have one name; the other one is at `other`.
    case conflict(Member, other: GossipEndpoint)
    /// This node's leave message has reached its retransmit limit.
    case leaveSent
    /// A node is reachable over TCP but not UDP, usually because of a firewall or an MTU problem.
    case datagramsLost(Member)
    /// This process was paused, or the host suspended, for the given time.
    case slept(Duration)
}
