import StellarCore

extension ClusterNode {
    /// Whether `address` is inside WireGuard, where only other nodes can reach it.
    package var hasTunnelAddress: Bool {
        IPv4Address(String(address.prefix { $0 != ":" })).map { IPv4Subnet.tunnels.contains($0) } ?? false
    }

    /// The API address on the node's own network, as `host:port`.
    package var hostAddress: String {
        guard hasTunnelAddress, let host = localAddresses.first ?? publicAddresses.first else { return address }
        return withAPIPort(host)
    }

    /// The addresses at which a client may reach the node's API, public ones first.
    package var addressesToTry: [String] {
        let addresses = publicAddresses.map(withAPIPort)
        return addresses.contains(hostAddress) ? addresses : addresses + [hostAddress]
    }

    private func withAPIPort(_ host: String) -> String {
        host.contains(":") ? "[\(host)]:\(apiPort)" : "\(host):\(apiPort)"
    }
}
