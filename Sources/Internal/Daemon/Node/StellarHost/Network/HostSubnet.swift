package import StellarCore
package import StellarNet

/// Manages the host's bridge, firewall, routes to other nodes, and nameserver.
package struct HostSubnet: SubnetBackend {
    package var network: ContainerNetwork
    package var nameserver: NodeNameserver

    package init(network: ContainerNetwork, nameserver: NodeNameserver) {
        self.network = network
        self.nameserver = nameserver
    }

    private var overlay: Overlay { Overlay(bridge: network.configuration.bridge) }

    package var problem: String? { network.problem }

    package func use(_ subnet: IPv4Subnet) async throws { try await network.use(subnet) }

    package func repair() async throws { try await network.repair() }

    package func link(at address: IPv4Address) async throws -> HostLink? {
        try await Overlay.link(at: address).map { link in
            HostLink(name: link.name, mtu: link.mtu, isConnected: link.isRunning)
        }
    }

    package func foreignNetworks() async throws -> [ForeignNetwork] { try await network.foreignNetworks() }

    package func setRules(reachable: [IPv4Subnet], guards: NodeGuards) async throws {
        try await network.firewall.setRules(reachable: reachable, guards: guards)
    }

    package func apply(_ plan: OverlayPlan) async throws -> Overlay.Outcome {
        try await overlay.apply(plan)
    }

    package func overlayLosses() -> AsyncStream<Void> { overlay.losses() }

    package func setMTU(_ mtu: UInt32?, isRenewed: Bool) async throws {
        try await network.setMTU(mtu, isRenewed: isRenewed)
    }

    package func serveNames(on subnet: IPv4Subnet) async { await nameserver.use(subnet) }

    package func run() async {
        await withDiscardingTaskGroup { group in
            group.addTask { await nameserver.run() }
            group.addTask { await network.keepRules() }
            group.addTask { await network.followIPv6() }
        }
    }
}
