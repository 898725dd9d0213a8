/// Replication statistics. The counters only increase.
package struct StoreCounters: Sendable, Hashable {
    /// Entries that replaced the local version.
    package var applied = 0
    /// Entries that were older than the local version, or already deleted.
    package var stale = 0
    /// Runs that arrived out of order.
    package var gaps = 0
    package var quarantined = 0
    package var purged = 0
    /// Messages that could not be decoded.
    package var undecodable = 0
    package var exchanges = 0
    package var failedExchanges = 0
    /// Full exchanges.
    package var fullExchanges = 0
    /// Exchanges after which the two nodes still differed.
    package var differences = 0
    package var probes = 0
    /// Resends of local writes to a node that gossip had missed.
    package var resent = 0

    static func += (left: inout StoreCounters, right: StoreCounters) {
        left.applied += right.applied
        left.stale += right.stale
        left.gaps += right.gaps
        left.quarantined += right.quarantined
        left.purged += right.purged
    }
}
