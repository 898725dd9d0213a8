/// A node that must receive a tombstone before the tombstone can be purged.
package struct StoreMember: Sendable, Hashable {
    package let name: String
    /// The store uptime (``StoreAges/ran``) at which the node went down or left; nil if it was alive when this was
    /// written.
    package var lostSince: Duration?

    package init(name: String, lostSince: Duration?) {
        self.name = name
        self.lostSince = lostSince
    }
}

/// Why an entry was quarantined.
package enum StoreQuarantineReason: String, Sendable, Hashable, CaseIterable {
    /// Its stamp is beyond ``StoreStamp/latest``.
    case farFuture
    /// Its origin was away for so long that any tombstone for it may have been purged.
    case perhapsDeleted
}

/// An entry that is kept and shown, but not applied.
package struct StoreQuarantined: Sendable, Hashable {
    package let entry: StoreEntry
    package let reason: StoreQuarantineReason

    package init(_ entry: StoreEntry, _ reason: StoreQuarantineReason) {
        self.entry = entry
        self.reason = reason
    }
}

/// A node's complete on-disk state.
package struct StoreImage: Sendable, Hashable {
    package var entries: [StoreEntry]
    package var vector: VersionVector
    /// For each origin, the stamp up to which its tombstones may have been purged here.
    package var purged: VersionVector
    package var members: [StoreMember]
    package var quarantined: [StoreQuarantined]
    package var ages: StoreAges
    /// The greatest stamp issued or seen, which may not appear anywhere else.
    package var latest: StoreStamp

    package init(
        entries: [StoreEntry] = [],
        vector: VersionVector = VersionVector(),
        purged: VersionVector = VersionVector(),
        members: [StoreMember] = [],
        quarantined: [StoreQuarantined] = [],
        ages: StoreAges = StoreAges(),
        latest: StoreStamp = .zero
    ) {
        self.entries = entries
        self.vector = vector
        self.purged = purged
        self.members = members
        self.quarantined = quarantined
        self.ages = ages
        self.latest = latest
    }
}
