/// Cumulative event and drop counters for a ``MembershipMachine``.
package struct GossipCounters: Sendable, Hashable {
    /// Alive messages with an invalid address or version range, or that the application rejected.
    package var unsoundClaims = 0
    /// Suspect and dead messages about unknown nodes.
    package var unknownNodes = 0
    /// Messages with an earlier incarnation than the known one.
    package var staleClaims = 0
    /// Pings for another node.
    package var misdirectedPings = 0
    /// Acknowledgements and nacks that no probe waits for, or that came too late.
    package var unexpectedAnswers = 0
    /// Indirect ping requests rejected because of ``MembershipMachine/maximumRelays``.
    package var refusedRelays = 0
    /// New nodes rejected because of a limit such as ``MembershipMachine/maximumMembers``.
    package var refusedMembers = 0
    package var probes = 0
    package var failedProbes = 0
    /// How often this node refuted its own death or suspicion.
    package var refutations = 0
    package var conflicts = 0
    /// The number of times this node resumed from a pause or suspend.
    package var sleeps = 0
}
