package import StellarCore
package import StellarSystem

extension ProbeResult {
    /// The most sockets that a message lists.
    private static let shownListeners = 5

    /// Explains a failed readiness check of `address` and `port`, given the sockets that the container listens on.
    package static func notReady(port: UInt16, address: IPv4Address?, listeners: [Listener]) -> ProbeResult {
        let own = Set(listeners).sorted { ($0.port, $0.host) < ($1.port, $1.host) }
        guard !own.isEmpty else {
            return .unhealthy("nothing is listening on port \(port); if the port is unused, remove it from the service")
        }
        let onPort = own.filter { $0.port == port }
        // The process may have opened the port just after the probe.
        if onPort.contains(where: { $0.host == "0.0.0.0" || $0.host == address?.description }) {
            return .unhealthy("port \(port) is open but does not accept connections")
        }
        if onPort.contains(where: { $0.host == "[::]" }) {
            return .wrongAddress(
                "[::]:\(port) has not accepted an IPv4 connection yet; if that lasts, listen on 0.0.0.0"
            )
        }
        let shown = (onPort.isEmpty ? own : onPort).prefix(shownListeners).map(\.description).joined(separator: ", ")
        let advice = onPort.isEmpty ? "0.0.0.0:\(port), or correct the port in the app file" : "0.0.0.0"
        return .wrongAddress(
            "not reachable on port \(port). The process is listening on \(shown). Make it listen on \(advice)"
        )
    }
}

extension HealthCheck.Probe {
    /// The port that the probe connects to, if any.
    var port: UInt16? {
        switch self {
        case .tcp(let port), .grpc(let port, _): port
        case .http(let request): request.port
        case .exec, .none: nil
        }
    }
}
