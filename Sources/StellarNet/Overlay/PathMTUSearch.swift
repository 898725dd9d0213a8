/// Finds the largest packet that reaches another node and returns, from pings of several sizes (as in RFC 8899).
///
/// It needs no help from routers, which may drop both fragments and the ICMP errors that the kernel's own discovery relies on.
/// Send ``probes(upTo:)`` when the search is ``due``, and pass the results to ``record(answered:upTo:at:interval:)``. All sizes
/// are those of IP packets, in bytes.
package struct PathMTUSearch: Sendable {
    /// Every IPv4 path must carry this size (RFC 791).
    package static let minimum: UInt32 = 576
    /// Common link MTUs, and then multiples of 16, to which WireGuard pads its packets.
    private static let sizes: [UInt32] = [1480, 1460, 1450, 1400, 1392, 1360, 1328, 1280, 1200, 1024, 768, minimum]
    /// The rounds of a search (`MAX_PROBES` of RFC 8899). Smaller packets must get through in each of them.
    private static let attempts = 3
    /// Extra probes of the size in use in each round, so that random loss does not lower the limit.
    private static let extraCopies = 3
    private static let firstRetry = Duration.seconds(1)

    /// The path's MTU; nil if it is not known to be below the interface's.
    package private(set) var limit: UInt32?
    /// Whether the node answers empty pings, but none of the ``minimum`` size.
    package private(set) var isBlocked = false
    /// The time of the next probes.
    package private(set) var due = Duration.zero
    /// The largest answer in each round of the current search; nil between searches.
    private var rounds: [UInt32]?
    private var retry = Self.firstRetry

    package init() {}

    /// Checks the path at once, because it has changed.
    package mutating func restart() {
        due = .zero
        rounds = nil
        retry = Self.firstRetry
    }

    /// The sizes to send, largest first. Between searches, they only test whether the last result still holds.
    ///
    /// - Parameter ceiling: The interface's MTU.
    package func probes(upTo ceiling: UInt32) -> [UInt32] {
        let all = [ceiling] + Self.sizes.filter { $0 < ceiling }
        let current = min(limit ?? ceiling, ceiling)
        let check = Array(all.filter { $0 >= current }.suffix(2))
        let search = all + [UInt32](repeating: current, count: Self.extraCopies)
        return (rounds == nil ? check : search.sorted(by: >)) + [TunnelPinger.emptyBytes]
    }

    /// - Parameter interval: The time between checks of a path that has not changed.
    package mutating func record(answered: Set<UInt32>, upTo ceiling: UInt32, at now: Duration, interval: Duration) {
        let largest = probes(upTo: ceiling).first(where: answered.contains) ?? 0
        due = now
        if rounds == nil, largest > 0, largest != min(limit ?? ceiling, ceiling) {
            rounds = []
            return
        }
        if largest == 0 { rounds = nil }
        rounds?.append(largest)
        if let rounds, rounds.count < Self.attempts, largest < ceiling { return }
        let results = rounds.take() ?? [largest]
        isBlocked = results.allSatisfy { $0 == TunnelPinger.emptyBytes }
        guard let best = results.max(), best > TunnelPinger.emptyBytes else {
            // A node that is down says nothing about the path.
            due = now + retry
            retry = min(retry * 2, interval)
            return
        }
        limit = best < ceiling ? best : nil
        due = now + interval
        retry = Self.firstRetry
    }
}
