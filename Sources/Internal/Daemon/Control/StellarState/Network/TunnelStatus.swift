import StellarPlanning

/// A node's WireGuard key, ports and relays. Its IP addresses are in ``NodeAddresses``.
package struct TunnelStatus: StoredValue {
    /// The public key, in base64.
    package var key: String
    /// WireGuard's UDP port.
    package var port: UInt16
    /// The gossip port inside the tunnel.
    package var gossipPort: UInt16
    /// The nodes that can forward traffic to this one; see `TunnelMesh`.
    package var relays: [String] = []

    package init(key: String, port: UInt16, gossipPort: UInt16) {
        (self.key, self.port, self.gossipPort) = (key, port, gossipPort)
    }
}
