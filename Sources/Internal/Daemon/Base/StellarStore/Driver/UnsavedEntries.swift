import StellarSystem
import Synchronization

/// Other nodes' entries that could not be written to disk. They are never acknowledged or forwarded.
struct UnsavedEntries: Sendable {
    /// Bounds the memory that a full disk costs. The records of a few thousand deploys fit.
    private static let maximumBytes = 64 << 20

    private(set) var entries: [StoreKey: StoreEntry] = [:]
    private var bytes = 0

    /// Returns false if the entry is not new, or does not fit.
    mutating func add(_ entry: StoreEntry) -> Bool {
        let held = entries[entry.key]
        let total = bytes + entry.encodedBytes - (held?.encodedBytes ?? 0)
        guard held.map(entry.supersedes) ?? true, total <= Self.maximumBytes else { return false }
        entries[entry.key] = entry
        bytes = total
        return true
    }

    /// Drops the entries that are no newer than those that have just been saved.
    mutating func remove(savedAs saved: [StoreEntry]) {
        for entry in saved {
            guard let held = entries[entry.key], !held.supersedes(entry) else { continue }
            entries[entry.key] = nil
            bytes -= held.encodedBytes
        }
    }
}

/// Reads that include unsaved entries.
extension ReplicatedStore {
    package var hasUnsavedEntries: Bool { state.withLock { !$0.unsaved.entries.isEmpty } }

    /// Like ``entry(_:_:)``, but includes unsaved entries.
    package func receivedEntry(_ key: StoreKey) -> StoreEntry? {
        state.withLock { $0.unsaved.entries[key] ?? $0.machine.entry(key) }
    }

    /// Like ``entries(_:prefix:)``, but includes unsaved entries.
    package func receivedEntries(_ bucket: String, prefix: String) -> [StoreEntry] {
        let (saved, unsaved) = state.withLock { ($0.machine.entries(bucket, prefix: prefix), $0.unsaved.entries) }
        guard !unsaved.isEmpty else { return saved }
        let newer = unsaved.values.filter {
            !$0.isTombstone && $0.key.bucket == bucket && $0.key.key.utf8.starts(with: prefix.utf8)
        }
        return (saved.filter { unsaved[$0.key] == nil } + newer).sorted { $0.key < $1.key }
    }

    /// Like ``changes(in:)``, but also reports unsaved entries when they are added or dropped. Use only the keys.
    package func receivedChanges(in bucket: String) -> StoreFeed {
        StoreFeed(reader: receivedReaders.reader(.init(bucket: bucket)))
    }

    /// Keeps the other nodes' entries of a transaction that could not be written.
    func keepUnsaved(_ transaction: StoreTransaction) {
        state.withLock { state in
            var added: [StoreEntry] = []
            for entry in transaction.upserts where entry.origin != node && state.unsaved.add(entry) {
                added.append(entry)
            }
            receivedReaders.push(added)
        }
    }

    /// Drops all unsaved entries. After a complete sync, any that are left have been deleted or lost with their node.
    func dropUnsaved() {
        state.withLock { state in
            receivedReaders.push(state.unsaved.entries.values.sorted { $0.key < $1.key })
            state.unsaved = UnsavedEntries()
        }
    }
}
