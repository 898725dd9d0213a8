import Logging
import StellarSystem

/// Finds and repairs damaged entries on disk while the copy in memory is still intact.
extension ReplicatedStore {
    /// Damage is rare, and a scrub reads the whole file.
    static let scrubPeriod = Duration.seconds(24 * 3600)

    func scrubPeriodically() async {
        while (try? await clock.sleep(for: Self.scrubPeriod)) != nil {
            do {
                try await scrub()
            } catch {
                logger.error("cannot check the store's database file", metadata: ["reason": "\(error)"])
            }
        }
    }

    /// Verifies the checksum of each entry on disk, and replaces damaged entries.
    ///
    /// - Returns: The number of damaged entries.
    @discardableResult
    package func scrub() async throws -> Int {
        let damaged = try await database.read { connection in
            var keys: [StoreKey] = []
            try Entries(connection).each { row, isDamaged in
                if isDamaged { keys.append(row.key) }
            }
            return keys
        }
        guard !damaged.isEmpty else { return 0 }
        // Run between commits, when the machine's state matches what should be on disk.
        try await write([]) { connection in
            for key in damaged {
                if let entry = self.entry(key.bucket, key.key) {
                    try Entries(connection).put(entry)
                } else {
                    try Entries(connection).remove(key)
                }
            }
        }
        logger.error(
            "repaired damaged entries in the store's database file; check the disk",
            metadata: ["count": "\(damaged.count)"]
        )
        return damaged.count
    }
}
