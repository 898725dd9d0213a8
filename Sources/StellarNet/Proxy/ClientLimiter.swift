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
    private var lastLimit: ContinuousClock.Instant?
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
        lastLimit != nil ? Self.alertPeriod : isProxyRunning ? Self.period : nil
    }

    /// Whether the limits have failed to free the proxy's memory.
    package func needsRestart(at load: ProxyLoad, now: ContinuousClock.Instant) -> Bool {
        planner.needsRestart(at: load, now: now)
    }

    /// Limits clients if the load requires it. Calls must not overlap.
    package func check(_ load: ProxyLoad, now: ContinuousClock.Instant) async throws {
        if let lastLimit, now - lastLimit > Self.alertDuration {
            self.lastLimit = nil
            _ = try await NFTProgram.run(ClientLimit.removal)
        }
        guard planner.mayBeOverloaded(at: load, now: now) else { return }
        let ports = [httpPort, httpsPort]
        let connections = try await BlockingThreads.run {
            try HostConnections.list(families: [AF_INET, AF_INET6]).filter { ports.contains($0.localPort) }
        }
        let wasQUICOpen = planner.limit.quicClosedUntil ?? now <= now
        guard let excess = planner.shed(connections, at: load, now: now) else { return }
        lastLimit = now
        if excess.isEmpty, wasQUICOpen { logger.warning("the proxy is short of memory; closing HTTP/3 for a minute") }
        warn(closing: excess, now: now)
        let commands = planner.limit.commands(httpPort: httpPort, httpsPort: httpsPort, exempt: exempt, now: now)
        // Each step helps on a kernel that lacks support for the other.
        var failure: (any Error)?
        do { _ = try await NFTProgram.run(commands) } catch { failure = error }
        try await BlockingThreads.run { try HostConnections.close(excess) }
        if let failure { throw failure }
    }

    private func warn(closing excess: [HostConnections.Connection], now: ContinuousClock.Instant) {
        guard let largest = excess.first?.peer.group else { return }
        if let lastWarning, now - lastWarning < ClientLimit.duration { return }
        lastWarning = now
        logger.warning(
            "the proxy is near this node's capacity; limiting the clients that use the most",
            metadata: [
                "closed": "\(excess.count)", "limited": "\(planner.limit.clients.count)", "largest": "\(largest)",
            ]
        )
    }
}
