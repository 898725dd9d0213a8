/// A store message, sent as a gossip user message: one type byte followed by the contents.
///
/// | byte | message | contents |
/// |---|---|---|
/// | `c1` | fresh | origin, previous, upTo, entries |
/// | `c2` | learnt | entries |
/// | `c3` | notice | holder, a vector |
/// | `c4` | probe | node, digests of the vector, live entries and tombstones, tombstone floor, clock |
/// | `c5` | seen | node, life, number, acknowledged stamp of the receiver, the sender's last stamp, clock |
///
/// Versions before 0.6 used lower bytes and stored other records, so each side ignores the other's messages.
package enum StoreMessage: Sendable, Hashable {
    /// Broadcast: all writes of an origin since `previous`.
    case fresh(StoreRun)
    /// Broadcast: entries that a node received in an exchange. They do not advance any vector.
    case learnt([StoreEntry])
    /// Broadcast: `holder` has writes up to these stamps, which do not fit in a datagram.
    case notice(holder: String, VersionVector)
    /// Sent to one node: the digests of the sender's contents.
    case probe(StoreProbe)
    /// Sent to an origin: an acknowledgement of its writes.
    case seen(StoreSeen)
}

/// Consecutive writes of one node.
package struct StoreRun: Sendable, Hashable {
    package var origin: String
    /// The origin's last write before these.
    package var previous: StoreStamp
    /// The stamp of the last write. The origin wrote nothing else between `previous` and this stamp.
    package var upTo: StoreStamp
    package var entries: [StoreEntry]

    package init(origin: String, previous: StoreStamp, upTo: StoreStamp, entries: [StoreEntry]) {
        self.origin = origin
        self.previous = previous
        self.upTo = upTo
        self.entries = entries
    }
}

/// Digests of a node's contents. Nodes with equal digests have the same contents.
package struct StoreProbe: Sendable, Hashable {
    package var node: String
    package var vector: UInt64
    package var living: UInt64
    /// The digest of the tombstones after `floor`. `node` may have purged older ones.
    package var tombstones: UInt64
    package var floor: StoreStamp
    /// The wall clock of `node`, in milliseconds since 1970.
    package var clock: UInt64 = 0
}

/// A node's acknowledgement of the receiver's writes.
package struct StoreSeen: Sendable, Hashable {
    package var node: String
    /// A random id of the current run of `node`. Data acknowledged by an earlier run may have been lost.
    package var life: UInt64
    /// A sequence number within `life`, so that the newer of two reordered messages wins.
    package var number: UInt64
    /// `node` has all of the receiver's writes up to this stamp.
    package var upTo: StoreStamp
    /// The stamp of the last write of `node` when it sent this message.
    package var own: StoreStamp
    /// The wall clock of `node`, in milliseconds since 1970.
    package var clock: UInt64 = 0
}

extension StoreMessage {
    private enum Kind: UInt8 {
        case fresh = 0xC1
        case learnt = 0xC2
        case notice = 0xC3
        case probe = 0xC4
        case seen = 0xC5
    }

    package func encoded() -> [UInt8] {
        var writer = StoreWriter()
        switch self {
        case .fresh(let run):
            writer.byte(Kind.fresh.rawValue)
            writer.text(run.origin)
            writer.stamp(run.previous)
            writer.stamp(run.upTo)
            writer.entries(run.entries, origin: run.origin)
        case .learnt(let entries):
            writer.byte(Kind.learnt.rawValue)
            writer.entries(entries)
        case .notice(let holder, let vector):
            writer.byte(Kind.notice.rawValue)
            writer.text(holder)
            writer.vector(vector)
        case .probe(let probe):
            writer.byte(Kind.probe.rawValue)
            writer.text(probe.node)
            writer.fixed(probe.vector)
            writer.fixed(probe.living)
            writer.fixed(probe.tombstones)
            writer.stamp(probe.floor)
            writer.number(probe.clock)
        case .seen(let seen):
            writer.byte(Kind.seen.rawValue)
            writer.text(seen.node)
            writer.fixed(seen.life)
            writer.number(seen.number)
            writer.stamp(seen.upTo)
            writer.stamp(seen.own)
            writer.number(seen.clock)
        }
        return writer.bytes
    }

    package init(_ bytes: some Collection<UInt8>) throws(StoreWireError) {
        var reader = StoreReader(ArraySlice(bytes))
        let type = try reader.byte()
        switch Kind(rawValue: type) {
        case .fresh:
            let origin = try reader.nodeName()
            let (previous, upTo) = (try reader.stamp(), try reader.stamp())
            let entries = try reader.entries(origin: origin)
            // A run may contain only its origin's writes, with stamps within its range.
            guard previous < upTo,
                entries.allSatisfy({ $0.origin == origin && $0.stamp > previous && $0.stamp <= upTo })
            else { throw .outOfRange }
            self = .fresh(StoreRun(origin: origin, previous: previous, upTo: upTo, entries: entries))
        case .learnt: self = .learnt(try reader.entries())
        case .notice: self = .notice(holder: try reader.nodeName(), try reader.vector())
        case .probe:
            let node = try reader.nodeName()
            let (vector, living, tombstones) = (try reader.fixed(), try reader.fixed(), try reader.fixed())
            let (floor, clock) = (try reader.stamp(), try reader.number())
            self = .probe(
                StoreProbe(
                    node: node,
                    vector: vector,
                    living: living,
                    tombstones: tombstones,
                    floor: floor,
                    clock: clock
                )
            )
        case .seen:
            let node = try reader.nodeName()
            let (life, number) = (try reader.fixed(), try reader.number())
            let (upTo, own, clock) = (try reader.stamp(), try reader.stamp(), try reader.number())
            self = .seen(StoreSeen(node: node, life: life, number: number, upTo: upTo, own: own, clock: clock))
        case nil: throw .unknownType(type)
        }
        try reader.end()
    }
}
