/// The store's size limits.
package enum StoreLimits {
    /// The maximum length of a bucket name in bytes.
    package static let bucket = 255
    /// The maximum length of a key in bytes: two 253-byte names with room to spare.
    package static let key = 1 << 10
    /// The maximum size of a value in bytes. An app with hundreds of services needs a tenth of this.
    package static let value = 1 << 20
    /// The maximum number of keys, including tombstones. All are kept in memory, and the store is designed for
    /// thousands.
    package static let entries = 1 << 20
    /// The maximum number of quarantined entries. Beyond it, the oldest is dropped.
    package static let quarantined = 1024
    /// The maximum total size of quarantined entries in bytes.
    package static let quarantinedBytes = 16 << 20
    /// The maximum number of nodes that have ever written. With the longest names, two version vectors fill half of an
    /// exchange message.
    package static let origins = 4096
    /// The maximum number of members, equal to the number of peers that a node remembers. With the longest names, they
    /// fill a quarter of an exchange message.
    static let members = 4096
    /// The maximum size of an exchange message in bytes. It fits the largest value, or the vectors of the largest
    /// cluster.
    package static let exchangeMessage = 4 << 20
    /// The target size of a batch of entries in bytes, unless a single entry is larger. A batch is written in one
    /// transaction, and buffered for a slow peer.
    static let exchangeBatch = 256 << 10
    /// The maximum number of out-of-order runs to buffer per origin. An exchange delivers the rest.
    static let lateRuns = 1024
    /// The maximum number of entries from an exchange to forward by gossip. They must fit in one message anyway.
    static let learnt = 64
    /// The maximum number of origins in one notice.
    static let noticed = 16
}

/// The replication settings. All nodes should use the same values.
package struct StoreConfiguration: Sendable, Hashable {
    /// The maximum size of a gossip message in bytes. With encryption, label and checksum, it fits in a 1400-byte
    /// datagram.
    package var gossipBytes = 1024
    /// The delay before a write is resent directly to nodes that have not acknowledged it, and between resends. By
    /// then, gossip has reached nearly all of thirty nodes.
    package var resendAfter = Duration.milliseconds(600)
    /// The delay from a change to the next probe. It doubles with each probe, up to ``probeAtRest``.
    package var probeAfterChange = Duration.seconds(1)
    /// The probe interval while nothing changes. A probe is about 100 bytes, and ensures that no two nodes stay out of
    /// sync.
    package var probeAtRest = Duration.seconds(15)
    /// The minimum time between a node's probes that may cross a metered link.
    package var meteredProbeInterval = Duration.seconds(30)
    /// How long to wait for gossip to deliver missing writes before an exchange fetches them.
    package var gapTimeout = Duration.milliseconds(500)
    /// The minimum time between the starts of two exchanges. At 1000 writes per second, each carries about 1000
    /// entries.
    package var exchangeInterval = Duration.seconds(1)
    /// The maximum retry delay. The delay doubles with each consecutive failure.
    package var longestRetry = Duration.seconds(30)
    /// The minimum time between full exchanges. It doubles, up to ``longestFullInterval``, each time the nodes still
    /// differ afterwards, which limits the cost of a bug.
    package var fullInterval = Duration.seconds(5)
    package var longestFullInterval = Duration.seconds(600)
    /// The minimum time between acknowledgements to the same origin.
    package var seenInterval = Duration.milliseconds(300)
    /// The minimum age (``StoreAges``) at which a tombstone is purged; it is normally purged before twice that age. A
    /// node that returns with yesterday's disk thus still receives the deletes, without a full exchange.
    package var tombstoneAge = Duration.seconds(24 * 3600)
    /// How long tombstones are kept for a member that is down or has left. A member that returns later gets a full
    /// snapshot, and its unreplicated writes are quarantined if their keys could have been deleted.
    package var lostMemberLimit = Duration.seconds(30 * 24 * 3600)
    /// The interval between tombstone purges and clock checks.
    package var purgeInterval = Duration.seconds(600)
    /// How far a stamp may be ahead of the clocks of all other live nodes. It exceeds normal clock drift plus network
    /// delay.
    package var clockLead = Duration.seconds(10)
    /// How far stamps must be ahead of all clocks to start a new epoch. Real time soon catches up with a smaller lead.
    package var epochLead = Duration.seconds(600)
    /// The key prefixes of records that their own node does not flush, because it writes them again after a crash.
    package var lazyPrefixes: [StoreKey] = []

    package init() {}

    /// Whether an input that arrived by gossip needs a flush. A tombstone always does, because other nodes purge it once this
    /// node has acknowledged it.
    func needsFlush(_ input: StoreInput) -> Bool {
        func isLazy(_ entry: StoreEntry) -> Bool {
            !entry.isTombstone
                && lazyPrefixes.contains { $0.bucket == entry.key.bucket && entry.key.key.hasPrefix($0.key) }
        }
        switch input {
        case .fresh(let run): return !run.entries.allSatisfy(isLazy)
        case .take(let entries): return !entries.allSatisfy(isLazy)
        default: return true
        }
    }
}
