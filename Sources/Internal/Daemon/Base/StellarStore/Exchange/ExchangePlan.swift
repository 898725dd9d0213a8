import StellarSystem

/// Schedules exchanges. Requests are coalesced, and only one exchange runs at a time.
struct ExchangePlan: Sendable {
    struct Wanted: Sendable {
        var at: MonotonicTime
        /// nil: any node.
        var peer: String?
        var isFull: Bool
        /// Whether the only reason is missing writes, which gossip may still deliver first.
        var isForGap: Bool
    }

    private(set) var wanted: Wanted?
    /// The peer of the running exchange.
    private(set) var running: String?
    private var earliest = MonotonicTime(nanoseconds: .min)
    private(set) var failures = 0
    /// The number of consecutive full exchanges after which the two nodes still differed.
    var fruitless = 0
    /// The number of consecutive exchanges after which writes were still missing.
    var gaps = 0

    mutating func want(_ peer: String?, at: MonotonicTime, isFull: Bool = false, isForGap: Bool = false) {
        guard var wanted else {
            wanted = Wanted(at: at, peer: peer, isFull: isFull, isForGap: isForGap)
            return
        }
        wanted.at = min(wanted.at, at)
        // A pending full exchange keeps its peer.
        if let peer, isFull || !wanted.isFull { wanted.peer = peer }
        wanted.isFull = wanted.isFull || isFull
        wanted.isForGap = wanted.isForGap && isForGap
        self.wanted = wanted
    }

    /// When the next exchange is due.
    var due: MonotonicTime? {
        guard running == nil, let wanted else { return nil }
        return max(wanted.at, earliest)
    }

    /// Removes and returns the pending exchange if it is due.
    mutating func take(now: MonotonicTime) -> Wanted? {
        guard let due, due <= now else { return nil }
        defer { wanted = nil }
        return wanted
    }

    mutating func began(with peer: String, next: MonotonicTime) {
        running = peer
        earliest = next
    }

    mutating func ended(failed: Bool) {
        running = nil
        failures = failed ? min(failures + 1, 16) : 0
    }
}
