import StellarInvariants
import StellarSystem

/// The replication logic of one node's store, as a state machine without I/O.
///
/// ## Design
///
/// Every node accepts writes, and all nodes converge to the same contents. The later of two entries for a key wins
/// (``StoreEntry/supersedes(_:)``), so it does not matter in which order, how often or by which path they arrive. There
/// are three paths:
///
/// 1. **Gossip.** Writes are broadcast immediately, and each node forwards messages that contain something new. This
///    is fast but can miss nodes, so each node acknowledges writes to their origin, which resends the rest.
/// 2. **Exchanges.** Two nodes compare version vectors and send each other the missing entries (``StoreExchange``).
///    This fills the gaps that gossip leaves, and lets a node catch up.
/// 3. **Probes.** Each node periodically sends its digests to another node. If they differ, an exchange follows, and
///    if they still differ, a full exchange. Two connected nodes therefore never stay out of sync.
///
/// The machine's contents always match the disk. ``begin(_:now:)`` builds a transaction, the driver writes it, and
/// ``commit(_:now:)`` applies it, one transaction at a time. Nothing is acknowledged, forwarded or recorded in a vector
/// until it can survive a power failure.
///
/// The implementation is split into extensions: `+Deciding` (building transactions), `+Committing` (applying them),
/// `+Receiving` (messages), `+Timing` (probes and exchanges), `+Resending` (writes that gossip missed), `+Purging`
/// (tombstones), `+Clocks` (wrong wall clocks) and `+Invariants`.
package struct StoreMachine: Sendable {
    package let name: String
    package let configuration: StoreConfiguration

    // Persistent state.
    var contents = StoreContents()
    /// The stamp up to which this node has each origin's writes.
    package internal(set) var vector: VersionVector
    /// The stamp of the newest purged tombstone of each origin.
    package internal(set) var purged: VersionVector
    var members: [String: StoreMember]
    package internal(set) var ages: StoreAges
    /// The quarantined entries, oldest first.
    package internal(set) var quarantined: [StoreQuarantined]

    // In-memory state.
    var clock = StoreClock()
    var clocks = NodeClocks()
    /// Whether stamps were far ahead of all clocks at the last check.
    var wasAhead = false
    /// The time at which ``ages`` was last updated.
    var agesWritten: MonotonicTime
    /// The other live nodes, sorted by name.
    var alive: [String] = []
    /// The nodes that pay for their traffic, which may include this one. Gossip does not carry broadcasts to or from them.
    package var meteredNodes: Set<String> = []
    /// The version vector that each other node is known to have on disk.
    var known: [String: VersionVector] = [:]
    /// The last `seen` message of each node.
    var lives: [String: Life] = [:]
    /// Each origin's out-of-order runs, sorted by ``StoreRun/previous``. Their entries are stored, but the vector does
    /// not cover them yet.
    var late: [String: [LateRun]] = [:]
    /// The stamp up to which each origin's writes are known to exist.
    var ahead = VersionVector()
    /// Entries that recent exchanges delivered.
    var learnt: [StoreEntry] = []
    var learntFrom: [String: StoreStamp] = [:]
    var plan: ExchangePlan
    var nextProbe: MonotonicTime
    /// The time between two probes; it grows while nothing changes.
    var probeWait: Duration
    /// The time from which a probe may cross a metered link again.
    var nextMeteredProbe: MonotonicTime
    /// Whether the next partner must be a node that is known to have a store.
    var takesProven = false
    /// The node to probe next; nil: any.
    var probeTarget: String?
    var nextPurge: MonotonicTime
    /// When the next `seen` message to each origin is due, and when the last one was sent.
    var seenDue: [String: MonotonicTime] = [:]
    var seenSent: [String: MonotonicTime] = [:]
    /// The local writes that are waiting for acknowledgements, and the messages kept for resending.
    var watched: Watched?
    var recent: [RecentRun] = []
    let life: UInt64
    var seenNumber: UInt64 = 0
    /// Whether this node has synced with another node since it started.
    package internal(set) var isSynced = false
    package internal(set) var counters = StoreCounters()
    var effects: [StoreEffect] = []

    struct Life: Sendable {
        var life: UInt64
        var number: UInt64
    }

    struct LateRun: Sendable {
        var previous: StoreStamp
        var upTo: StoreStamp
    }

    /// - Parameters:
    ///   - name: This node's name, which is the origin of its writes.
    ///   - image: The state loaded from disk.
    package init(
        name: String,
        image: StoreImage = StoreImage(),
        configuration: StoreConfiguration = StoreConfiguration(),
        now: StoreTime,
        using random: inout some RandomNumberGenerator
    ) {
        self.name = name
        self.configuration = configuration
        vector = image.vector
        purged = image.purged
        quarantined = image.quarantined
        members = [:]
        ages = image.ages
        agesWritten = now.monotonic
        life = random.next()
        plan = ExchangePlan()
        nextProbe = now.monotonic + configuration.probeAtRest
        probeWait = configuration.probeAtRest
        nextMeteredProbe = now.monotonic
        nextPurge = now.monotonic + configuration.purgeInterval
        for entry in image.entries {
            if let held = contents[entry.key], !entry.supersedes(held) { continue }
            contents.put(entry)
            clock.observe(entry.stamp)
        }
        for (_, stamp) in image.vector.all + image.purged.all { clock.observe(stamp) }
        clock.observe(image.latest)
        // A member that was alive when this node stopped counts as lost until it joins again.
        for member in image.members where member.name != name {
            // The run time restarts from zero if its record was damaged.
            let lost = min(member.lostSince ?? ages.ran, ages.ran)
            members[member.name] = StoreMember(name: member.name, lostSince: lost)
        }
        let changed = image.members.compactMap { members[$0.name] }.filter { !image.members.contains($0) }
        if !changed.isEmpty { effects.append(.store(.members(changed.sorted { $0.name < $1.name }))) }
    }

    // MARK: Reads

    /// Returns a key's entry, or nil if the key is missing or deleted.
    package func value(_ key: StoreKey) -> StoreEntry? {
        contents[key].flatMap { $0.isTombstone ? nil : $0 }
    }

    /// Returns a key's entry, which may be a tombstone.
    package func entry(_ key: StoreKey) -> StoreEntry? { contents[key] }

    /// Returns a bucket's live entries, sorted by key.
    package func entries(_ bucket: String, prefix: String = "") -> [StoreEntry] {
        contents.entries(bucket, prefix: prefix)
    }

    /// All entries including tombstones, sorted by key.
    package var everything: [StoreEntry] { contents.all }

    /// The number of keys, including tombstones.
    package var count: Int { contents.count }
    package var tombstoneCount: Int { contents.tombstoneCount }

    /// The digest of all live entries. It is equal on nodes with the same contents.
    package var digest: UInt64 { contents.digest }

    /// Returns the digest of the tombstones after `floor`.
    package func tombstoneDigest(after floor: StoreStamp) -> UInt64 { contents.tombstoneDigest(after: floor) }

    /// The stamp of this node's last write.
    package var ownStamp: StoreStamp { vector[name] }

    /// For each node, the stamp up to which it is known to have this node's writes on disk.
    package var watermarks: [String: StoreStamp] { known.mapValues { $0[name] } }

    /// Whether this node knows of writes that it does not have yet.
    package var isBehind: Bool { !vector.covers(ahead) }

    /// Removes and returns the pending effects, in order.
    package mutating func takeEffects() -> [StoreEffect] {
        defer { effects.removeAll(keepingCapacity: true) }
        return effects
    }

    // MARK: Members

    /// Records that a node joined or came back. It may be called more than once.
    package mutating func joined(_ node: String, now: StoreTime, using random: inout some RandomNumberGenerator) {
        guard node != name else { return }
        let index = alive.firstIndex { $0 >= node } ?? alive.endIndex
        guard index == alive.endIndex || alive[index] != node else { return }
        alive.insert(node, at: index)
        invariant(zip(alive, alive.dropFirst()).allSatisfy { $0 < $1 }, "live nodes are in order, each once")
        // A node that is new to the store becomes a member with its first exchange, or its first write.
        if members[node]?.lostSince != nil {
            effects.append(.store(.members([record(of: node, now: now)])))
        }
        let soon = Duration.nanoseconds(
            Int64.random(in: 0...max(configuration.probeAfterChange.wholeNanoseconds, 0), using: &random)
        )
        if isSynced {
            // Whichever node is behind starts an exchange. If many join at once, only one is probed, and gossip informs
            // the others.
            probeTarget = node
            nextProbe = min(nextProbe, now.monotonic + soon)
        } else {
            plan.want(node, at: now.monotonic)
            nextProbe = min(nextProbe, now.monotonic + configuration.probeAtRest)
        }
        // The node may have missed this node's last acknowledgement.
        seenDue[node] = now.monotonic + soon
    }

    /// Records that a node is down or has left.
    package mutating func lost(_ node: String, now: StoreTime) {
        guard let index = alive.firstIndex(of: node) else { return }
        alive.remove(at: index)
        seenDue[node] = nil
        seenSent[node] = nil
        if probeTarget == node { probeTarget = nil }
        clocks.remove(node)
        guard members[node] != nil else { return }
        effects.append(.store(.members([record(of: node, now: now)])))
    }

    func isLinkMetered(to node: String) -> Bool { meteredNodes.contains(node) || meteredNodes.contains(name) }

    /// Returns the record that a member should have now.
    func record(of node: String, now: StoreTime) -> StoreMember {
        StoreMember(name: node, lostSince: alive.contains(node) ? nil : ran(now: now))
    }

    /// The members that are down or have left.
    package var absentMembers: [String] { members.values.filter { $0.lostSince != nil }.map(\.name).sorted() }

    /// Stops waiting for a node that is gone for good. Its writes are kept.
    package mutating func forget(_ node: String) {
        known[node] = nil
        lives[node] = nil
        effects.append(.store(.forget(node)))
    }
}

/// An action that the machine asks its driver to perform. The driver runs effects in order and makes no decisions.
package enum StoreEffect: Sendable, Hashable {
    /// Add this input to the next transaction.
    case store(StoreInput)
    /// These entries were changed by a local or remote write. A removed key is reported as a tombstone.
    case changed([StoreEntry])
    /// Gossip a message to all nodes, replacing any queued message with the same subject.
    case broadcast([UInt8], about: String)
    /// Send a message to one node.
    case send([UInt8], to: String)
    /// Start a ``StoreExchange`` with this node. No other exchange is requested until it has ended.
    case exchange(with: String, isFull: Bool)
    /// A node has acknowledged more of this node's writes.
    case seen(by: String, upTo: StoreStamp)
    /// These entries were quarantined.
    case quarantined([StoreQuarantined])
}
