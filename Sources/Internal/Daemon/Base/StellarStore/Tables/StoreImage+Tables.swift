// Converts the machine's state to and from SQLite rows.

extension StoreImage {
    /// Reads the complete stored state, with a description of each part that cannot be decoded.
    static func read(_ connection: Connection) throws -> (image: StoreImage, undecodable: [String]) {
        let tables = Entries(connection)
        var undecodable: [String] = []
        var entries: [StoreEntry] = []
        var damaged: [StoreEntry] = []
        try tables.each { row, isDamaged in
            if isDamaged { damaged.append(row) } else { entries.append(row) }
        }
        let progress = try tables.progress()
        var vector = progress.seen
        let latest = max(vector.greatest, progress.purged.greatest)
        for entry in damaged {
            undecodable.append("\(entry.key.key) in \(entry.key.bucket) is damaged on disk")
            // Keep the entry until another node sends an intact copy. Give it the lowest stamp, because its own may be
            // damaged.
            let first = StoreStamp(rawValue: 1)
            entries.append(StoreEntry(entry.key, entry.value, stamp: first, origin: entry.origin))
            vector[entry.origin] = .zero
        }
        var quarantined: [StoreQuarantined] = []
        for (entry, text) in try tables.quarantined() {
            guard let reason = StoreQuarantineReason(rawValue: text) else {
                undecodable.append("\(entry.key.key) in \(entry.key.bucket): unknown quarantine reason \"\(text)\"")
                continue
            }
            quarantined.append(StoreQuarantined(entry, reason))
        }
        var ages = StoreAges()
        if let bytes = try Buckets(connection).value(StoreAges.key, in: StoreBucket.store) {
            do {
                ages = try StoreAges(bytes)
            } catch {
                undecodable.append("tombstone ages: \(error)")
            }
        }
        let image = StoreImage(
            entries: entries,
            vector: vector,
            purged: progress.purged,
            members: try tables.members(),
            quarantined: quarantined,
            ages: ages,
            latest: latest
        )
        return (image, undecodable)
    }
}

extension StoreTransaction {
    /// Writes all changes within a SQLite transaction.
    func put(_ connection: Connection) throws {
        let tables = Entries(connection)
        for entry in upserts { try tables.put(entry) }
        for key in removals { try tables.remove(key) }
        for (origin, stamp) in vector { try tables.setProgress(of: origin, seen: stamp) }
        for (origin, stamp) in purged { try tables.setProgress(of: origin, purged: stamp) }
        for (name, member) in members {
            if let member { try tables.put(member) } else { try tables.removeMember(name) }
        }
        for item in quarantined { try tables.quarantine(item.entry, reason: item.reason.rawValue) }
        for item in released { try tables.removeQuarantined(item.entry) }
        if let ages { try Buckets(connection).set(StoreAges.key, in: StoreBucket.store, to: ages.encoded()) }
    }
}

extension StoreAges {
    /// The key of the ages in a local bucket.
    fileprivate static let key = "ages"
}
