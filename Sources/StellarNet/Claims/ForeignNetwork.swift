package import StellarCore

/// A range in the cluster network that the host already uses, for example for a Docker bridge, a VPN or its LAN.
///
/// Containers cannot use these addresses, because the host would route their traffic elsewhere.
package struct ForeignNetwork: Sendable, Hashable, CustomStringConvertible {
    package var subnet: IPv4Subnet
    /// The interface's name.
    package var link: String

    package init(subnet: IPv4Subnet, link: String) {
        self.subnet = subnet
        self.link = link
    }

    package var description: String { "\(subnet) (\(link))" }

    /// Returns the host's ranges inside `network`, sorted by address. Ignores routes that are wider than `network`.
    ///
    /// - Parameters:
    ///   - links: The interface names by index.
    ///   - own: This daemon's own interfaces.
    static func all(
        in network: IPv4Subnet,
        links: [Int32: String],
        addresses: [InterfaceAddress],
        routes: [Route],
        own: Set<String>
    ) -> [ForeignNetwork] {
        var found: Set<ForeignNetwork> = []
        func add(_ subnet: IPv4Subnet?, _ link: Int32?) {
            guard let subnet, let name = link.flatMap({ links[$0] }), !own.contains(name), network.contains(subnet)
            else {
                return
            }
            found.insert(ForeignNetwork(subnet: subnet, link: name))
        }
        for address in addresses {
            add(address.subnet, address.link)
            // If the interface's subnet is wider than the cluster network, only the host's own address conflicts.
            if address.subnet.map({ !network.contains($0) }) ?? false {
                add(IPv4Subnet(containing: address.address, prefixLength: 32), address.link)
            }
        }
        for route in routes where route.origin != OverlayState.origin { add(route.destination, route.link) }
        return found.sorted { ($0.subnet, $0.link) < ($1.subnet, $1.link) }
    }
}

extension ContainerNetwork {
    /// The parts of the cluster's network that the host uses itself.
    package func foreignNetworks() async throws -> [ForeignNetwork] {
        guard let network = configuration.network else { return [] }
        let own = Set([configuration.bridge, Overlay(bridge: configuration.bridge).wireguardName])
        return try await RouteSession.open { session in
            ForeignNetwork.all(
                in: network,
                links: Dictionary(try session.links().map { ($0.index, $0.name) }, uniquingKeysWith: { $1 }),
                addresses: try session.addresses(),
                routes: try session.routes(),
                own: own
            )
        }
    }
}
