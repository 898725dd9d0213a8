/// Decides which clients to limit. Below the node's capacity, a client may have any number of connections.
///
/// With too many connections, the clients that have the most are limited. With too little memory, the count says little, because
/// one HTTP/2 connection can hold 80 MB. Clients are then ranked by an estimate of their cost. ``ClientLimiter`` is the driver.
struct ClientLimitPlanner {
    typealias Connection = HostConnections.Connection

    /// Enough for a few browsers with HTTP/2.
    private static let minimumShare = 4
    /// Bounds the size of a firewall transaction.
    private static let maximumClients = 1000
    /// The proxy keeps growing for a moment while it ends the requests of closed connections.
    private static let settlingTime = Duration.seconds(2)
    /// How long the limits get to free memory before the proxy is restarted.
    private static let restartDelay = Duration.seconds(10)
    /// A connection that has been silent for this long has not caused the latest growth.
    private static let idleTime = Duration.seconds(5)
    /// Beyond this many unanswered bytes, a connection is probably streaming an upload.
    private static let maximumChargedBytes = 256 << 10

    private(set) var limit = ClientLimit()
    private let exempt: [ClosedRange<UInt128>]
    /// The proxy's lowest memory since the last limit. Go returns freed memory slowly, so only new growth counts.
    private var handledMemory = 0
    private var settlesAt: ContinuousClock.Instant?
    private var oversizedSince: ContinuousClock.Instant?

    /// - Parameter exempt: The CIDR ranges that are never limited.
    init(exempt: [String]) { self.exempt = exempt.compactMap(ProxyClient.range) }

    /// Records a measurement, and returns whether the proxy has kept half of the node's memory despite the limits.
    mutating func needsRestart(at load: ProxyLoad, now: ContinuousClock.Instant) -> Bool {
        oversizedSince = load.proxyMemory > load.totalMemory / 2 ? oversizedSince ?? now : nil
        return now - (oversizedSince ?? now) >= Self.restartDelay
    }

    /// Records a measurement, and returns whether the connections must be listed for ``shed(_:at:now:)``.
    mutating func mayBeOverloaded(at load: ProxyLoad, now: ContinuousClock.Instant) -> Bool {
        handledMemory = now < settlesAt ?? now ? load.proxyMemory : min(handledMemory, load.proxyMemory)
        return needsMemory(at: load) || load.sockets > load.maximumConnections
    }

    private func needsMemory(at load: ProxyLoad) -> Bool {
        load.isShortOfMemory && load.proxyMemory > handledMemory + load.totalMemory / 64
    }

    /// Updates ``limit``, and returns the connections to close, starting with the costliest client's. Nil if nothing changes.
    mutating func shed(_ connections: [Connection], at load: ProxyLoad, now: ContinuousClock.Instant) -> [Connection]? {
        let isCrowded = connections.count > load.maximumConnections
        let needsMemory = needsMemory(at: load)
        guard needsMemory || isCrowded else { return nil }
        let estimates = needsMemory && !load.isHTTP1Only
        func cost(_ list: [Connection]) -> Int { estimates ? list.map(Self.memoryCost).reduce(0, +) : list.count }
        // Exempt connections count as one client, so that the others do not pay for an overload that a CDN causes.
        let groups = Dictionary(grouping: connections) { connection -> ProxyClient? in
            exempt.contains { $0.contains(connection.peer.rawValue) } ? nil : connection.peer.group
        }
        let costs = groups.mapValues(cost)
        let target = needsMemory ? cost(connections) / 2 : load.maximumConnections * 3 / 4
        let share = max(Self.minimumShare, Self.fairShare(of: target, among: Array(costs.values)))
        // While HTTP/3 may be the cause, clients with ordinary connections are spared.
        let suspectsQUIC = estimates && limit.quicClosedUntil ?? now <= now
        limit.clients = limit.clients.filter { $0.value.end > now }
        var excess: [Connection] = []
        for case (let client?, let cost) in costs.sorted(by: { $0.value > $1.value }) where cost > share {
            let own = groups[client, default: []].sorted { Self.memoryCost(of: $0) < Self.memoryCost(of: $1) }
            if suspectsQUIC, cost <= 2 * own.count { continue }
            let kept = own.count * share / cost / 2
            excess += own.dropFirst(kept)
            if limit.clients.count < Self.maximumClients || limit.clients[client] != nil {
                limit.clients[client] = .init(kept: kept, end: now + ClientLimit.duration)
            }
        }
        guard needsMemory else { return excess.isEmpty ? nil : excess }
        handledMemory = load.proxyMemory
        limit.quicClosedUntil = now + ClientLimit.duration
        if !excess.isEmpty { settlesAt = now + Self.settlingTime }
        return excess
    }

    /// One for being active, and one for each unanswered KiB. Caddy does not report its memory or requests by client.
    private static func memoryCost(of connection: Connection) -> Int {
        (connection.silence < idleTime ? 1 : 0) + min(connection.unansweredBytes, maximumChargedBytes) / 1024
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
