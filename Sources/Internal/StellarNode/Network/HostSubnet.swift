import StellarCore
import StellarNet

/// Manages the host's bridge, firewall, routes to other nodes, and nameserver.
struct HostSubnet: SubnetPort {
    var network: ContainerNetwork
    var nameserver: NodeNameserver
    /// The path of this node's WireGuard private key.
    var keyPath: String

    private var overlay: Overlay { Overlay(bridge: network.configuration.bridge, keyPath: keyPath) }

    var problem: String? { network.problem }

    func use(_ subnet: IPv4Subnet) async throws { try await network.use(subnet) }

    func repair() async throws { try await network.repair() }

    func link(at address: IPv4Address) async throws -> HostLink? {
        try await Overlay.link(at: address).map { link, subnet in
            HostLink(name: link.name, mtu: link.mtu, isConnected: link.isRunning, subnet: subnet)
        }
    }

    func foreignNetworks() async throws -> [ForeignNetwork] { try await network.foreignNetworks() }

    func setRules(reachable: [IPv4Subnet], guards: NodeGuards) async throws {
        try await network.setRules(reachable: reachable, guards: guards)
    }

    func overlayKey() async throws -> WireGuardKey { try await overlay.publicKey() }

    func apply(_ plan: OverlayPlan, after earlier: OverlayPlan?) async throws -> Overlay.Outcome {
        try await overlay.apply(plan, after: earlier)
    }

    func overlayLosses() -> AsyncStream<Void> { overlay.losses() }

    func setMTU(_ mtu: UInt32?, isRenewed: Bool) async throws {
        try await network.setMTU(mtu, isRenewed: isRenewed)
    }

    func serveNames(on subnet: IPv4Subnet) async { await nameserver.use(subnet) }

    func run() async {
        await withDiscardingTaskGroup { group in
            group.addTask { await nameserver.run() }
            group.addTask { await network.keepRules() }
        }
    }
}
