/// A temporary limit on the clients that have the most connections to the proxy.
struct ClientLimit: Sendable, Hashable {
    /// The kernel ends the limit after this time, even if the daemon has stopped.
    static let duration = Duration.seconds(60)
    private static let table = "inet stellar-clients"
    /// Deleting a missing table is an error, but adding an existing one is not.
    static let removal = ["add table \(table)", "delete table \(table)"]

    /// The limited values of ``ProxyClient/group``, starting with the one that has the most connections.
    var clients: [ProxyClient]
    /// How many connections each keeps. It may open as many new ones, because `ct count` sees only those.
    var kept: Int
    /// QUIC connections are invisible to the kernel, so HTTP/3 can only be closed for everyone. Browsers then use TCP.
    var closesQUIC: Bool

    /// Returns the nft(8) commands that replace any earlier limit with this one.
    ///
    /// - Parameter exempt: CIDR ranges, which may lie within a limited prefix.
    func commands(httpPort: Int, httpsPort: Int, exempt: [String]) -> [String] {
        let table = Self.table
        let rule = "add rule \(table) input"
        func expiringSet(_ name: String, type: String, elements: [String]) -> [String] {
            ["add set \(table) \(name) { type \(type); timeout \(Self.duration.components.seconds)s; }"]
                + (elements.isEmpty ? [] : ["add element \(table) \(name) { \(elements.joined(separator: ", ")) }"])
        }
        var commands =
            Self.removal + ["add table \(table)", "add chain \(table) input { type filter hook input priority 20; }"]
        commands += exempt.map { "\(rule) \($0.contains(":") ? "ip6" : "ip") saddr \($0) accept" }
        commands += expiringSet("quic", type: "inet_service", elements: closesQUIC ? ["\(httpsPort)"] : [])
        commands.append("\(rule) udp dport @quic reject")
        let isNew = "tcp dport { \(httpPort), \(httpsPort) } tcp flags & (syn | ack) == syn"
        for (family, source) in [
            ("ipv4", "ip saddr"), ("ipv6", "ip6 saddr & \(ProxyClient(rawValue: ProxyClient.ipv6Mask))"),
        ] {
            let members = clients.filter { ($0.ipv4 != nil) == (family == "ipv4") }.map(\.description)
            commands += expiringSet("limited-\(family)", type: "\(family)_addr", elements: members)
            let isOver = "add @open-\(family) { \(source) ct count over \(kept) }"
            commands += [
                "add set \(table) open-\(family) { type \(family)_addr; flags dynamic; }",
                "\(rule) \(isNew) \(source) @limited-\(family) \(isOver) reject with tcp reset",
            ]
        }
        return commands
    }
}

/// Decides which clients to limit. Below the node's capacity, a client may have any number of connections.
///
/// Memory counts too, because one HTTP/2 connection can carry hundreds of requests. ``ClientLimiter`` is the driver.
struct ClientLimitPlanner {
    /// Enough for a few browsers with HTTP/2.
    private static let minimumShare = 4
    /// Bounds the size of a firewall transaction.
    private static let maximumClients = 1000

    private let exempt: [ClosedRange<UInt128>]
    /// The proxy's lowest memory since the last limit. Go returns freed memory slowly, so only new growth counts.
    private var handledMemory = 0

    /// - Parameter exempt: The CIDR ranges that are never limited.
    init(exempt: [String]) { self.exempt = exempt.compactMap(ProxyClient.range) }

    func isExempt(_ client: ProxyClient) -> Bool { exempt.contains { $0.contains(client.rawValue) } }

    /// Records a measurement, and returns whether the connections must be listed for ``limit(at:peers:)``.
    mutating func mayBeOverloaded(at load: ProxyLoad) -> Bool {
        handledMemory = min(handledMemory, load.proxyMemory)
        return needsMemory(at: load) || load.sockets > load.maximumConnections
    }

    private func needsMemory(at load: ProxyLoad) -> Bool {
        load.isShortOfMemory && load.proxyMemory > handledMemory + load.totalMemory / 64
    }

    /// - Parameter peers: The client of each connection.
    mutating func limit(at load: ProxyLoad, peers: [ProxyClient]) -> ClientLimit? {
        let needsMemory = needsMemory(at: load)
        guard needsMemory || peers.count > load.maximumConnections else { return nil }
        handledMemory = load.proxyMemory
        var counts: [ProxyClient: Int] = [:]
        for peer in peers where !isExempt(peer) { counts[peer.group, default: 0] += 1 }
        // Exempt connections count as one client, so that the others do not pay for an overload that a CDN causes.
        let exempted = peers.count - counts.values.reduce(0, +)
        let target = min(load.maximumConnections * 3 / 4, needsMemory ? peers.count / 2 : .max)
        let share = max(Self.minimumShare, Self.fairShare(of: target, among: Array(counts.values) + [exempted]))
        let clients = counts.filter { $0.value > share }.sorted { $0.value > $1.value }.prefix(Self.maximumClients)
        guard needsMemory || !clients.isEmpty else { return nil }
        return ClientLimit(clients: clients.map(\.key), kept: share / 2, closesQUIC: needsMemory)
    }

    /// Returns the highest limit per client at which all demands add up to at most `total` (max-min fairness).
    private static func fairShare(of total: Int, among demands: [Int]) -> Int {
        var remaining = total
        for (index, demand) in demands.sorted().enumerated() {
            let share = remaining / (demands.count - index)
            if demand > share { return share }
            remaining -= demand
        }
        return total
    }
}
