import StellarInvariants

/// Tracks buffered bytes per holder (connection) and picks one to drop if the total exceeds the limit.
///
/// The largest holder is dropped. Rejecting new allocations instead would let one greedy client lock out the others.
package struct BufferBudget<Holder: Hashable & Comparable & Sendable>: Sendable {
    /// The minimum change, in bytes, that a holder reports. Small calls therefore take no lock, and each connection may
    /// be undercounted by up to this amount.
    package static var step: Int { 64 << 10 }

    private let limit: Int
    private var held: [Holder: Int] = [:]
    /// The bytes of all holders that were not dropped.
    package private(set) var total = 0

    package init(limit: Int) {
        self.limit = limit
    }

    /// - Returns: the holder to drop. Its bytes do not count until it reports again.
    package mutating func report(_ holder: Holder, _ bytes: Int) -> Holder? {
        remove(holder)
        if bytes > 0 {
            held[holder] = bytes
            total += bytes
        }
        guard total > limit else { return nil }
        guard let most = held.max(by: { ($0.value, $0.key) < ($1.value, $1.key) }) else { return nil }
        remove(most.key)
        return most.key
    }

    package mutating func remove(_ holder: Holder) {
        total -= held.removeValue(forKey: holder) ?? 0
        // A drifting total would shed honest connections, or none.
        invariant(total == held.values.reduce(0, +), "the total is the sum of the holders")
    }
}
