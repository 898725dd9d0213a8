import StellarCore

/// Elects one node to order each host name's certificate, so that the CA does not get duplicate orders. The other nodes
/// wait.
///
/// Nodes learn at different moments that a certificate is needed, so the first election does not depend on the time. If that
/// node gets no certificate, the nodes take turns by the clock.
struct CertificateOrders {
    /// The number of seconds before another node is elected, in case the current one cannot reach the CA. Let's Encrypt
    /// allows five failures an hour.
    static let turn: Int64 = 900
    /// The number of seconds for which the first election holds. It covers all attempts.
    static let firstTurn: Int64 = 300
    /// The number of seconds that a newly elected node waits for its predecessor to finish an order and share the result.
    static let handover: Int64 = 30

    /// The host names that this node orders certificates for, or waits for.
    struct Plan: Sendable, Hashable {
        /// The hosts whose certificate another node orders.
        var waits: Set<String> = []
        /// The hosts whose certificate this node orders now.
        var orders: Set<String> = []
    }

    /// The number of seconds between attempts. Caddy retries an order for three minutes and ignores duplicates
    /// meanwhile, but it may have lost the first one.
    private static let pause: Int64 = 60
    private static let attempts = 3

    private struct Order {
        /// The start of the first turn.
        var start: Int64
        var turn: Int64 = 0
        /// The number of this node's attempts in this turn.
        var count = 0
        var nextAttempt = Int64.min
        /// The last other node that was elected, and the end of its handover.
        var predecessor: (node: String, until: Int64)?

        /// Counts an attempt if one is due.
        mutating func attempt(turn: Int64, now: Int64) -> Bool {
            if turn != self.turn { resetAttempts() }
            self.turn = turn
            guard count < CertificateOrders.attempts, now >= nextAttempt else { return false }
            count += 1
            nextAttempt = now + CertificateOrders.pause
            return true
        }

        mutating func resetAttempts() {
            count = 0
            nextAttempt = .min
        }
    }

    /// The certificates that are needed, keyed by host name.
    private var orders: [String: Order] = [:]
    private var knownNodes: Set<String> = []

    /// - Parameters:
    ///   - hosts: The host names that need a new or renewed certificate.
    ///   - nodes: The nodes whose proxy is running.
    ///   - now: seconds since 1970.
    mutating func plan(_ hosts: Set<String>, nodes: some Collection<String>, own: String, now: Int64) -> Plan {
        // A new node is in its first turn, so the others start over too. It may also be the first that the CA can reach.
        let hasNewNode = nodes.contains { $0 != own && !knownNodes.contains($0) }
        knownNodes.formUnion(nodes)
        orders = orders.filter { hosts.contains($0.key) }
        var plan = Plan()
        for host in hosts {
            var order = orders[host] ?? Order(start: now)
            if hasNewNode { order = Order(start: now, predecessor: order.predecessor) }
            let turn = now - order.start < Self.firstTurn ? 0 : now / Self.turn
            if let node = Self.node(for: host, among: nodes, turn: turn), node != own {
                order.predecessor = (node, now + Self.handover)
            }
            if let other = order.predecessor, now < other.until, nodes.contains(other.node) {
                plan.waits.insert(host)
            } else if order.attempt(turn: turn, now: now) {
                plan.orders.insert(host)
            }
            orders[host] = order
        }
        return plan
    }

    /// Lets failed orders be retried immediately.
    mutating func reset() {
        for host in orders.keys { orders[host]?.resetAttempts() }
    }

    /// Returns the node that orders a host's certificate. Nodes with the same member list agree on the result.
    static func node(for host: String, among nodes: some Collection<String>, turn: Int64) -> String? {
        nodes.ranked(for: "\(host) \(turn)", by: \.self).first
    }
}
