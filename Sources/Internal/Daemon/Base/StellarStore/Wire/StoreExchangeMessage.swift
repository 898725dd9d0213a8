/// A message of a ``StoreExchange``. The stream provides the framing.
///
/// | byte | message | contents |
/// |---|---|---|
/// | `06` | hello | node, 1 for a full exchange, vector, purged, members |
/// | `02` | entries | entries |
/// | `03` | end | the merged digest from the caller; 0 from the called node |
/// | `04` | done | the merged digest |
///
/// Versions before 0.6 used other bytes for hello and stored other records, so an exchange with them fails at its first message.
enum StoreExchangeMessage: Sendable, Hashable {
    case hello(Hello)
    case entries([StoreEntry])
    /// No more entries follow. The caller has the peer's entries by now, so it sends the digest of the merged contents.
    case end(UInt64)
    /// All entries are on disk.
    case done(UInt64)

    struct Hello: Sendable, Hashable {
        var node: String
        var isFull: Bool
        var vector: VersionVector
        var purged: VersionVector
        /// The nodes for which the sender keeps tombstones.
        var members: [String]
    }

    func encoded() -> [UInt8] {
        var writer = StoreWriter()
        switch self {
        case .hello(let hello):
            writer.byte(6)
            writer.text(hello.node)
            writer.byte(hello.isFull ? 1 : 0)
            writer.vector(hello.vector)
            writer.vector(hello.purged)
            writer.number(hello.members.count)
            for member in hello.members { writer.text(member) }
        case .entries(let entries):
            writer.byte(2)
            writer.entries(entries)
        case .end(let digest):
            writer.byte(3)
            writer.fixed(digest)
        case .done(let digest):
            writer.byte(4)
            writer.fixed(digest)
        }
        return writer.bytes
    }

    init(_ bytes: some Collection<UInt8>) throws(StoreWireError) {
        guard bytes.count <= StoreLimits.exchangeMessage else { throw .tooLarge }
        var reader = StoreReader(ArraySlice(bytes))
        let type = try reader.byte()
        switch type {
        case 6:
            let node = try reader.nodeName()
            let isFull = try reader.byte()
            guard isFull < 2 else { throw .outOfRange }
            let (vector, purged) = (try reader.vector(), try reader.vector())
            let count = try reader.count(each: 2)
            guard count <= StoreLimits.origins else { throw .tooLarge }
            var members: [String] = []
            for _ in 0..<count { members.append(try reader.nodeName()) }
            self = .hello(Hello(node: node, isFull: isFull == 1, vector: vector, purged: purged, members: members))
        case 2: self = .entries(try reader.entries())
        case 3: self = .end(try reader.fixed())
        case 4: self = .done(try reader.fixed())
        default: throw .unknownType(type)
        }
        try reader.end()
    }
}
