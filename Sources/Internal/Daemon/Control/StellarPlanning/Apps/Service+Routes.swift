package import StellarCore

extension Service {
    /// Whether clients can reach the service through any node.
    package var isExposed: Bool { !ports.isEmpty || endpoints.contains { $0.protocol == .http && $0.host != nil } }

    /// Identifies the service's URLs and published ports; see ``Rollout/failingRoutes``.
    var routeNames: [String] {
        endpoints.filter { $0.protocol == .http && $0.host != nil }.map(\.routeName)
            + ports.map(\.routeName)
    }
}

extension Endpoint {
    /// The key in ``Rollout/failingRoutes``. It stays the same if the route moves to another service or container port.
    package var routeName: String { (host ?? "").lowercased() + (http?.path ?? "") }
}

extension PublishedPort {
    /// See ``Endpoint/routeName``.
    package var routeName: String { "published port \(ports.lowerBound)" }
}

extension App {
    package func publishes(tcpPort port: Int) -> Bool {
        services.flatMap(\.ports).contains { $0.transport == .tcp && $0.ports.contains(UInt16(clamping: port)) }
    }
}
