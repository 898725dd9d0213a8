import StellarCore

/// Elects one node to order each host name's certificate, so that the CA does not get duplicate orders. The other nodes
/// wait.
struct CertificateOrders {
    /// The number of seconds before another node is elected, in case the current one cannot reach the CA. Let's Encrypt
    /// allows five failures an hour.
    static let turn: Int64 = 900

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
        var turn: Int64
        var count: Int
        var latest: Int64
    }

    /// This node's orders, keyed by host name.
    private var ordered: [String: Order] = [:]

    /// - Parameters:
    ///   - hosts: The host names that need a new or renewed certificate.
    ///   - nodes: The nodes whose proxy is running.
    ///   - now: seconds since 1970.
    mutating func plan(_ hosts: Set<String>, nodes: some Collection<String>, own: String, now: Int64) -> Plan {
        let turn = now / Self.turn
        ordered = ordered.filter { hosts.contains($0.key) && $0.value.turn == turn }
        var plan = Plan()
        for host in hosts {
            if let node = Self.node(for: host, among: nodes, turn: turn), node != own {
                plan.waits.insert(host)
                continue
            }
            let count = ordered[host]?.count ?? 0
            if let before = ordered[host], count >= Self.attempts || now - before.latest < Self.pause { continue }
            ordered[host] = Order(turn: turn, count: count + 1, latest: now)
            plan.orders.insert(host)
        }
        return plan
    }

    /// Lets failed orders be retried immediately.
    mutating func reset() { ordered = [:] }

    /// Returns the node that orders a host's certificate. Nodes with the same member list agree on the result.
    static func node(for host: String, among nodes: some Collection<String>, turn: Int64) -> String? {
        nodes.ranked(for: "\(host) \(turn)", by: \.self).first
    }
}
