import StellarSystem

/// The proxy's use of a node, and the node's capacity. Memory is in bytes.
package struct ProxyLoad: Sendable {
    /// An unfinished request takes about this much, and an idle connection a fifth of it.
    private static let bytesPerConnection = 256 << 10

    var totalMemory: Int
    var availableMemory: Int
    var proxyMemory: Int
    /// `nf_conntrack_max`; 0 if it is unknown or unlimited.
    var trackedConnections: Int
    /// All TCP sockets of the host: a cheap upper bound for the proxy's connections.
    var sockets: Int
    /// Whether each connection has at most one request, so that counting them measures a client's cost.
    package var isHTTP1Only = false

    /// A visitor takes a second conntrack entry for the replica. The last third of the table is for everything else.
    var maximumConnections: Int {
        min(totalMemory / Self.bytesPerConnection, trackedConnections > 0 ? trackedConnections / 3 : .max)
    }

    /// The memory that the proxy may use on a node that has plenty available.
    package var maximumMemory: Int { totalMemory / 3 }

    /// Whether the proxy is above ``maximumMemory``, or is large and could not double.
    package var isShortOfMemory: Bool { proxyMemory > min(maximumMemory, max(totalMemory / 8, availableMemory)) }
}

extension ProxyLoad {
    /// Measures this host.
    ///
    /// - Parameter pid: The proxy's process, if it is running.
    package init?(pid: Int32?) {
        guard let total = ProcFile.number(after: "MemTotal:", in: "/proc/meminfo") else { return nil }
        totalMemory = total << 10
        availableMemory = (ProcFile.number(after: "MemAvailable:", in: "/proc/meminfo") ?? total) << 10
        proxyMemory = (pid.flatMap { ProcFile.number(after: "RssAnon:", in: "/proc/\($0)/status") } ?? 0) << 10
        trackedConnections = ConnectionLimit.tableSize
        sockets = ["sockstat", "sockstat6"].compactMap { ProcFile.number(after: "inuse", in: "/proc/net/\($0)") }
            .reduce(0, +)
    }
}
