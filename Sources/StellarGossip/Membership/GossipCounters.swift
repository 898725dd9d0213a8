/// Counters of a membership machine: dropped messages by reason, and events. They only grow.
package struct GossipCounters: Sendable, Hashable {
    /// Alive messages with an invalid range of versions or address, and those that the application refused.
    package var unsoundClaims = 0
    /// Suspect and dead messages about unknown nodes.
    package var unknownNodes = 0
    /// Messages with an earlier incarnation than the known one.
    package var staleClaims = 0
    /// Pings for another node.
    package var misdirectedPings = 0
    /// Acknowledgements and nacks that no probe waits for, or that came too late.
    package var unexpectedAnswers = 0
    /// Indirect pings beyond ``MembershipMachine/maximumRelays``.
    package var refusedRelays = 0
    /// Nodes beyond ``MembershipMachine/maximumMembers``.
    package var refusedMembers = 0
    package var probes = 0
    package var failedProbes = 0
    /// How often this node refuted its own death or suspicion.
    package var refutations = 0
    package var conflicts = 0
    /// How often this node slept.
    package var sleeps = 0
}
