import StellarInvariants
import StellarSystem

/// Applies transactions that are on disk, and reports and forwards their entries.
extension StoreMachine {
    /// Applies a transaction that is on disk. It must be the most recently begun one.
    package mutating func commit(_ transaction: StoreTransaction, now: StoreTime) {
        invariant(follows(transaction), "a transaction that does not follow the state was committed")
        defer { invariant(holds(transaction), "the state does not hold what was committed") }
        counters += transaction.counters
        let upserts = transaction.upserts
        for entry in upserts {
            contents.put(entry)
            clock.observe(entry.stamp)
        }
        for key in transaction.removals { contents.remove(key) }
        commitVectors(transaction, now: now)
        commitMembers(transaction, now: now)
        commitQuarantine(transaction)
        if let ages = transaction.ages {
            (self.ages, agesWritten) = (ages, transaction.agesTaken ?? now.monotonic)
            proposePurge(now: now)
        }
        let changed = upserts + transaction.removed.filter { contents[$0.key] == nil }
        if !changed.isEmpty { effects.append(.changed(changed)) }
        if let run = transaction.own {
            broadcast(run)
            watchArrival(now: now)
        }
        for run in transaction.passedOn { passOn(run) }
        learnt += transaction.learnt.prefix(max(StoreLimits.learnt + 1 - learnt.count, 0))
        if !upserts.isEmpty || !transaction.vector.isEmpty {
            probeWait = configuration.probeAfterChange
            nextProbe = min(nextProbe, now.monotonic + probeWait)
        }
        if isBehind { plan.want(nil, at: now.monotonic + configuration.gapTimeout, isForGap: true) }
    }

    private mutating func commitMembers(_ transaction: StoreTransaction, now: StoreTime) {
        var outdated: [StoreMember] = []
        for (node, member) in transaction.members {
            members[node] = member
            // The node may have returned or failed while its record was being written.
            if let member, (member.lostSince == nil) != alive.contains(node) {
                outdated.append(record(of: node, now: now))
            }
        }
        if !outdated.isEmpty { effects.append(.store(.members(outdated.sorted { $0.name < $1.name }))) }
    }

    private mutating func commitVectors(_ transaction: StoreTransaction, now: StoreTime) {
        for (origin, stamp) in transaction.vector.sorted(by: { $0.key < $1.key }) {
            vector.advance(origin, to: stamp)
            clock.observe(stamp)
            late[origin]?.removeAll { $0.upTo <= stamp }
            if late[origin]?.isEmpty ?? false { late[origin] = nil }
            if origin != name, alive.contains(origin) { scheduleSeen(to: origin, now: now) }
            if !learnt.isEmpty || !transaction.learnt.isEmpty { learntFrom[origin] = stamp }
        }
        for (origin, stamp) in transaction.purged {
            purged.advance(origin, to: stamp)
            clock.observe(stamp)
        }
        for run in transaction.late where run.upTo > vector[run.origin] {
            var runs = late[run.origin] ?? []
            guard runs.count < StoreLimits.lateRuns else { continue }
            let index = runs.firstIndex { $0.previous > run.previous } ?? runs.endIndex
            runs.insert(LateRun(run), at: index)
            late[run.origin] = runs
        }
        for (origin, stamp) in transaction.ahead { ahead.advance(origin, to: stamp) }
    }

    private mutating func commitQuarantine(_ transaction: StoreTransaction) {
        if !transaction.released.isEmpty {
            let released = Set(transaction.released)
            quarantined.removeAll { released.contains($0) }
        }
        guard !transaction.quarantined.isEmpty else { return }
        quarantined += transaction.quarantined
        effects.append(.quarantined(transaction.quarantined))
    }

    // MARK: Broadcasts

    /// Broadcasts local writes, split across messages as needed. Writes that are too large are announced with a notice
    /// instead.
    private mutating func broadcast(_ run: StoreRun) {
        var part = StoreRun(origin: run.origin, previous: run.previous, upTo: run.previous, entries: [])
        let overhead = run.origin.utf8.count + 24
        var bytes = overhead
        var isTooLong = false
        for entry in run.entries {
            if overhead + entry.encodedBytes > configuration.gossipBytes {
                isTooLong = true
                passOn(part, isOwn: true)
                part = StoreRun(origin: run.origin, previous: entry.stamp, upTo: entry.stamp, entries: [])
                bytes = overhead
                continue
            }
            if bytes + entry.encodedBytes > configuration.gossipBytes {
                passOn(part, isOwn: true)
                part = StoreRun(origin: run.origin, previous: part.upTo, upTo: part.upTo, entries: [])
                bytes = overhead
            }
            bytes += entry.encodedBytes
            part.entries.append(entry)
            part.upTo = entry.stamp
        }
        passOn(part, isOwn: true)
        if isTooLong { notice(VersionVector([run.origin: run.upTo])) }
    }

    private mutating func passOn(_ run: StoreRun, isOwn: Bool = false) {
        guard !run.entries.isEmpty else { return }
        let message = StoreMessage.fresh(run).encoded()
        if isOwn {
            remember(run, message)
            sendOverMeteredLinks(message)
        }
        effects.append(.broadcast(message, about: "\(run.origin) \(run.upTo.rawValue)"))
    }

    mutating func notice(_ vector: VersionVector) {
        let message = StoreMessage.notice(holder: name, vector).encoded()
        sendOverMeteredLinks(message)
        effects.append(.broadcast(message, about: "notice \(name)"))
    }

    /// Sends one copy of a broadcast to each node that gossip leaves out. Gossip would deliver four to eight copies.
    private mutating func sendOverMeteredLinks(_ message: [UInt8]) {
        for node in alive where isLinkMetered(to: node) { effects.append(.send(message, to: node)) }
    }

    /// Forwards the results of exchanges: the entries if they fit in a message, and a notice that this node has them.
    mutating func passOnLearnt() {
        defer {
            learnt = []
            learntFrom = [:]
        }
        guard !learnt.isEmpty, !alive.isEmpty, !meteredNodes.contains(name) else { return }
        let bytes = learnt.reduce(1) { $0 + $1.encodedBytes }
        if learnt.count <= StoreLimits.learnt, bytes <= configuration.gossipBytes {
            let digest = learnt.reduce(into: StoreHash()) { $0.add($1.stamp.rawValue) }.value
            effects.append(.broadcast(StoreMessage.learnt(learnt).encoded(), about: "learnt \(digest)"))
        }
        if !learntFrom.isEmpty {
            let origins = learntFrom.sorted { $0.key < $1.key }.prefix(StoreLimits.noticed)
            notice(VersionVector(Dictionary(origins.map { ($0.key, $0.value) }) { first, _ in first }))
        }
    }

    mutating func scheduleSeen(to origin: String, now: StoreTime) {
        guard seenDue[origin] == nil else { return }
        let earliest = seenSent[origin].map { $0 + configuration.seenInterval } ?? now.monotonic
        seenDue[origin] = max(earliest, now.monotonic)
    }
}
