/// All entries of a node, indexed by key and by origin and stamp. The second index finds the entries that another node
/// lacks without a full scan. This is a value type, so an exchange can use a snapshot while the original changes.
struct StoreContents: Sendable {
    /// Live entries are kept apart from tombstones, because a day's tombstones can far outnumber the entries that are
    /// actually read.
    private var living: [ExactText: SnapshotDictionary<ExactText, StoreEntry>] = [:]
    private var dead = SnapshotDictionary<StoreKey, StoreEntry>()
    private var writes: [String: StoreWrites] = [:]
    private var deletes = StoreWrites()
    private(set) var count = 0
    /// Increases with every change.
    private(set) var revision = 0
    /// The order-independent sum of the digests of all live entries. Tombstones are excluded, because nodes purge them
    /// at different times.
    private(set) var digest: UInt64 = 0
    private var deadDigest: UInt64 = 0

    subscript(key: StoreKey) -> StoreEntry? {
        living[ExactText(key.bucket)]?[ExactText(key.key)] ?? dead[key]
    }

    var tombstoneCount: Int { dead.count }

    /// All tombstones, sorted by key.
    var tombstones: [StoreEntry] { dead.values.sorted { $0.key < $1.key } }

    mutating func put(_ entry: StoreEntry) {
        remove(entry.key)
        count += 1
        revision += 1
        if entry.isTombstone {
            dead.updateValue(entry, forKey: entry.key)
            deadDigest &+= entry.digest
            deletes.add(entry)
        } else {
            living[ExactText(entry.key.bucket), default: SnapshotDictionary()]
                .updateValue(entry, forKey: ExactText(entry.key.key))
            digest &+= entry.digest
        }
        writes[entry.origin, default: StoreWrites()].add(entry)
    }

    mutating func remove(_ key: StoreKey) {
        let bucket = ExactText(key.bucket)
        let old: StoreEntry
        if let entry = dead.removeValue(forKey: key) {
            old = entry
            deadDigest &-= old.digest
            var deletes = deletes
            deletes.forget(unless: isCurrent)
            self.deletes = deletes
        } else if let entry = living[bucket]?.removeValue(forKey: ExactText(key.key)) {
            old = entry
            digest &-= old.digest
            if living[bucket]?.isEmpty ?? false { living[bucket] = nil }
        } else {
            return
        }
        count -= 1
        revision += 1
        guard var list = writes[old.origin] else { return }
        list.forget(unless: isCurrent)
        writes[old.origin] = list
    }

    private func isCurrent(_ write: StoreWrite) -> Bool {
        guard let entry = self[write.key] else { return false }
        return entry.origin == write.origin && entry.stamp == write.stamp
    }

    /// Returns the sum of the digests of the tombstones after `floor`. A node may have purged older ones.
    func tombstoneDigest(after floor: StoreStamp) -> UInt64 {
        // Nearly all are after `floor`, so subtract the others from the total.
        deletes.upTo(floor).reduce(deadDigest) { sum, write in
            isCurrent(write) ? sum &- (dead[write.key]?.digest ?? 0) : sum
        }
    }

    /// Returns a bucket's live entries, sorted by key.
    func entries(_ bucket: String, prefix: String) -> [StoreEntry] {
        let found: [StoreEntry] = (living[ExactText(bucket)]?.values ?? []).filter {
            $0.key.key.utf8.starts(with: prefix.utf8)
        }
        // Sorting the entries themselves would copy each many times.
        let keys: [ExactText] = found.map { ExactText($0.key.key) }
        return found.indices.sorted { keys[$0] < keys[$1] }.map { found[$0] }
    }

    /// The names of the buckets that have live entries.
    var bucketNames: [String] { living.keys.sorted().map(\.text) }

    /// All live entries, unordered.
    var allLiving: [StoreEntry] { living.values.flatMap(\.values) }

    /// All entries including tombstones, sorted by key.
    var all: [StoreEntry] { (allLiving + dead.values).sorted { $0.key < $1.key } }

    /// Returns the entries that a vector does not cover, sorted by origin and then by stamp.
    func entries(beyond vector: VersionVector) -> [StoreEntry] {
        writes.keys.sorted().flatMap { origin -> [StoreEntry] in
            guard let writes = writes[origin] else { return [] }
            return writes.after(vector[origin]).compactMap { isCurrent($0) ? self[$0.key] : nil }
        }
    }
}
