package import StellarAPI
import StellarCore

/// Refuses hosts that could be admitted, but could then not communicate with the other nodes.
package enum JoinCheck {
    /// Returns the reason and the fix, or nil if the host may join.
    ///
    /// - Parameters:
    ///   - source: The IP address that the request came from.
    ///   - usesWireGuard: Whether the cluster does.
    ///   - nodes: The names of the cluster's nodes.
    package static func refusal(
        of hello: AccessJoinRequest.Hello,
        from source: String,
        usesWireGuard: Bool,
        nodes: [String]
    ) -> String? {
        if usesWireGuard, !hello.usesWireguard, !hello.acceptsWireguard {
            return """
                the cluster uses WireGuard; install wireguard-tools on this node, and wireguard-go if its kernel has no \
                WireGuard. Then set "Overlay": "wireguard" in its configuration file, or start it with --overlay wireguard
                """
        }
        if !usesWireGuard, hello.usesWireguard {
            return "the cluster does not use WireGuard; start this node without --overlay wireguard "
                + "(\"Overlay\" in its configuration file), "
                + "or switch the cluster first with: \(Remedy("cluster", "encrypt"))"
        }
        if !usesWireGuard, IPv4Address(source) != nil, !hello.addresses.isEmpty, !hello.addresses.contains(source) {
            return """
                this node connects through NAT (as \(source)), so other nodes cannot call it; run \
                \(Remedy("cluster", "encrypt")), and start this node with --overlay wireguard ("Overlay" in its \
                configuration file). If its ports are forwarded, use --advertise-addr \(source) instead. If it shares \
                a private network with the cluster, use a private address for --peer.
                """
        }
        // Also without WireGuard, because the cluster can switch to it later.
        let tunnel = IPv4Address.tunnel(of: hello.name)
        guard nodes.contains(where: { $0 != hello.name && IPv4Address.tunnel(of: $0) == tunnel }) else { return nil }
        return "the name \(hello.name) has the same tunnel address as another node; choose another with --node-name"
    }
}
