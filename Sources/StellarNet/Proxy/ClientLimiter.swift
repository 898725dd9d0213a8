import Glibc
package import Logging

/// Keeps a flood of connections from exhausting the node. It adds no firewall rule until the proxy is near the node's capacity.
package actor ClientLimiter {
    private static let period = Duration.seconds(1)
    /// A flood may continue from another address, or when its limit ends. So checks are more frequent for ``alertDuration``.
    private static let alertPeriod = Duration.milliseconds(250)
    private static let alertDuration = ClientLimit.duration * 2

    private let httpPort: Int
    private let httpsPort: Int
    private let exempt: [String]
    private let logger: Logger
    private var planner: ClientLimitPlanner
    private var last: (limit: ClientLimit, time: ContinuousClock.Instant)?
    private var lastWarning: ContinuousClock.Instant?

    /// - Parameter trusted: The CIDR ranges of CDNs and load balancers, which are never limited.
    package init(httpPort: Int, httpsPort: Int, trusted: [String], logger: Logger) {
        self.httpPort = httpPort
        self.httpsPort = httpsPort
        self.logger = logger
        exempt = trusted + ["127.0.0.0/8", "::1/128"]
        planner = ClientLimitPlanner(exempt: exempt)
    }

    /// The time until the next check; nil if none is needed.
    package func delay(isProxyRunning: Bool) -> Duration? {
        last != nil ? Self.alertPeriod : isProxyRunning ? Self.period : nil
    }

    /// Limits clients if the load requires it. Calls must not overlap.
    package func check(_ load: ProxyLoad, now: ContinuousClock.Instant) async throws {
        if let last, now - last.time > Self.alertDuration {
            self.last = nil
            _ = try await PolicyFirewall.runNFT(ClientLimit.removal)
        }
        guard planner.mayBeOverloaded(at: load) else { return }
        let ports = [httpPort, httpsPort]
        let connections = try await BlockingThreads.run {
            try HostConnections.list(families: [AF_INET, AF_INET6]).filter { ports.contains($0.localPort) }
        }
        guard var limit = planner.limit(at: load, peers: connections.map(\.peer)) else { return }
        if let last, last.limit.closesQUIC, now - last.time < ClientLimit.duration { limit.closesQUIC = true }
        last = (limit, now)
        warn(about: limit, connections: connections.count, now: now)
        let groups = Dictionary(grouping: connections.filter { !planner.isExempt($0.peer) }, by: \.peer.group)
        let excess = limit.clients.flatMap { groups[$0, default: []].dropFirst(limit.kept) }
        // Each step helps on a kernel that lacks support for the other.
        var failure: (any Error)?
        do {
            _ = try await PolicyFirewall.runNFT(
                limit.commands(httpPort: httpPort, httpsPort: httpsPort, exempt: exempt)
            )
        } catch {
            failure = error
        }
        try await BlockingThreads.run { try HostConnections.close(excess) }
        if let failure { throw failure }
    }

    private func warn(about limit: ClientLimit, connections: Int, now: ContinuousClock.Instant) {
        if let lastWarning, now - lastWarning < ClientLimit.duration { return }
        lastWarning = now
        logger.warning(
            "the proxy is near this node's capacity; limiting the clients with the most connections",
            metadata: [
                "connections": "\(connections)", "limited": "\(limit.clients.count)",
                "largest": "\(limit.clients.prefix(3).map(\.description).joined(separator: " "))",
            ]
        )
    }
}
