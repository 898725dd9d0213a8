// Converts the machine's state to and from SQLite rows.

extension StoreImage {
    /// Reads the complete stored state, with a description of each part that cannot be decoded.
    static func read(_ connection: Connection) throws -> (image: StoreImage, undecodable: [String]) {
        let tables = Entries(connection)
        var undecodable: [String] = []
        var entries: [StoreEntry] = []
        var damaged: [StoreEntry] = []
        try tables.each { row, isDamaged in
            if isDamaged { damaged.append(StoreEntry(row)) } else { entries.append(StoreEntry(row)) }
        }
        var vector = VersionVector()
        var purged = VersionVector()
        for origin in try tables.origins() {
            if let seen = origin.seen { vector[origin.name] = StoreStamp(rawValue: seen) }
            if let stamp = origin.purged { purged[origin.name] = StoreStamp(rawValue: stamp) }
        }
        let latest = max(vector.greatest, purged.greatest)
        for entry in damaged {
            undecodable.append("\(entry.key.key) in \(entry.key.bucket) is damaged on disk")
            // Keep the entry until another node sends an intact copy. Give it the lowest stamp, because its own may be
            // damaged.
            let first = StoreStamp(rawValue: 1)
            entries.append(StoreEntry(entry.key, entry.value, stamp: first, origin: entry.origin))
            vector[entry.origin] = .zero
        }
        let members = try tables.members().map { member in
            StoreMember(name: member.name, lostSince: member.lostSince.map { .milliseconds(Int64(clamping: $0)) })
        }
        var quarantined: [StoreQuarantined] = []
        for item in try tables.quarantined() {
            guard let reason = StoreQuarantineReason(rawValue: item.reason) else {
                undecodable.append(
                    "\(item.row.key) in \(item.row.bucket): unknown quarantine reason \"\(item.reason)\""
                )
                continue
            }
            quarantined.append(StoreQuarantined(StoreEntry(item.row), reason))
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
            purged: purged,
            members: members,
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
        for entry in upserts { try tables.put(Entries.Row(entry)) }
        for key in removals { try tables.remove(bucket: key.bucket, key: key.key) }
        for (origin, stamp) in vector {
            try tables.set(Entries.Origin(name: origin, seen: stamp.rawValue, purged: nil))
        }
        for (origin, stamp) in purged {
            try tables.set(Entries.Origin(name: origin, seen: nil, purged: stamp.rawValue))
        }
        for (name, member) in members {
            if let member {
                try tables.set(Entries.Member(name: name, lostSince: member.lostSince?.wholeMilliseconds))
            } else {
                try tables.removeMember(name)
            }
        }
        for item in quarantined {
            let row = Entries.Row(item.entry)
            try tables.put(Entries.Quarantined(row: row, reason: item.reason.rawValue))
        }
        for item in released { try tables.removeQuarantined(Entries.Row(item.entry)) }
        if let ages { try Buckets(connection).set(StoreAges.key, in: StoreBucket.store, to: ages.encoded()) }
    }
}

extension StoreAges {
    /// The key of the ages in a local bucket.
    fileprivate static let key = "ages"
}

extension Entries.Row {
    init(_ entry: StoreEntry) {
        self.init(
            bucket: entry.key.bucket,
            key: entry.key.key,
            value: entry.value,
            stamp: entry.stamp.rawValue,
            origin: entry.origin
        )
    }
}

extension StoreEntry {
    init(_ row: Entries.Row) {
        self.init(
            StoreKey(row.bucket, row.key),
            row.value,
            stamp: StoreStamp(rawValue: row.stamp),
            origin: row.origin
        )
    }
}
