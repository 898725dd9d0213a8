/// Backoff settings and limits for reconnecting to lost peers. The defaults suit clusters of a few hundred nodes.
package struct RejoinConfiguration: Sendable, Hashable {
    /// The delay between the first attempt and the second: long enough for a restarting peer to come up.
    package var firstDelay = Duration.seconds(1)
    /// The factor by which the delay grows after each failure, up to ``longestDelay``.
    package var factor = 2
    /// The maximum delay between attempts, which determines how quickly a network partition heals. With `p` separated
    /// pairs of nodes, the first pair reconnects after about `1/p` of this time. The default matches Serf's.
    package var longestDelay = Duration.seconds(30)
    /// Replaces ``longestDelay`` on a metered node. The other nodes still look for that node at the usual rate.
    package var longestMeteredDelay = Duration.seconds(600)
    /// The maximum fraction, from 0 to 1, by which each delay is randomly shortened so that nodes do not retry in
    /// lockstep.
    package var jitter = 0.5
    /// The maximum number of concurrent attempts. Further attempts wait, which bounds the number of open sockets.
    package var maximumAttempts = 32
    /// The average time between attempts at the maximum rate. It prevents a forged member list from triggering a burst
    /// of connections.
    package var spacing = Duration.milliseconds(50)
    /// The maximum number of remembered nodes. Nodes that left are evicted first, then the least recently seen. The
    /// default takes about 0.5 MB in memory and on disk.
    package var maximumKnown = 4096
    /// How long a node that left is remembered and listed (Serf's `tombstone_timeout`). Dead nodes do not expire: they
    /// are retried until an operator removes them.
    package var leftRetention = Duration.seconds(24 * 3600)

    package init() {}
}
