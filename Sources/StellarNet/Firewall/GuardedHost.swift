package import StellarCore

/// A node's API, gossip and HTTP gateway ports. Containers are blocked from them, because access would let them change the cluster.
package struct GuardedHost: Sendable, Hashable {
    package var address: IPv4Address
    /// The API's TCP port.
    package var apiPort: UInt16
    /// The gossip port, for both TCP and UDP.
    package var gossipPort: UInt16
    /// The HTTP gateway's TCP port; nil if it is off.
    package var gatewayPort: UInt16?

    package init(address: IPv4Address, apiPort: UInt16, gossipPort: UInt16, gatewayPort: UInt16? = nil) {
        self.gatewayPort = gatewayPort
        (self.address, self.apiPort, self.gossipPort) = (address, apiPort, gossipPort)
    }

    /// Returns the rules that reject traffic to these ports.
    ///
    /// - Parameter destination: A match such as `-d 10.0.0.1/32 `, or empty for any address of this host.
    func rules(_ destination: String) -> [String] {
        let ports = Set([apiPort, gossipPort, gatewayPort].compactMap(\.self)).sorted()
        return ports.map { "\(destination)-p tcp -m tcp --dport \($0) -j REJECT --reject-with tcp-reset" }
            + ["\(destination)-p udp -m udp --dport \(gossipPort) -j REJECT --reject-with icmp-port-unreachable"]
    }
}
