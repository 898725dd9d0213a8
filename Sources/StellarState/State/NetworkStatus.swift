package import StellarCore
package import StellarNet
import StellarStore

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

extension StorePort {
    package func network(of node: String) -> NetworkStatus? { get(node, from: Tables.nodeNetwork) }

    /// The subnet claims of all nodes, including claims that lose against an older one.
    package var subnetClaims: [SubnetClaim] {
        rows(in: Tables.subnets).map { SubnetClaim(node: $0.key, subnet: $0.value, stamp: $0.stamp.rawValue) }
    }
}
