import Glibc
import StellarStore
import Synchronization

/// The values that were most recently decoded from store entries.
///
/// Controllers read the same records many times during one command, and decoding them costs far more than comparing them. A value is
/// returned only for entries that equal those it came from, so it is never stale, and all stores in a process can share a cache.
final class DecodingCache<Value: Sendable>: Sendable {
    private final class Item: Sendable {
        let entries: [StoreEntry]
        let value: Value

        init(_ value: Value, from entries: [StoreEntry]) {
            self.entries = entries
            self.value = value
        }
    }

    /// Items by the sum of their stamps. When `recent` is full, it replaces `older`.
    private struct Generations {
        var recent: [UInt64: Item] = [:]
        var older: [UInt64: Item] = [:]
        var recentBytes = 0
    }

    /// An estimate of the bytes that an entry needs besides its value.
    private static var entryOverhead: Int { 128 }

    private let generationBytes: Int
    private let generations = Mutex(Generations())

    /// - Parameter bytes: The limit for the encoded size of all cached entries. The two newest items may exceed it, because
    ///   the largest records gain the most.
    init(bytes: Int = 64 << 10) { generationBytes = bytes / 2 }

    /// - Parameter decode: Must depend on nothing but `entries`.
    func value(for entries: [StoreEntry], decode: () throws -> Value) rethrows -> Value {
        let key = entries.reduce(0) { $0 &+ $1.stamp.rawValue }
        if let item = generations.withLock({ $0.recent[key] ?? $0.older[key] }), item.entries.isSame(as: entries) {
            return item.value
        }
        let item = Item(try decode(), from: entries)
        let bytes = entries.reduce(0) { $0 + ($1.value?.count ?? 0) + Self.entryOverhead }
        generations.withLock {
            if $0.recentBytes + bytes > generationBytes { $0 = Generations(older: $0.recent) }
            $0.recent[key] = item
            $0.recentBytes += bytes
        }
        return item.value
    }
}

extension [StoreEntry] {
    /// Like `==`, which would compare the values one byte at a time.
    fileprivate func isSame(as other: [StoreEntry]) -> Bool {
        elementsEqual(other) { left, right in
            guard left.stamp == right.stamp, left.origin == right.origin, left.key == right.key else { return false }
            guard let ours = left.value, let theirs = right.value else { return left.value == right.value }
            return ours.count == theirs.count && memcmp(ours, theirs, ours.count) == 0
        }
    }
}
