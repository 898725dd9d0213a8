package import StellarSystem

/// Schedules probes, exchanges, acknowledgements and tombstone purges.
extension StoreMachine {
    /// The time at which to call ``advance(now:using:)``. A node without live peers only purges.
    package var deadline: MonotonicTime {
        guard !alive.isEmpty else { return nextPurge }
        var earliest = min(nextPurge, nextProbe)
        if let due = plan.due { earliest = min(earliest, due) }
        if let due = seenDue.values.min() { earliest = min(earliest, due) }
        if let watched { earliest = min(earliest, watched.at) }
        return earliest
    }

    /// Runs the work that is due.
    package mutating func advance(now: StoreTime, using random: inout some RandomNumberGenerator) {
        if now.monotonic >= nextPurge {
            nextPurge = now.monotonic + configuration.purgeInterval
            effects.append(.store(.age))
            checkLead(now: now)
        }
        guard !alive.isEmpty else { return }
        reportSeen(now: now)
        resend(now: now, using: &random)
        if now.monotonic >= nextProbe { probe(now: now, using: &random) }
        guard let wanted = plan.take(now: now.monotonic), !wanted.isForGap || isBehind,
            let peer = wanted.peer.flatMap({ alive.contains($0) ? $0 : nil }) ?? partner(among: alive, using: &random)
        else { return }
        plan.began(with: peer, next: now.monotonic + configuration.exchangeInterval)
        effects.append(.exchange(with: peer, isFull: wanted.isFull))
    }

    private mutating func reportSeen(now: StoreTime) {
        for (node, due) in seenDue.sorted(by: { $0.key < $1.key }) where due <= now.monotonic {
            seenDue[node] = nil
            seenSent[node] = now.monotonic
            seenNumber += 1
            let seen = StoreSeen(
                node: name,
                life: life,
                number: seenNumber,
                upTo: vector[node],
                own: vector[name],
                clock: now.unixMilliseconds
            )
            effects.append(.send(StoreMessage.seen(seen).encoded(), to: node))
        }
    }

    private mutating func probe(now: StoreTime, using random: inout some RandomNumberGenerator) {
        // Add jitter, so that nodes do not probe in lockstep.
        probeWait = min(probeWait * 2, configuration.probeAtRest)
        nextProbe = now.monotonic + probeWait + jitter(configuration.probeAfterChange, using: &random)
        // Every pair of nodes must compare now and then, or they could not purge tombstones.
        let includesMetered = now.monotonic >= nextMeteredProbe
        if includesMetered { nextMeteredProbe = now.monotonic + configuration.meteredProbeInterval }
        let candidates = includesMetered ? alive : alive.filter { !isLinkMetered(to: $0) }
        let target = probeTarget.flatMap { alive.contains($0) ? $0 : nil } ?? partner(among: candidates, using: &random)
        probeTarget = nil
        guard let target else { return }
        counters.probes += 1
        let floor = purged.greatest
        let probe = StoreProbe(
            node: name,
            vector: vector.digest,
            living: contents.digest,
            tombstones: contents.tombstoneDigest(after: floor),
            floor: floor,
            clock: now.unixMilliseconds
        )
        effects.append(.send(StoreMessage.probe(probe).encoded(), to: target))
    }

    /// Picks a live node to sync with. Every second pick is a node that is known to have a store, because a gossip
    /// member may be other software or forged.
    private mutating func partner(among nodes: [String], using random: inout some RandomNumberGenerator) -> String? {
        takesProven.toggle()
        let proven = takesProven ? nodes.filter(hasStore) : []
        return (proven.isEmpty ? nodes : proven).randomElement(using: &random)
    }

    func hasStore(_ node: String) -> Bool { members[node] != nil || known[node] != nil }

    // MARK: Exchanges

    package var failedExchangesInARow: Int { plan.failures }

    /// The maximum number of consecutive exchanges to fetch missing writes.
    private static let maximumGaps = 8

    /// Creates the caller's side of an exchange, after ``StoreEffect/exchange(with:isFull:)``.
    package func exchange(with peer: String, isFull: Bool) -> StoreExchange {
        StoreExchange(self, peer: peer, isFull: isFull)
    }

    /// Creates the called node's side of an exchange.
    package func exchange() -> StoreExchange {
        StoreExchange(self, peer: nil, isFull: false)
    }

    /// Ends an exchange; called once for each, whether or not it failed.
    package mutating func exchangeEnded(
        _ exchange: StoreExchange,
        failed: Bool,
        now: StoreTime,
        using random: inout some RandomNumberGenerator
    ) {
        if exchange.isCaller { plan.ended(failed: failed) }
        counters.exchanges += 1
        passOnLearnt()
        guard !failed, let outcome = exchange.outcome else {
            counters.failedExchanges += 1
            guard exchange.isCaller else { return }
            // Retry with any node, since another one may be reachable.
            let wait = Backoff(from: configuration.exchangeInterval, to: configuration.longestRetry).delay(
                failures: plan.failures + 1
            )
            plan.want(nil, at: now.monotonic + wait, isFull: exchange.wantedFull)
            return
        }
        // If a node lost its disk and has written since, its stamps do not reveal the missing earlier writes. The
        // digests differ in that case, and a full exchange follows.
        if outcome.areEqual || outcome.isFull { isSynced = true }
        // The peer may have lost data, if it had more before it restarted.
        let isWhole = !outcome.theirs.covers(exchange.knownBefore[outcome.peer] ?? VersionVector())
        learn(outcome.both, of: outcome.peer, isWhole: isWhole)
        if outcome.isFull { counters.fullExchanges += 1 }
        if outcome.areEqual {
            if outcome.isFull { plan.fruitless = 0 }
        } else {
            counters.differences += 1
            let backoff = Backoff(from: configuration.fullInterval, to: configuration.longestFullInterval)
            let wait = outcome.isFull ? backoff.delay(failures: plan.fruitless + 1) : .zero
            if outcome.isFull { plan.fruitless += 1 }
            let at = now.monotonic + wait
            if exchange.isCaller { plan.want(outcome.peer, at: at, isFull: true) }
        }
        plan.gaps = isBehind ? plan.gaps + 1 : 0
        // No reachable node has the missing writes. If one appears, probes will find it.
        if plan.gaps >= Self.maximumGaps { ahead = VersionVector() }
        if isBehind { plan.want(nil, at: now.monotonic + configuration.gapTimeout, isForGap: true) }
        if exchange.isCaller { nextProbe = min(nextProbe, now.monotonic + configuration.probeAfterChange) }
    }
}
