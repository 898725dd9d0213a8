/// Builds transactions. Only the clock changes here, so a transaction that cannot be written has no effect.
extension StoreMachine {
    /// Builds a transaction from the inputs, in order.
    package mutating func begin(_ inputs: [StoreInput], now: StoreTime) -> StoreTransaction {
        var transaction = StoreTransaction()
        for input in inputs {
            switch input {
            case .write(let changes): transaction.written.append(write(changes, &transaction, now: now))
            case .take(let entries): for entry in entries { take(entry, &transaction) }
            case .accept(let entries): transaction.written.append(accept(entries, &transaction, now: now))
            case .drop(let entries): release(&transaction) { entries.contains($0.entry) }
            case .fresh(let run): take(run, &transaction, now: now)
            case .exchanged(let entries, let missed):
                for entry in entries {
                    let verdict = take(entry, &transaction, missedBySender: missed, isExchange: true)
                    if verdict == .taken { transaction.learnt.append(entry) }
                }
            case .caughtUp(let result): catchUp(result, &transaction, now: now)
            case .purge(let tombstones): purge(tombstones, &transaction, now: now)
            case .members(let changed): for member in changed { transaction.members[member.name] = member }
            case .forget(let node): if !alive.contains(node) { transaction.members[node] = .some(nil) }
            case .age:
                transaction.ages = ages.advanced(to: ran(now: now), vector, generation: configuration.tombstoneAge)
                transaction.agesTaken = now.monotonic
            case .beginEpoch: beginEpoch(&transaction, now: now)
            }
        }
        trimQuarantine(&transaction)
        return transaction
    }

    // MARK: State including the pending transaction

    private func held(_ key: StoreKey, _ transaction: StoreTransaction) -> StoreEntry? {
        transaction.entries[key] ?? contents[key]
    }

    private func upTo(_ origin: String, _ transaction: StoreTransaction) -> StoreStamp {
        transaction.vector[origin] ?? vector[origin]
    }

    private func put(_ entry: StoreEntry, _ transaction: inout StoreTransaction) {
        transaction.entries[entry.key] = .some(entry)
        transaction.greatest = max(transaction.greatest, entry.stamp)
        transaction.counters.applied += 1
        // Release quarantined entries that this entry confirms or supersedes.
        release(&transaction) { item in
            item.entry.key == entry.key && (item.entry == entry || entry.supersedes(item.entry))
        }
    }

    /// Advances the vector, including over buffered runs that are now in order.
    private func advance(_ origin: String, to stamp: StoreStamp, _ transaction: inout StoreTransaction) {
        // Limit the origins: names can be forged, and a vector that exceeds the message size would break all exchanges.
        let isKnown = upTo(origin, transaction) > .zero || origin == name
        guard isKnown || vector.count + transaction.vector.count < StoreLimits.origins else { return }
        var reached = max(upTo(origin, transaction), stamp)
        let waiting = (late[origin] ?? []) + transaction.late.filter { $0.origin == origin }.map { LateRun($0) }
        for run in waiting.sorted(by: { $0.previous < $1.previous }) where run.previous <= reached {
            reached = max(reached, run.upTo)
        }
        if reached > vector[origin] { transaction.vector[origin] = reached }
        transaction.greatest = max(transaction.greatest, reached)
    }

    // MARK: Local writes

    mutating func write(
        _ changes: [StoreChange],
        _ transaction: inout StoreTransaction,
        now: StoreTime
    ) -> Result<[StoreEntry], StoreError> {
        guard !changes.isEmpty else { return .success([]) }
        do throws(StoreError) {
            for change in changes { try change.check() }
            guard contents.count + transaction.entries.count + changes.count <= StoreLimits.entries else { throw .full }
            clock.observe(transaction.greatest)
            var entries: [StoreEntry] = []
            for change in changes {
                guard let stamp = clock.next(wall: wall(now: now)) else { throw .clock }
                entries.append(StoreEntry(change.key, change.value, stamp: stamp, origin: name))
            }
            // The clock is ahead of all stored and pending entries, so these writes win.
            for entry in entries { put(entry, &transaction) }
            if let last = entries.last?.stamp {
                if transaction.own == nil {
                    let previous = upTo(name, transaction)
                    transaction.own = StoreRun(origin: name, previous: previous, upTo: previous, entries: [])
                }
                transaction.own?.entries += entries
                transaction.own?.upTo = last
                transaction.vector[name] = last
            }
            return .success(entries)
        } catch {
            return .failure(error)
        }
    }

    // MARK: Remote writes

    /// Applies one entry if it is newer than the local one.
    ///
    /// The hard case is a key with no local entry, or only an old tombstone. The incoming entry is either new, or was
    /// deleted by a tombstone that has since been purged. In an exchange, the sender's vector decides:
    /// - If the sender has seen all tombstones that were purged here (`missedBySender` is nil), the entry is live.
    /// - If the entry is newer than `missedBySender`, it is live.
    /// - If the local vector covers the entry, it was here before and has been deleted.
    /// - Otherwise its origin was away for so long that tombstones were not kept for it. The entry is quarantined,
    ///   because there is no way to tell whether it was deleted.
    ///
    /// - Parameter isExchange: Whether the entry came from an exchange. Gossip carries no vector, so doubtful entries
    ///   are left to an exchange.
    @discardableResult
    private func take(
        _ entry: StoreEntry,
        _ transaction: inout StoreTransaction,
        missedBySender missed: StoreStamp? = nil,
        isExchange: Bool = false
    ) -> Verdict {
        guard entry.stamp.isPossible else {
            quarantine(entry, .farFuture, &transaction)
            return .quarantined
        }
        let held = held(entry.key, transaction)
        if let held, !entry.supersedes(held) {
            transaction.counters.stale += 1
            return .stale
        }
        let doubt = isExchange ? missed : max(purged.greatest, transaction.purged.values.max() ?? .zero)
        // A tombstone that is older than a purged one says nothing about the writes between the two.
        let isOpen = held.map { held in held.isTombstone && held.stamp <= doubt ?? .zero } ?? true
        if let doubt, entry.stamp <= doubt, isOpen {
            if upTo(entry.origin, transaction) >= entry.stamp {
                transaction.counters.stale += 1
                return .stale
            }
            // Deleting a key that does not exist here is harmless.
            guard !entry.isTombstone else {
                put(entry, &transaction)
                return .taken
            }
            guard isExchange else {
                transaction.ahead[entry.origin] = max(transaction.ahead[entry.origin] ?? .zero, entry.stamp)
                return .doubtful
            }
            quarantine(entry, .perhapsDeleted, &transaction)
            return .quarantined
        }
        put(entry, &transaction)
        return .taken
    }

    private enum Verdict {
        case taken
        case stale
        case quarantined
        /// The entry may have been deleted, so an exchange must decide.
        case doubtful
    }

    private func take(_ run: StoreRun, _ transaction: inout StoreTransaction, now: StoreTime) {
        let verdicts = run.entries.map { take($0, &transaction) }
        guard run.upTo.isPossible else { return }
        var isNew = verdicts.contains(.taken)
        let reached = upTo(run.origin, transaction)
        // Names can be forged, so ignore an empty run from an unknown node. An exchange delivers what others know about
        // it.
        guard reached > .zero || !run.entries.isEmpty else { return }
        if run.upTo > reached {
            let isWhole = !verdicts.contains(.doubtful)
            if isWhole, run.previous <= reached {
                if reached == .zero { count(run.origin, &transaction, now: now) }
                advance(run.origin, to: run.upTo, &transaction)
                isNew = isNew || upTo(run.origin, transaction) > reached
            } else {
                transaction.counters.gaps += 1
                transaction.ahead[run.origin] = max(transaction.ahead[run.origin] ?? .zero, run.upTo)
                if isWhole { transaction.late.append(run) }
            }
        }
        if isNew { transaction.passedOn.append(run) }
    }

    private func catchUp(_ result: StoreCatchUp, _ transaction: inout StoreTransaction, now: StoreTime) {
        if let snapshot = result.snapshot { apply(snapshot, result.vector, &transaction) }
        for (origin, stamp) in result.vector.all where stamp.isPossible && stamp > upTo(origin, transaction) {
            advance(origin, to: stamp, &transaction)
        }
        for member in [result.node] + result.members { count(member, &transaction, now: now) }
    }

    /// Adds a node as a member, because it has written, taken part in an exchange, or is listed by another member.
    private func count(_ node: String, _ transaction: inout StoreTransaction, now: StoreTime) {
        guard node != name, members[node] == nil, transaction.members[node] == nil,
            members.count + transaction.members.count < StoreLimits.members
        else { return }
        transaction.members[node] = record(of: node, now: now)
    }

    /// Applies a snapshot. A local entry that the peer's vector covers but the peer lacks was deleted, and its
    /// tombstone purged. An entry that the peer neither covers nor has may have been deleted.
    private func apply(
        _ snapshot: StoreCatchUp.Snapshot,
        _ theirs: VersionVector,
        _ transaction: inout StoreTransaction
    ) {
        for entry in contents.allLiving.sorted(by: { $0.key < $1.key }) where entry.stamp <= snapshot.missed {
            guard !snapshot.keys.contains(entry.key), held(entry.key, transaction) == entry else { continue }
            transaction.entries[entry.key] = .some(nil)
            transaction.removed.append(StoreEntry(entry.key, nil, stamp: entry.stamp, origin: entry.origin))
            if !theirs.covers(entry) { quarantine(entry, .perhapsDeleted, &transaction) }
        }
        for (origin, stamp) in snapshot.purged.all where stamp > purged[origin] && stamp.isPossible {
            transaction.purged[origin] = max(transaction.purged[origin] ?? .zero, stamp)
        }
    }

    // MARK: Quarantine

    /// - Returns: The entries written. Entries that are no longer quarantined are skipped.
    private mutating func accept(
        _ entries: [StoreEntry],
        _ transaction: inout StoreTransaction,
        now: StoreTime
    ) -> Result<[StoreEntry], StoreError> {
        let released = Set(transaction.released)
        let accepted = quarantined.filter { !released.contains($0) && entries.contains($0.entry) }.map(\.entry)
        // For entries with the same key, the later one wins as usual.
        let inOrder = accepted.sorted { $1.supersedes($0) }
        let outcome = write(inOrder.map { StoreChange($0.key, $0.value) }, &transaction, now: now)
        if case .success = outcome { release(&transaction) { accepted.contains($0.entry) } }
        return outcome
    }

    private func quarantine(
        _ entry: StoreEntry,
        _ reason: StoreQuarantineReason,
        _ transaction: inout StoreTransaction
    ) {
        let item = StoreQuarantined(entry, reason)
        guard !quarantined.contains(item), !transaction.quarantined.contains(item) else { return }
        transaction.quarantined.append(item)
        transaction.counters.quarantined += 1
    }

    private func release(_ transaction: inout StoreTransaction, where condition: (StoreQuarantined) -> Bool) {
        transaction.quarantined.removeAll(where: condition)
        for item in quarantined where condition(item) && !transaction.released.contains(item) {
            transaction.released.append(item)
        }
    }

    /// Enforces the quarantine limits by dropping the oldest entries.
    private func trimQuarantine(_ transaction: inout StoreTransaction) {
        guard !transaction.quarantined.isEmpty else { return }
        let released = Set(transaction.released)
        let all = quarantined.filter { !released.contains($0) } + transaction.quarantined
        var (count, bytes) = (0, 0)
        for item in all.reversed() {
            count += 1
            bytes += item.entry.encodedBytes
            guard count > StoreLimits.quarantined || bytes > StoreLimits.quarantinedBytes else { continue }
            if let index = transaction.quarantined.firstIndex(of: item) {
                transaction.quarantined.remove(at: index)
            } else {
                transaction.released.append(item)
            }
        }
    }
}

extension StoreMachine.LateRun {
    init(_ run: StoreRun) { self.init(previous: run.previous, upTo: run.upTo) }
}
