import StellarCore
import StellarNet

/// What ``NodeNetwork`` needs of the host: all that follows from the node's subnet, and the routes to other nodes' subnets.
/// ``HostSubnet`` is its adapter.
///
/// Every call is safe to repeat.
protocol SubnetPort: Sendable {
    /// Why the host is not ready for containers, after the last attempt; nil when it is.
    var problem: String? { get }
    /// Sets up the bridge, the gateway's address and the firewall.
    ///
    /// - Throws: `NetworkError`.
    func use(_ subnet: IPv4Subnet) async throws
    /// Restores what was removed of it.
    ///
    /// - Throws: `NetworkError`.
    func repair() async throws
    /// The interface that the address is on; nil if it is on none.
    ///
    /// - Throws: `NetworkError`.
    func link(at address: IPv4Address) async throws -> HostLink?
    /// The parts of the cluster's network that the host uses itself.
    ///
    /// - Throws: `NetworkError`.
    func foreignNetworks() async throws -> [ForeignNetwork]
    /// Sets the subnets that containers reach without masquerade, and the ports of nodes that they may not use.
    ///
    /// - Throws: `NetworkError`.
    func setRules(reachable: [IPv4Subnet], guards: NodeGuards) async throws
    /// This host's public key for encrypted tunnels.
    ///
    /// - Throws: `NetworkError`.
    func overlayKey() async throws -> WireGuardKey
    /// Applies routes, device and neighbours.
    ///
    /// - Parameter earlier: the plan that was applied before.
    /// - Throws: `NetworkError`.
    func apply(_ plan: OverlayPlan, after earlier: OverlayPlan?) async throws -> Overlay.Outcome
    /// Signals when the overlay's device or routes may need to be restored.
    func overlayLosses() -> AsyncStream<Void>
    /// Sets the largest packet of the bridge and of all containers, in bytes; nil leaves it to the kernel.
    ///
    /// - Parameter isRenewed: interfaces changed since the last call, so they are set even if `mtu` is the same.
    func setMTU(_ mtu: UInt32?, isRenewed: Bool) async throws
    /// Serves names on the subnet's gateway, and on no other address.
    func serveNames(on subnet: IPv4Subnet) async
    /// Serves names, and restores what other programs remove of the firewall's rules, until cancelled.
    func run() async
}

/// An interface of the host.
struct HostLink: Sendable, Hashable {
    var name: String
    /// Largest packet, in bytes.
    var mtu: UInt32
    /// It is up, and its cable is plugged in.
    var isConnected: Bool
    /// What this host reaches there without a router.
    var subnet: IPv4Subnet?
}
