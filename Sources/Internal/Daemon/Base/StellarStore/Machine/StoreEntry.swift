import Glibc

/// A bucket and a key within it. Both are compared as UTF-8 bytes.
package struct StoreKey: Sendable, Hashable, Comparable {
    package var bucket: String
    package var key: String

    package init(_ bucket: String, _ key: String) {
        self.bucket = bucket
        self.key = key
    }

    package static func == (left: StoreKey, right: StoreKey) -> Bool {
        ExactText(left.key) == ExactText(right.key) && ExactText(left.bucket) == ExactText(right.bucket)
    }

    package func hash(into hasher: inout Hasher) {
        hasher.combine(ExactText(bucket))
        hasher.combine(ExactText(key))
    }

    package static func < (left: StoreKey, right: StoreKey) -> Bool {
        let buckets = (ExactText(left.bucket), ExactText(right.bucket))
        return buckets.0 == buckets.1 ? ExactText(left.key) < ExactText(right.key) : buckets.0 < buckets.1
    }
}

/// A string that compares by its bytes. Swift treats composed and decomposed "é" as equal, but the database and digests
/// do not.
struct ExactText: Sendable, Hashable, Comparable {
    let text: String

    init(_ text: String) { self.text = text }

    static func == (left: ExactText, right: ExactText) -> Bool {
        left.withBytes { left in right.withBytes { left.count == $0.count && order(left, $0) == 0 } }
    }

    func hash(into hasher: inout Hasher) {
        var text = text
        text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
        hasher.combine(UInt8(0xFF))
    }

    static func < (left: ExactText, right: ExactText) -> Bool {
        left.withBytes { left in
            right.withBytes { right in
                let order = order(left, right)
                return order < 0 || order == 0 && left.count < right.count
            }
        }
    }

    /// Compares the common prefix. Returns a negative number if `left` sorts first.
    private static func order(_ left: UnsafeBufferPointer<UInt8>, _ right: UnsafeBufferPointer<UInt8>) -> Int32 {
        guard let first = left.baseAddress, let second = right.baseAddress else { return 0 }
        return memcmp(first, second, min(left.count, right.count))
    }

    /// Uses contiguous storage, because iterating over a string's UTF-8 view is slow.
    private func withBytes<Result>(_ body: (UnsafeBufferPointer<UInt8>) -> Result) -> Result {
        text.utf8.withContiguousStorageIfAvailable(body) ?? Array(text.utf8).withUnsafeBufferPointer(body)
    }
}

/// A write requested by a client.
package struct StoreChange: Sendable, Hashable {
    package var key: StoreKey
    /// The new value, or nil to delete the key.
    package var value: [UInt8]?

    package init(_ key: StoreKey, _ value: [UInt8]?) {
        self.key = key
        self.value = value
    }

    /// - Parameter value: The new value, or nil to delete the key.
    package init(_ bucket: String, _ key: String, _ value: [UInt8]?) {
        self.init(StoreKey(bucket, key), value)
    }

    /// - Throws: ``StoreError`` for the limit that the change exceeds.
    package func check() throws(StoreError) {
        guard !key.bucket.isEmpty, key.bucket.utf8.count <= StoreLimits.bucket else { throw .bucket(key.bucket) }
        guard !key.key.isEmpty, key.key.utf8.count <= StoreLimits.key else { throw .key(key.key) }
        if let value, value.count > StoreLimits.value { throw .value(value.count) }
    }
}

/// A key's value or tombstone, with the stamp and the node that wrote it.
///
/// Conflicts are resolved by last writer wins, with ties broken by the greater origin. A node reuses a stamp only if it
/// lost data and its clock was set back. The content then breaks the tie, so that all nodes still agree.
package struct StoreEntry: Sendable, Hashable {
    package let key: StoreKey
    /// The value, or nil for a tombstone.
    package let value: [UInt8]?
    package let stamp: StoreStamp
    /// The name of the node that wrote it.
    package let origin: String

    package init(_ key: StoreKey, _ value: [UInt8]?, stamp: StoreStamp, origin: String) {
        self.key = key
        self.value = value
        self.stamp = stamp
        self.origin = origin
    }

    package var isTombstone: Bool { value == nil }

    /// Whether this entry replaces another one under the same key.
    package func supersedes(_ other: StoreEntry) -> Bool {
        if stamp != other.stamp { return stamp > other.stamp }
        if origin != other.origin { return origin > other.origin }
        switch (value, other.value) {
        case (nil, let theirs): return theirs != nil
        case (_, nil): return false
        case (let ours?, let theirs?): return theirs.lexicographicallyPrecedes(ours)
        }
    }

    /// An upper estimate of the encoded size in bytes.
    var encodedBytes: Int {
        key.bucket.utf8.count + key.key.utf8.count + origin.utf8.count + (value?.count ?? 0) + 24
    }

    /// The entry's contribution to the store's digest.
    var digest: UInt64 {
        var hash = StoreHash()
        hash.add(key.bucket)
        hash.add(key.key)
        hash.add(origin)
        hash.add(stamp.rawValue)
        if let value { hash.add(value) }
        return hash.value
    }
}

/// 64-bit FNV-1a with a final mixing step, so that sums of hashes stay well distributed. It is not collision resistant,
/// which is acceptable because a peer that could exploit that can also write.
package struct StoreHash {
    private var state: UInt64 = 0xCBF2_9CE4_8422_2325

    package init() {}

    mutating func add(_ bytes: some Sequence<UInt8>) {
        for byte in bytes { state = (state ^ UInt64(byte)) &* 0x100_0000_01B3 }
        // Add a separator, so that field boundaries affect the hash.
        state = (state ^ 0x100) &* 0x100_0000_01B3
    }

    package mutating func add(_ text: String) {
        var text = text
        text.withUTF8 { add($0) }
    }

    package mutating func add(_ number: UInt64) {
        add((0..<8).lazy.map { UInt8(truncatingIfNeeded: number >> (8 * $0)) })
    }

    /// The hash, finalized as in SplitMix64 (Steele, Lea, Flood 2014).
    package var value: UInt64 {
        var value = state
        value = (value ^ (value >> 30)) &* 0xBF58_476D_1CE4_E5B9
        value = (value ^ (value >> 27)) &* 0x94D0_49BB_1331_11EB
        return value ^ (value >> 31)
    }
}

/// The reason why a write was rejected.
package enum StoreError: Error, Sendable, Hashable, CustomStringConvertible {
    case bucket(String)
    case key(String)
    /// The value is too large. The payload is its size in bytes.
    case value(Int)
    /// The store has reached its limit of keys.
    case full
    /// The clock is beyond ``StoreStamp/latest``.
    case clock
    /// The store has stopped because the daemon is shutting down.
    case stopping

    package var description: String {
        switch self {
        case .bucket(let name): "bucket name \(String(reflecting: name)) must be 1 to \(StoreLimits.bucket) bytes long"
        case .key(let key): "key \(String(reflecting: key)) must be 1 to \(StoreLimits.key) bytes long"
        case .value(let count): "the value is too large (\(count) bytes; the limit is \(StoreLimits.value))"
        case .full: "the store is full (\(StoreLimits.entries) keys); delete some keys"
        case .clock: "this node's clock is past the year 2100; set the correct time"
        case .stopping: "the store is stopping"
        }
    }
}
