/// A part of the daemon whose port an app cannot publish. Nodes report the raw value in place of a process name.
package enum ClusterListener: String, Sendable, CaseIterable {
    case api = "Stellar's API"
    case gossip = "Stellar's gossip"
    case wireguard = "Stellar's WireGuard tunnel"

    /// A setting that moves the API away from port 9000.
    package static let movedAPISetting = #""GRPCAddress": "0.0.0.0:7950""#

    /// The tunnel's default port. WireGuard's usual port, 51820, is left to the owner's own VPN.
    package static let defaultWireGuardPort = 7947

    /// The ports that a daemon uses by default.
    package static func defaultPorts(isUDP: Bool) -> [(number: Int, listener: Self)] {
        isUDP ? [(7946, .gossip), (defaultWireGuardPort, .wireguard)] : [(9000, .api), (7946, .gossip)]
    }

    /// Says how to resolve a conflict between a published port and the process or listener that has the port.
    package static func advice(forPortHeldBy holder: String) -> String {
        let steps =
            "in /etc/stellar.json on every node, allow that port in your firewalls, and run on each node: "
            + "systemctl restart stellar"
        switch ClusterListener(rawValue: holder) {
        case .api:
            return "publish another port, such as 19000:9000. Or move the API: set \(movedAPISetting) \(steps)"
        case .wireguard: return "publish another port. Or move the tunnel: set \"WireGuardPort\": 7948 \(steps)"
        case .gossip: return "publish another port"
        case nil: return "stop that process, or publish another port"
        }
    }
}
