import StellarSystem

/// Handles wrong wall clocks.
///
/// A clock that is ahead would advance the stamps of all nodes. Writes on different sides of a network partition would
/// then be ordered arbitrarily until real time caught up. A node therefore never issues a stamp that is far ahead of
/// every other live node's clock. If that happens anyway, because the node was alone or all clocks were wrong, the
/// nodes start a new epoch once their clocks are correct.
extension StoreMachine {
    /// The time of the next stamp: this node's wall clock, limited by the clocks of the other live nodes.
    func wall(now: StoreTime) -> UInt64 {
        guard let latest = clocks.latest(now: now.monotonic) else { return now.unixMilliseconds }
        return min(now.unixMilliseconds, latest + configuration.clockLead.wholeMilliseconds)
    }

    /// Returns how far each node's wall clock is ahead of this node's, for the nodes that have reported it.
    package func clockOffsets(now: StoreTime) -> [String: Duration] { clocks.offsets(now: now) }

    /// How far the latest stamp is ahead of all wall clocks.
    package func stampLead(now: StoreTime) -> Duration {
        let latest = max(now.unixMilliseconds, clocks.latest(now: now.monotonic) ?? 0)
        return .milliseconds(max(Int64(clock.last.milliseconds) - Int64(clamping: latest), 0))
    }

    /// Requests a new epoch if stamps have been far ahead of all clocks in two consecutive checks.
    ///
    /// All members must be present, because a disconnected node's writes would lose to every write of the new epoch,
    /// even an earlier one.
    mutating func checkLead(now: StoreTime) {
        let isAhead = stampLead(now: now) > configuration.epochLead
        defer { wasAhead = isAhead }
        guard isAhead, wasAhead, clocks.latest(now: now.monotonic) != nil || members.isEmpty,
            waitedFor(now: now).allSatisfy({ alive.contains($0) })
        else { return }
        effects.append(.store(.beginEpoch))
    }

    /// Starts a new epoch with a write, so that all nodes learn of it.
    mutating func beginEpoch(_ transaction: inout StoreTransaction, now: StoreTime) {
        clock.observe(transaction.greatest)
        // Another node may have started it in the meantime.
        guard stampLead(now: now) > configuration.epochLead, clock.beginEpoch() else { return }
        let change = StoreChange(StoreBucket.store, "epoch/\(name)", Array("\(now.unixMilliseconds)".utf8))
        _ = write([change], &transaction, now: now)
    }
}
