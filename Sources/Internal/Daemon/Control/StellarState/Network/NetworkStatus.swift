package import StellarCore
package import StellarNet
import StellarPlanning
import StellarStore

/// The overlay network settings that other nodes need to reach a node's containers. They are kept in the store, so that
/// routes stay correct while nodes are down or restarting.
package struct NetworkStatus: StoredValue {
    /// The host's IPv4 address.
    package var address: IPv4Address
    /// The ``OverlayMode/name`` of the node's overlay.
    package var overlay: String
    /// The MTU of the host's interface, in bytes.
    package var mtu: UInt32?

    package init(address: IPv4Address, mode: OverlayMode, mtu: UInt32? = nil) {
        self.address = address
        self.mtu = mtu
        overlay = mode.name
    }

    /// An error message if `other`, the overlay settings of `node`, are incompatible with these settings; otherwise nil.
    package func mismatch(with other: NetworkStatus, of node: String) -> String? {
        guard overlay != other.overlay else { return nil }
        return "node \(node) uses \(other.overlay), this node uses \(overlay); use the same Overlay on all nodes"
    }
}

extension StoreBackend {
    package func network(of node: String) -> NetworkStatus? { get(node, from: Tables.nodeNetwork) }

    /// The subnet that each node claims for its containers, including claims that conflict with an older claim and are not
    /// in effect.
    package var subnetClaims: [SubnetClaim] {
        rows(in: Tables.subnets).map { SubnetClaim(node: $0.key, subnet: $0.value, stamp: $0.stamp.rawValue) }
    }
}
