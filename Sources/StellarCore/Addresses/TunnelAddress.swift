extension IPv4Subnet {
    // The prefix length is a valid constant.
    // swift-format-ignore: NeverForceUnwrap
    /// The addresses of nodes inside WireGuard. They come from the reserved block 240.0.0.0/4 (RFC 1112, section 4), which
    /// Linux routes like any other, so that they do not collide with a LAN, a VPN or carrier-grade NAT.
    package static let tunnels = IPv4Subnet(containing: IPv4Address(248, 0, 0, 0), prefixLength: 6)!
}

extension IPv4Address {
    /// A node's permanent address inside WireGuard. It is a hash of the name, so nodes need no agreement.
    package static func tunnel(of node: String) -> IPv4Address {
        // Addresses are allocated in pairs, without the network's first and last pair.
        let pair = UInt32(fnv1a(node) % UInt64(IPv4Subnet.tunnels.count / 2 - 2)) + 1
        return IPv4Address(rawValue: IPv4Subnet.tunnels.network.rawValue + 2 * pair)
    }

    /// A node's second address inside WireGuard. It is never relayed, so pinging it tests the direct path.
    package static func tunnelProbe(of node: String) -> IPv4Address {
        IPv4Address(rawValue: tunnel(of: node).rawValue + 1)
    }
}
