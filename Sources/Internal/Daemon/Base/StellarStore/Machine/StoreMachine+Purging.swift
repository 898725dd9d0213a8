import StellarSystem

/// Purges tombstones once no node can resurrect the entries that they deleted.
///
/// A tombstone is purged when it is old enough (``StoreAges``), every relevant member is known to have it on disk, and
/// this node has all writes that those members had made by then. Each member's clock has seen the tombstone, so its
/// later writes have later stamps. An entry that is older than a purged tombstone and not covered by the vector can
/// therefore only come from a node that was not waited for; see `take` in `+Deciding`.
extension StoreMachine {
    /// Returns the store's total uptime across daemon restarts.
    func ran(now: StoreTime) -> Duration { ages.ran + max(now.monotonic - agesWritten, .zero) }

    /// Returns the members that must receive a tombstone before it is purged.
    func waitedFor(now: StoreTime) -> [String] {
        let ran = ran(now: now)
        return members.values
            .filter { member in
                guard let lost = member.lostSince, !alive.contains(member.name) else { return true }
                return ran < lost + configuration.lostMemberLimit
            }
            .map(\.name).sorted()
    }

    /// Whether a tombstone can be purged.
    private func isSeenByAll(_ tombstone: StoreEntry, _ waitedFor: [String]) -> Bool {
        guard ages.old.covers(tombstone) else { return false }
        return waitedFor.allSatisfy { member in
            guard let theirs = known[member] else { return false }
            return theirs.covers(tombstone) && vector[member] >= theirs[member]
        }
    }

    mutating func proposePurge(now: StoreTime) {
        let waitedFor = waitedFor(now: now)
        let tombstones = contents.tombstones.filter { isSeenByAll($0, waitedFor) }
        if !tombstones.isEmpty { effects.append(.store(.purge(tombstones))) }
    }

    func purge(_ tombstones: [StoreEntry], _ transaction: inout StoreTransaction, now: StoreTime) {
        let waitedFor = waitedFor(now: now)
        for tombstone in tombstones where tombstone.isTombstone && contents[tombstone.key] == tombstone {
            // A member may have joined, or the key may have been written, since the purge was proposed.
            guard transaction.entries[tombstone.key] == nil, isSeenByAll(tombstone, waitedFor) else {
                continue
            }
            transaction.entries[tombstone.key] = .some(nil)
            let before = max(purged[tombstone.origin], transaction.purged[tombstone.origin] ?? .zero)
            transaction.purged[tombstone.origin] = max(before, tombstone.stamp)
            transaction.counters.purged += 1
        }
    }
}
