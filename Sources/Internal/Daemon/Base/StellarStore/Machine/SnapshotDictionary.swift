/// A dictionary that stays cheap to mutate while copies of it exist.
///
/// The first mutation after copying a Swift dictionary copies all of its contents. Every exchange holds a copy of the
/// store, and during a burst of writes an exchange is always running, so half of the time went into copying unchanged
/// data. This type keeps recent changes in a small overlay, and copies only that.
struct SnapshotDictionary<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    /// The size up to which copying the whole dictionary is cheap enough.
    static var fewest: Int { 512 }
    /// The overlay may grow to 1/`part` of the dictionary before it is merged. A merge copies everything, so the
    /// amortized cost is `part` values per change.
    static var part: Int { 8 }

    private var base: [Key: Value] = [:]
    /// The overlay of changes to ``base``. A nil value marks a removed key.
    private var recent: [Key: Value?] = [:]
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    subscript(key: Key) -> Value? {
        if !recent.isEmpty, let change = recent[key] { return change }
        return base[key]
    }

    /// - Returns: The previous value.
    @discardableResult
    mutating func updateValue(_ value: Value, forKey key: Key) -> Value? {
        let old: Value?
        if base.count < Self.fewest, recent.isEmpty {
            old = base.updateValue(value, forKey: key)
        } else {
            old = self[key]
            recent.updateValue(value, forKey: key)
            mergeIfMany()
        }
        if old == nil { count += 1 }
        return old
    }

    /// - Returns: The removed value.
    @discardableResult
    mutating func removeValue(forKey key: Key) -> Value? {
        let old: Value?
        if base.count < Self.fewest, recent.isEmpty {
            old = base.removeValue(forKey: key)
        } else {
            old = self[key]
            guard old != nil else { return nil }
            recent.updateValue(nil, forKey: key)
            mergeIfMany()
        }
        if old != nil { count -= 1 }
        return old
    }

    private mutating func mergeIfMany() {
        guard recent.count >= Self.fewest, recent.count >= base.count / Self.part else { return }
        for (key, change) in recent {
            if let value = change {
                base.updateValue(value, forKey: key)
            } else {
                base.removeValue(forKey: key)
            }
        }
        recent = [:]
    }

    /// All values, unordered.
    var values: [Value] {
        guard !recent.isEmpty else { return Array(base.values) }
        var all: [Value] = []
        all.reserveCapacity(count)
        for (key, value) in base where recent.index(forKey: key) == nil { all.append(value) }
        for case let value? in recent.values { all.append(value) }
        return all
    }
}
