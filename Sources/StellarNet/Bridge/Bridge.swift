import Glibc
package import StellarCore

/// The Linux bridge that connects a node's containers and holds the gateway address.
package struct Bridge: Sendable, Hashable {
    /// The interface's name, at most 15 bytes.
    package var name: String
    /// The node's subnet. The bridge gets its first address.
    package var subnet: IPv4Subnet
    /// The cluster network, if known.
    package var network: IPv4Subnet?

    package init(_ name: String, subnet: IPv4Subnet, network: IPv4Subnet? = nil) {
        self.name = name
        self.subnet = subnet
        self.network = network
    }

    /// Creates the bridge if it is missing, assigns the gateway address and brings it up. Idempotent.
    ///
    /// Removes the gateway address of any previous subnet of this node, because another node may own that subnet now.
    /// Other addresses are kept, because the host may use the bridge too.
    ///
    /// - Throws: `StellarError` `failedPrecondition` if the interface exists but is not a bridge, or if it has
    ///   another address in the node's subnet, which would make CNI fail.
    package func ensure() async throws {
        try await RouteSession.open { session in try ensure(in: &session) }
    }

    func ensure(in session: inout RouteSession) throws {
        guard let gateway = subnet.gateway else {
            throw StellarError(.invalidArgument, "\(subnet) has no room for a gateway; configure a larger Subnet")
        }
        let bridge = try find(in: &session) ?? make(in: &session)
        let address = InterfaceAddress(link: bridge.index, address: gateway, prefixLength: subnet.prefixLength)
        let others = try session.addresses(of: bridge).filter { $0 != address }
        for other in others where isEarlierGateway(other) { try session.deleteAddress(other) }
        if let conflict = others.first(where: { !isEarlierGateway($0) && $0.subnet?.overlaps(subnet) == true }) {
            throw StellarError(
                .failedPrecondition,
                "bridge \(name) has the address \(conflict), which is in this node's subnet \(subnet); remove it "
                    + "(ip address del \(conflict) dev \(name)), or choose another Bridge or Subnet"
            )
        }
        // Deleting a primary address also deletes its secondaries, which may include the gateway address.
        if try !session.addresses(of: bridge).contains(address) {
            try session.addAddress(gateway, prefixLength: subnet.prefixLength, to: bridge)
        }
        if !bridge.isUp { try session.setUp(bridge) }
    }

    /// Removes the bridge and its veth ports, if it exists. Throws if the interface is not a bridge.
    package func remove() async throws {
        try await RouteSession.open { session in
            guard let bridge = try find(in: &session) else { return }
            // The kernel frees the ports of deleted namespaces only later.
            for port in try session.links() where port.master == bridge.index && port.kind == "veth" {
                try session.delete(port)
            }
            try session.delete(bridge)
        }
    }

    /// Whether a previous daemon assigned the address: it is the gateway of a node subnet, or this node's gateway with
    /// a different prefix length because the cluster network was resized.
    private func isEarlierGateway(_ address: InterfaceAddress) -> Bool {
        if address.address == subnet.gateway { return true }
        guard let network, address.prefixLength == network.prefixLength + IPv4Subnet.nodeBits else { return false }
        return network.contains(address.address) && address.subnet?.gateway == address.address
    }

    /// Creates the bridge. A CNI plugin may create it concurrently.
    private func make(in session: inout RouteSession) throws -> Link {
        do {
            let bridge = try session.createBridge(name)
            // Pin the MAC address. Otherwise the bridge adopts a port's address and changes it when that port is
            // removed, which leaves containers with a stale ARP entry for the gateway.
            try session.setHardwareAddress(of: bridge, to: bridge.hardwareAddress)
            try session.disableLinkLocalLearning(on: bridge)
            return bridge
        } catch let error as SystemCallError where error.number == EEXIST {
            guard let bridge = try find(in: &session) else { throw error }
            return bridge
        }
    }

    private func find(in session: inout RouteSession) throws -> Link? {
        guard let link = try session.link(named: name) else { return nil }
        guard link.kind == "bridge" else {
            throw StellarError(
                .failedPrecondition,
                "interface \(name) exists but is not a bridge (type: \(link.kind ?? "hardware")); "
                    + "rename or remove it, or choose another Bridge"
            )
        }
        return link
    }
}
