import StellarCore
import StellarPlanning
import StellarSystem

/// The current IP addresses of a node's host, as the node reports them. They can change at any time.
package struct NodeAddresses: StoredValue {
    /// The IPv4 and IPv6 addresses of the host's interfaces, at which nearby nodes may reach it. The preferred one is first.
    package var local: [String] = []
    /// The addresses at which visitors, clients and distant nodes reach it, IPv4 first. Empty if it accepts no connections
    /// from outside its network.
    package var `public`: [String] = []
    /// The TCP port of its API.
    package var apiPort: UInt16

    package init(local: [String] = [], public: [String] = [], apiPort: UInt16) {
        (self.local, self.public, self.apiPort) = (local, `public`, apiPort)
    }

    /// Each address with the API's port, as `host:port`. The public ones are first.
    package var apiAddresses: [String] {
        (self.public + local).map { HostPort(host: $0, port: Int(apiPort)).description }
    }
}

extension StoreBackend {
    package func addresses(of node: String) -> NodeAddresses? { get(node, from: Tables.nodeAddresses) }

    /// A node's API addresses for hosts that are not nodes, and so cannot reach a tunnel address. The main one is first.
    package func outsideAddresses(of node: String, announced: String) -> [String] {
        let others = (addresses(of: node)?.apiAddresses ?? []).filter { $0 != announced }
        guard let host = HostPort(announced).flatMap({ IPv4Address($0.host) }), IPv4Subnet.tunnels.contains(host) else {
            return [announced] + others
        }
        return others
    }
}
