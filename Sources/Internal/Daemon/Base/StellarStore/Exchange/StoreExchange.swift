/// The anti-entropy protocol between two nodes. Afterwards, each has all entries that either had at the start.
///
/// Only one side sends at a time, so they cannot deadlock:
///
///     caller   hello                                      entries…  end
///     called          hello  entries…  end                               done
///
/// Each node sends, from one snapshot of its state, every entry that the peer's version vector does not cover. The peer
/// can therefore adopt the sender's vector. A node that has purged tombstones that the peer has not seen sends all of
/// its entries, and the peer removes any others (``StoreCatchUp/Snapshot``). Finally, each side computes a digest of
/// the merged contents. If the digests differ, one node lacks entries that its vector claims, and a full exchange
/// follows.
package struct StoreExchange: Sendable {
    /// The maximum message size in bytes.
    package static let maximumMessageBytes = StoreLimits.exchangeMessage

    package let isCaller: Bool
    let wantedFull: Bool
    private let name: String
    private let contents: StoreContents
    private let vector: VersionVector
    private let purged: VersionVector
    private let members: [String]
    let knownBefore: [String: VersionVector]

    private var state = State.greeting
    private var theirs: StoreExchangeMessage.Hello?
    private var toSend: ArraySlice<StoreEntry> = []
    private var keys: Set<StoreKey> = []
    /// The digest of the merged contents so far: live entries, and the tombstones that neither node can have purged.
    private var digest: UInt64
    private var floor = StoreStamp.zero
    private(set) var outcome: Outcome?

    private enum State: Sendable {
        /// Waiting for the peer's hello.
        case greeting
        /// Waiting for the peer's entries.
        case receiving
        /// All of the peer's entries have arrived and are being written to disk.
        case storing
        case sending
        /// The caller is waiting for `done`.
        case closing
        case over
    }

    struct Outcome: Sendable {
        var peer: String
        /// The peer's vector at the start.
        var theirs: VersionVector
        var both: VersionVector
        var isFull: Bool
        var areEqual: Bool
    }

    init(_ machine: StoreMachine, peer: String?, isFull: Bool) {
        isCaller = peer != nil
        wantedFull = isFull
        name = machine.name
        contents = machine.contents
        vector = machine.vector
        purged = machine.purged
        members = machine.members.keys.sorted()
        knownBefore = machine.known
        digest = machine.contents.digest
    }

    // MARK: Events

    /// Starts the exchange once the stream is open.
    package mutating func start() -> [StoreExchangeEffect] {
        isCaller ? [send(hello)] : []
    }

    /// Handles a message from the peer.
    ///
    /// - Throws: ``StoreWireError`` if the message is malformed or unexpected, which fails the exchange.
    package mutating func receive(_ bytes: some Collection<UInt8>) throws(StoreWireError) -> [StoreExchangeEffect] {
        switch (state, try StoreExchangeMessage(bytes)) {
        case (.greeting, .hello(let theirs)):
            self.theirs = theirs
            floor = max(purged.greatest, theirs.purged.greatest)
            digest &+= contents.tombstoneDigest(after: floor)
            if isCaller {
                state = .receiving
                return []
            }
            return [send(hello)] + beginSending()
        case (.receiving, .entries(let entries)):
            return [.store(take(entries))]
        case (.receiving, .end(let digest)):
            guard let theirs else { throw .wrongType }
            state = .storing
            forgetDeleted()
            if !isCaller { conclude(isEqual: digest == self.digest) }
            let snapshot = missedHere.map { missed in
                StoreCatchUp.Snapshot(purged: theirs.purged, missed: missed, keys: keys)
            }
            let result = StoreCatchUp(
                node: theirs.node,
                vector: theirs.vector,
                members: theirs.members,
                snapshot: snapshot
            )
            return [.store(.caughtUp(result))]
        case (.closing, .done(let digest)):
            conclude(isEqual: digest == self.digest)
            state = .over
            return [.finished]
        default: throw .wrongType
        }
    }

    /// Continues once the input of the last ``StoreExchangeEffect/store(_:)`` is on disk.
    package mutating func stored() -> [StoreExchangeEffect] {
        guard state == .storing else { return [] }
        if isCaller { return beginSending() }
        state = .over
        return [send(.done(digest)), .finished]
    }

    /// Continues once all messages before ``StoreExchangeEffect/more`` have been sent.
    package mutating func next() -> [StoreExchangeEffect] {
        guard state == .sending else { return [] }
        var batch: [StoreEntry] = []
        var bytes = 0
        while let entry = toSend.first, batch.isEmpty || bytes + entry.encodedBytes <= StoreLimits.exchangeBatch {
            bytes += entry.encodedBytes
            batch.append(entry)
            toSend.removeFirst()
        }
        if !batch.isEmpty { return [send(.entries(batch)), .more] }
        state = isCaller ? .closing : .receiving
        return [send(.end(isCaller ? digest : 0))]
    }

    // MARK: Steps

    private var hello: StoreExchangeMessage {
        .hello(
            StoreExchangeMessage.Hello(
                node: name,
                isFull: wantedFull,
                vector: vector,
                purged: purged,
                members: members
            )
        )
    }

    private func send(_ message: StoreExchangeMessage) -> StoreExchangeEffect { .send(message.encoded()) }

    private var isFull: Bool { wantedFull || theirs?.isFull ?? false }

    /// The newest tombstone that one side has purged and the other has not seen.
    private var missedThere: StoreStamp? { theirs.flatMap { purged.greatest(missedBy: $0.vector) } }
    private var missedHere: StoreStamp? { theirs.flatMap { $0.purged.greatest(missedBy: vector) } }

    private mutating func beginSending() -> [StoreExchangeEffect] {
        guard let theirs else { return [] }
        state = .sending
        let all = isFull || missedThere != nil ? contents.all : contents.entries(beyond: theirs.vector)
        toSend = all[...]
        return [.more]
    }

    private mutating func take(_ entries: [StoreEntry]) -> StoreInput {
        let (missed, missedHere) = (missedThere, missedHere)
        /// A tombstone that is older than a purged one says nothing about the writes between the two.
        func saysNothing(_ held: StoreEntry, _ forgotten: StoreStamp?) -> Bool {
            forgotten.map { held.isTombstone && held.stamp <= $0 } ?? false
        }
        for entry in entries {
            if !saysNothing(entry, missedHere) { keys.insert(entry.key) }
            guard entry.stamp.isPossible else { continue }
            let held = contents[entry.key]
            if let held, !entry.supersedes(held) { continue }
            if let missed, entry.stamp <= missed, held.map({ saysNothing($0, missed) }) ?? true { continue }
            if let held { digest &-= counted(held) }
            digest &+= counted(entry)
        }
        return .exchanged(entries, missedByPeer: missed)
    }

    private func counted(_ entry: StoreEntry) -> UInt64 {
        entry.isTombstone && entry.stamp <= floor ? 0 : entry.digest
    }

    /// Subtracts from the digest the entries that the peer has deleted and purged.
    private mutating func forgetDeleted() {
        guard let missed = missedHere else { return }
        for entry in contents.allLiving where entry.stamp <= missed && !keys.contains(entry.key) {
            digest &-= entry.digest
        }
    }

    private mutating func conclude(isEqual: Bool) {
        guard let theirs else { return }
        var both = vector
        both.merge(theirs.vector)
        outcome = Outcome(
            peer: theirs.node,
            theirs: theirs.vector,
            both: both,
            isFull: isFull || missedHere != nil || missedThere != nil,
            areEqual: isEqual
        )
    }
}

/// An action that an exchange asks its driver to perform. Effects must run in order.
package enum StoreExchangeEffect: Sendable, Hashable {
    case send([UInt8])
    /// Commit this input, and then call ``StoreExchange/stored()``. Deliver no messages until then.
    case store(StoreInput)
    /// Call ``StoreExchange/next()`` once the preceding messages have been sent.
    case more
    /// The exchange is complete. Call ``StoreMachine/exchangeEnded(_:failed:now:using:)``.
    case finished
}
