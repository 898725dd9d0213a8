package import StellarCore

/// The way container traffic travels between nodes.
package enum OverlayMode: Sendable, Hashable {
    /// A static route to each other node's subnet, via that node's address. Nothing is added to packets. The nodes must share a
    /// link, or the routers between them must know the subnets.
    case routes
    /// WireGuard encapsulates and encrypts packets (https://www.wireguard.com/papers/wireguard.pdf).
    ///
    /// - Parameter port: This node's UDP port. Other nodes may use a different one.
    case wireguard(port: UInt16)

    package var isWireGuard: Bool { if case .wireguard = self { true } else { false } }

    /// The name in configurations.
    package var name: String {
        switch self {
        case .routes: "routes"
        case .wireguard: "wireguard"
        }
    }
}

/// Another node, as it reports itself in the store.
package struct OverlayPeer: Sendable, Hashable {
    package var node: String
    package var subnet: IPv4Subnet
    package var address: IPv4Address
    /// The MTU of the peer's interface in bytes, if it reports one.
    package var mtu: UInt32?

    package init(
        node: String,
        subnet: IPv4Subnet,
        address: IPv4Address,
        mtu: UInt32? = nil
    ) {
        self.node = node
        self.subnet = subnet
        self.address = address
        self.mtu = mtu
    }
}

/// The kernel state that lets every container reach every other, computed purely from the store.
///
/// ## Design
/// The plan does not depend on whether nodes are up. A short outage or a restart changes nothing, so nothing has to be
/// relearned afterwards. A node's entries are removed only when the node is forgotten.
package struct OverlayPlan: Sendable, Hashable {
    /// A route, on the overlay's device or on the interface that leads to its gateway.
    package struct Wanted: Sendable, Hashable {
        package var destination: IPv4Subnet
        package var gateway: IPv4Address
        package var isOnDevice: Bool
        /// The node that owns the destination.
        package var node: String
        /// The MTU of the peer or of the path to it in bytes, or nil if this host's link is the limit.
        package var mtu: UInt32?
    }

    /// This host's end of all tunnels.
    package enum Device: Sendable, Hashable {
        /// The MTU is the smallest that a node reports. ``TunnelMesh`` decides the device's peers.
        case wireguard(carrierMTU: UInt32?)
    }

    /// Ordered by destination. The routes do not overlap.
    package var routes: [Wanted] = []
    package var device: Device?
    /// The subnets of all other nodes, if encryption is required. They are unreachable except through the tunnel.
    package var closed: [IPv4Subnet] = []
    /// The source address for the host's own traffic to remote containers. It is the gateway, so that replies are
    /// routable.
    package var source: IPv4Address

    /// - Parameters:
    ///   - subnet: This node's subnet.
    ///   - address: The address at which other nodes reach this node.
    ///   - mtu: The MTU of the interface with that address, or nil if the host is behind a NAT.
    ///   - peers: The other nodes. A node is skipped if its subnet overlaps this node's or an earlier peer's.
    ///   - claimed: The subnets of all other nodes, including those that are not peers yet.
    package init?(
        _ mode: OverlayMode,
        subnet: IPv4Subnet,
        address: IPv4Address,
        mtu: UInt32? = nil,
        peers: [OverlayPeer],
        claimed: [IPv4Subnet] = []
    ) {
        guard let source = subnet.gateway else { return nil }
        self.source = source
        var taken = [subnet]
        for peer in peers.sorted(by: { ($0.subnet, $0.node) < ($1.subnet, $1.node) }) {
            guard let gateway = peer.subnet.gateway, peer.address != address || mode.isWireGuard,
                !taken.contains(where: peer.subnet.overlaps)
            else { continue }
            taken.append(peer.subnet)
            switch mode {
            case .routes:
                let route = Wanted(
                    destination: peer.subnet,
                    gateway: peer.address,
                    isOnDevice: false,
                    node: peer.node,
                    mtu: peer.mtu.flatMap { $0 < mtu ?? .max ? $0 : nil }
                )
                routes.append(route)
            case .wireguard:
                routes.append(Wanted(destination: peer.subnet, gateway: gateway, isOnDevice: true, node: peer.node))
            }
        }
        switch mode {
        case .routes: device = nil
        case .wireguard:
            device = .wireguard(carrierMTU: (peers.map(\.mtu) + [mtu]).compactMap(\.self).min())
            closed = claimed.filter { !$0.overlaps(subnet) }.sorted()
        }
    }

    /// Lowers the MTUs of the routes to the measured ones, which are keyed by node name.
    package mutating func limitRoutes(to pathMTUs: [String: UInt32]) {
        for (index, route) in routes.enumerated() {
            if let limit = pathMTUs[route.node] { routes[index].mtu = min(limit, route.mtu ?? .max) }
        }
    }
}
