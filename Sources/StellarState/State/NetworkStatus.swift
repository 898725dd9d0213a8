package import StellarCore
package import StellarNet
package import StellarStore

/// Where a node's containers are reached, as the node reports it in the replicated store under `<node>/network`. The store
/// keeps it, so the routes to the node are right while it is down, and after any node restarts.
package struct NetworkStatus: StoredValue {
    /// The host's address. IPv4, as the containers' are.
    package var address: IPv4Address
    /// ``OverlayMode/name``
    package var overlay: String
    /// Of `vxlan`.
    var networkID: UInt32?
    /// Of `vxlan` and `wireguard`.
    package var port: UInt16?
    /// The host's public key, of `wireguard`.
    package var key: String?
    /// Largest packet of the host's interface, in bytes.
    package var mtu: UInt32?

    package init(address: IPv4Address, mode: OverlayMode, mtu: UInt32? = nil, key: WireGuardKey? = nil) {
        self.address = address
        self.mtu = mtu
        self.key = key?.description
        overlay = mode.name
        switch mode {
        case .routes: break
        case .vxlan(let networkID, let port): (self.networkID, self.port) = (networkID, port)
        case .wireguard(let port): self.port = port
        }
    }

    /// The host's end of an encrypted tunnel.
    package var tunnel: WireGuardEnd? {
        guard let port, let key = key.flatMap(WireGuardKey.init) else { return nil }
        return WireGuardEnd(key: key, port: port)
    }

    /// Why this node and `node` do not reach each other's containers; nil where their overlays are alike.
    package func mismatch(with other: NetworkStatus, of node: String) -> String? {
        // Each end of an encrypted tunnel may have its own port.
        let isAlike = networkID == other.networkID && (port == other.port || tunnel != nil)
        guard overlay != other.overlay || !isAlike else { return nil }
        return "node \(node) uses \(other.overlayText), this node uses \(overlayText); "
            + "set Overlay, VXLANID and VXLANPort alike on all nodes"
    }

    private var overlayText: String {
        guard let networkID, let port else { return overlay }
        return "\(overlay) (id \(networkID), port \(port))"
    }
}

/// The keys of subnets and routes in the bucket of the network.
package enum NetworkKeys {
    package static let subnets = "subnets."
    package static let routes = "routes."

    package static func subnet(_ node: String) -> String { subnets + encoded(node) }

    /// The claims among the entries; undecodable ones are left out.
    package static func claims(_ entries: [StoreEntry]) -> [SubnetClaim] {
        entries.compactMap { entry in
            guard entry.key.key.hasPrefix(subnets), let value = entry.value,
                let subnet = IPv4Subnet(String(decoding: value, as: UTF8.self))
            else { return nil }
            let node = decoded(entry.key.key.dropFirst(subnets.count))
            return SubnetClaim(node: node, subnet: subnet, stamp: entry.stamp.rawValue)
        }
    }

    /// The routes that people added: `routes.<CIDR>` is `<CIDR>:<address>`.
    package static func added(_ entries: [StoreEntry]) -> [AddedRoute] {
        entries.compactMap { entry in
            guard entry.key.key.hasPrefix(routes), let value = entry.value,
                let subnet = IPv4Subnet(String(entry.key.key.dropFirst(routes.count)))
            else { return nil }
            let text = String(decoding: value, as: UTF8.self)
            guard let colon = text.firstIndex(of: ":"),
                let target = IPv4Address(String(text[text.index(after: colon)...]))
            else { return nil }
            return AddedRoute(destination: subnet, target: target)
        }
    }

    /// A dot of a node's name would end it in `ips.<node>.<container id>`.
    package static func encoded(_ node: String) -> String {
        node.replacing("%", with: "%25").replacing(".", with: "%2E")
    }

    package static func decoded(_ text: some StringProtocol) -> String {
        String(text).replacing("%2E", with: ".").replacing("%25", with: "%")
    }
}

extension StorePort {
    /// The claims of all nodes, also of those that must yield.
    package var subnetClaims: [SubnetClaim] {
        NetworkKeys.claims(entries(StoreBucket.network, prefix: NetworkKeys.subnets))
    }
}
