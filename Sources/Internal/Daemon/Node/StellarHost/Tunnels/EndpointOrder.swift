import StellarCore
import StellarState
import StellarSystem

/// Chooses which of another node's addresses this node tries, and in which order.
struct EndpointOrder {
    /// This node's local addresses.
    var own: [String]
    /// The networks that this node is directly connected to.
    var links: [IPv4Subnet]
    /// The networks that are routed into the tunnel, and so cannot carry it.
    var tunneled: [IPv4Subnet]

    /// Returns a node's IP addresses, with LAN addresses first, so that traffic within a site avoids the uplink.
    ///
    /// - Parameter reachedAt: The addresses at which the node's API has answered.
    func hosts(of addresses: NodeAddresses?, reachedAt: [String] = []) -> [String] {
        let local = addresses?.local ?? []
        let families = Set(own.map { $0.contains(":") })
        var seen = Set(own)
        return (local.filter { Self.contain(links, $0) } + reachedAt + (addresses?.public ?? []) + local).filter {
            host in
            // `wg` would reject all peers because of one invalid address.
            HostPort(host: host, port: 1).isNumeric && !Self.contain(tunneled, host)
                && (families.isEmpty || families.contains(host.contains(":"))) && seen.insert(host).inserted
        }
    }

    private static func contain(_ networks: [IPv4Subnet], _ host: String) -> Bool {
        IPv4Address(host).map { address in networks.contains { $0.contains(address) } } ?? false
    }
}
