import StellarSystem

/// A change to the store. ``StoreMachine/begin(_:now:)`` combines one or more into a transaction.
package enum StoreInput: Sendable, Hashable {
    /// An atomic write from a local client.
    case write([StoreChange])
    /// Entries that another node sent directly.
    case take([StoreEntry])
    /// Quarantined entries that an operator accepted. This node writes them again with new stamps.
    case accept([StoreEntry])
    /// Quarantined entries that an operator dropped.
    case drop([StoreEntry])

    // The remaining cases come from ``StoreEffect/store(_:)`` or a ``StoreExchange``.

    /// Entries from gossip.
    case fresh(StoreRun)
    /// Entries from an exchange. `missedByPeer` is the newest locally purged tombstone that the peer has not seen.
    case exchanged([StoreEntry], missedByPeer: StoreStamp?)
    /// An exchange has delivered all of its entries.
    case caughtUp(StoreCatchUp)
    /// Tombstones to purge.
    case purge([StoreEntry])
    case members([StoreMember])
    case forget(String)
    /// Updates the stored ages.
    case age
    /// Starts a new epoch, because stamps are far ahead of all clocks.
    case beginEpoch
}

/// The metadata to apply after an exchange has delivered all of a peer's entries.
package struct StoreCatchUp: Sendable, Hashable {
    /// The other node.
    var node: String
    var vector: VersionVector
    /// The other node's members.
    var members: [String]
    /// Set if the other node has purged tombstones that this node has not seen.
    var snapshot: Snapshot?

    struct Snapshot: Sendable, Hashable {
        var purged: VersionVector
        /// The greatest of those tombstones.
        var missed: StoreStamp
        /// The keys that the other node has.
        var keys: Set<StoreKey>
    }
}

/// Changes that are written to disk atomically. ``StoreMachine/commit(_:now:)`` then applies them to the machine.
package struct StoreTransaction: Sendable {
    /// The entries to insert or replace, sorted by key.
    package var upserts: [StoreEntry] {
        entries.values.compactMap { $0 }.sorted { $0.key < $1.key }
    }

    /// Keys to be removed, with their tombstones.
    package var removals: [StoreKey] { entries.filter { $0.value == nil }.keys.sorted() }

    /// The changed vector components, keyed by origin.
    package internal(set) var vector: [String: StoreStamp] = [:]
    package internal(set) var purged: [String: StoreStamp] = [:]
    /// The changed members. A nil value removes the member.
    package internal(set) var members: [String: StoreMember?] = [:]
    /// Newly quarantined entries.
    package internal(set) var quarantined: [StoreQuarantined] = []
    /// Entries that leave the quarantine.
    package internal(set) var released: [StoreQuarantined] = []
    package internal(set) var ages: StoreAges?
    /// The time at which ``ages`` was computed.
    var agesTaken: MonotonicTime?
    /// The result of each ``StoreInput/write(_:)`` and ``StoreInput/accept(_:)``, in order. Results are valid once the
    /// transaction is on disk.
    package internal(set) var written: [Result<[StoreEntry], StoreError>] = []

    /// Whether there is nothing to write to disk. An empty transaction must still be committed.
    package var isEmpty: Bool {
        entries.isEmpty && vector.isEmpty && purged.isEmpty && members.isEmpty && quarantined.isEmpty
            && released.isEmpty && ages == nil
    }

    /// The changed keys. A nil value removes the key.
    var entries: [StoreKey: StoreEntry?] = [:]
    /// Tombstones for the removed keys, for change feeds.
    var removed: [StoreEntry] = []
    /// The transaction's local writes.
    var own: StoreRun?
    /// Runs that contained something new and must be forwarded.
    var passedOn: [StoreRun] = []
    /// Runs that arrived out of order.
    var late: [StoreRun] = []
    /// For each origin, the stamp up to which writes are known to exist but are missing here.
    var ahead: [String: StoreStamp] = [:]
    var learnt: [StoreEntry] = []
    /// The greatest stamp applied so far. Later local writes in the transaction must exceed it.
    var greatest = StoreStamp.zero
    var counters = StoreCounters()
}
