package import StellarCore
package import StellarNet

/// The host operations that ``NodeNetwork`` needs to configure the node's subnet and the routes to other nodes.
/// ``HostSubnet`` implements it.
///
/// All methods are idempotent.
package protocol SubnetBackend: Sendable {
    /// The error from the last attempt to configure the host; nil if the host is ready for containers.
    var problem: String? { get }
    /// Sets up the bridge, the gateway's address and the firewall.
    ///
    /// - Throws: `StellarError`.
    func use(_ subnet: IPv4Subnet) async throws
    /// Restores any part of that configuration that has been removed.
    ///
    /// - Throws: `StellarError`.
    func repair() async throws
    /// Returns the interface that has this address, or nil if there is none.
    ///
    /// - Throws: `StellarError`.
    func link(at address: IPv4Address) async throws -> HostLink?
    /// Returns the host's own networks that overlap the cluster network.
    ///
    /// - Throws: `StellarError`.
    func foreignNetworks() async throws -> [ForeignNetwork]
    /// Sets the subnets that containers reach without masquerading, and the node ports that containers may not connect
    /// to.
    ///
    /// - Throws: `StellarError`.
    func setRules(reachable: [IPv4Subnet], guards: NodeGuards) async throws
    /// Configures the overlay's device, routes and neighbour entries.
    ///
    /// - Throws: `StellarError`.
    func apply(_ plan: OverlayPlan) async throws -> Overlay.Outcome
    /// Signals when the overlay's device or routes may need to be restored.
    func overlayLosses() -> AsyncStream<Void>
    /// Sets the MTU of the bridge and all containers, in bytes; nil uses the kernel's default.
    ///
    /// - Parameter isRenewed: Whether interfaces have changed since the last call. If so, the MTU is set even if it is
    ///   unchanged.
    func setMTU(_ mtu: UInt32?, isRenewed: Bool) async throws
    /// Serves DNS on the subnet's gateway address only.
    func serveNames(on subnet: IPv4Subnet) async
    /// Serves DNS and restores firewall rules that other processes remove, until cancelled.
    func run() async
}

/// A network interface of the host.
package struct HostLink: Sendable, Hashable {
    package var name: String
    /// The MTU, in bytes.
    var mtu: UInt32
    /// Whether the interface is up and has a carrier.
    var isConnected: Bool
}
