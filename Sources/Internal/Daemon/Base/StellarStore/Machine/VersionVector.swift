/// For each origin, the stamp up to which a node has all of that origin's writes.
///
/// `vector[o] = s` means that every write of `o` up to `s` is stored, is superseded by a stored entry with the same
/// key, or was deleted and its tombstone purged.
package struct VersionVector: Sendable, Hashable {
    private var stamps: [String: StoreStamp] = [:]

    package init() {}

    package init(_ stamps: [String: StoreStamp]) {
        self.stamps = stamps.filter { $0.value > .zero }
    }

    package subscript(origin: String) -> StoreStamp {
        get { stamps[origin] ?? .zero }
        set { stamps[origin] = newValue == .zero ? nil : newValue }
    }

    package var count: Int { stamps.count }
    package var isEmpty: Bool { stamps.isEmpty }

    /// All components, sorted by origin.
    package var all: [(origin: String, stamp: StoreStamp)] {
        stamps.map { (origin: $0.key, stamp: $0.value) }.sorted { $0.origin < $1.origin }
    }

    package func covers(_ entry: StoreEntry) -> Bool { self[entry.origin] >= entry.stamp }

    /// Whether this vector covers everything that `other` covers.
    package func covers(_ other: VersionVector) -> Bool {
        other.stamps.allSatisfy { self[$0.key] >= $0.value }
    }

    package mutating func advance(_ origin: String, to stamp: StoreStamp) {
        if stamp > self[origin] { stamps[origin] = stamp }
    }

    package mutating func merge(_ other: VersionVector) {
        stamps.merge(other.stamps) { max($0, $1) }
    }

    package var greatest: StoreStamp { stamps.values.max() ?? .zero }

    /// Returns the greatest component in which `other` is behind, or nil if there is none.
    func greatest(missedBy other: VersionVector) -> StoreStamp? {
        stamps.filter { other[$0.key] < $0.value }.values.max()
    }

    /// An order-independent digest of the vector.
    var digest: UInt64 {
        stamps.reduce(0) { sum, pair in
            var hash = StoreHash()
            hash.add(pair.key)
            hash.add(pair.value.rawValue)
            return sum &+ hash.value
        }
    }
}
