import Glibc
import Logging
package import StellarCore
package import StellarSystem
import Synchronization

/// The firewall of a ``ContainerNetwork``. It collects the inputs of the rules, and installs them once the host is set up.
///
/// A standalone network only publishes ports. The daemon also sets the other nodes' subnets, service addresses and policies.
package final class ContainerFirewall: Sendable {
    private struct State {
        /// The subnets that containers reach without masquerading.
        var reachable: [IPv4Subnet] = []
        var guards = NodeGuards()
        /// nil before ``ContainerFirewall/publish(_:)``, so that the previous daemon's rules stay.
        var forwards: [PortForward]?
        /// nil before ``ContainerFirewall/forward(_:)``, so that the previous daemon's rules stay.
        var services: [ServiceForward]?
        /// nil before ``ContainerFirewall/setDetour(_:)``, so that the previous daemon's rules stay.
        var detour: ProxyDetour?
        var closedInterfaces: [String] = []
        var unreachable: [IPv4Subnet] = []
        /// The firewall rules that were last installed.
        var installedRules: NodeFirewall?
        /// The ``Firewall/epoch()`` in which ``installedRules`` were confirmed; nil if the rules must be read again.
        var checkedEpoch: Int?
        /// Whether an optional rule could not be installed. The next repair tries again.
        var lacksOptionalRule = false
    }

    /// nil for a standalone network.
    let ipv6: IPv6Network?
    private let configuration: ContainerNetworkConfiguration
    private let setup: HostSetup
    private let policy: PolicyFirewall
    private let logger: Logger
    private let state: Mutex<State> = Mutex(State())

    init(_ configuration: ContainerNetworkConfiguration, setup: HostSetup, logger: Logger) {
        self.configuration = configuration
        self.setup = setup
        self.logger = logger
        policy = PolicyFirewall(bridge: configuration.bridge, logger: logger)
        ipv6 = configuration.daemon == nil ? nil : IPv6Network(configuration, policy: policy, logger: logger)
    }

    private var isStandalone: Bool { configuration.daemon == nil }

    /// The ports that are published on the host.
    var forwards: [PortForward] { state.withLock { $0.forwards ?? [] } }

    /// The claimed subnets that lead to other nodes. A node may have claimed a range that this host uses for something else.
    private func remote(among claimed: [IPv4Subnet]) -> [IPv4Subnet] {
        let local: [IPv4Subnet] = state.withLock { $0.guards.foreign.map(\.subnet) } + [setup.subnet].compactMap(\.self)
        return claimed.filter { claim in !local.contains { $0.overlaps(claim) } }
    }

    // MARK: Inputs

    /// Sets the firewall's inputs other than the node's subnet.
    ///
    /// - Parameters:
    ///   - reachable: The subnets of the other nodes, which containers reach without masquerading.
    ///   - guards: Set these before the subnet, because setting the subnet replaces the previous daemon's rules.
    package func setRules(reachable: [IPv4Subnet], guards: NodeGuards) async throws {
        let isNew = state.withLock { state in
            let before = state
            (state.reachable, state.guards) = (reachable, guards)
            return before.reachable != reachable || before.guards != guards
        }
        if isNew, let subnet = setup.preparedSubnet { try await update(subnet) }
        try await updateBoundary()
    }

    /// Updates the ``NetworkBoundary`` from the host's interfaces and the other nodes.
    private func updateBoundary() async throws {
        guard !isStandalone else { return }
        try await setup.lock.withLock {
            let bridges = try await RouteSession.open { session in
                NetworkBoundary.openBridges(among: try session.links(), routes: try session.routes())
            }
            let guards = state.withLock { $0.guards }
            // Another node of the cluster may run on this host.
            let neighbours = guards.foreign.filter { guards.otherSubnets.contains($0.subnet) }
            try await policy.updateBoundary { boundary in
                boundary.openBridges = bridges
                boundary.trustedInterfaces = Set(guards.trustedInterfaces + neighbours.map(\.link))
                boundary.apiPorts = guards.own == nil ? Set(guards.apiPorts.values) : []
            }
        }
    }

    /// Sets the ports at which other nodes' containers can reach this node's containers on the host network.
    ///
    /// - Throws: `StellarError`. The next repair tries again.
    package func setHostPorts(_ ports: Set<ListeningPort>) async throws {
        try await policy.updateBoundary { $0.hostPorts = ports }
    }

    /// Rejects new connections to these subnets, and closes the host's own connections to them, such as the proxy's.
    ///
    /// Errors are logged, and the next repair retries the firewall rules.
    ///
    /// - Parameter subnets: The subnets of all nodes whose machines are down.
    package func setUnreachable(_ subnets: [IPv4Subnet]) async {
        let after: [IPv4Subnet] = remote(among: subnets).sorted()
        let before: [IPv4Subnet] = state.withLock { exchange(&$0.unreachable, with: after) }
        guard before != after, let subnet = setup.preparedSubnet else { return }
        do {
            // In a separate task, so that the rules are also removed while the daemon shuts down.
            _ = try await Task { try await self.update(subnet) }.value
            let added = after.filter { !before.contains($0) }
            if !added.isEmpty { try await BlockingThreads.run { try HostConnections.close(to: added) } }
        } catch {
            logger.warning("cannot reject connections to unreachable nodes", metadata: ["reason": "\(error)"])
        }
    }

    /// Replaces the set of ports published on the host.
    ///
    /// - Throws: `StellarError`. The next call or repair tries again.
    package func publish(_ forwards: [PortForward]) async throws {
        let before: [PortForward]? = state.withLock { exchange(&$0.forwards, with: forwards) }
        // Nothing repairs a standalone network, so a repeated call must try again.
        guard before != forwards || isStandalone, let subnet = setup.preparedSubnet else { return }
        try await update(subnet)
        guard let flows = StaleFlows(from: before ?? [], to: forwards) else { return }
        try await BlockingThreads.run { try flows.end() }
    }

    /// Forwards these service addresses to their replicas, and removes the rules of all others.
    ///
    /// - Throws: `StellarError`. The next call or repair tries again.
    package func forward(_ services: [ServiceForward]) async throws {
        let before = state.withLock { exchange(&$0.services, with: services) }
        guard let subnet = setup.preparedSubnet else { return }
        try await update(subnet)
        guard let flows = StaleFlows(servicesFrom: before ?? [], to: services) else { return }
        try await BlockingThreads.run { try flows.end() }
    }

    /// Replaces the rules of the ``ProxyDetour``.
    ///
    /// - Throws: `StellarError`. The next repair tries again.
    package func setDetour(_ detour: ProxyDetour) async throws {
        let before: ProxyDetour? = state.withLock { exchange(&$0.detour, with: detour) }
        guard before != detour, let subnet = setup.preparedSubnet else { return }
        try await update(subnet)
    }

    /// Confines this node's containers to their networks. A container that is not listed can neither send nor receive.
    ///
    /// - Parameters:
    ///   - containers: The containers of all nodes.
    ///   - subnets: The subnets of all nodes.
    /// - Throws: `StellarError`. The next call or repair tries again.
    package func confine(_ containers: [IPv4Address: NetworkAccess], subnets: [IPv4Subnet]) async throws {
        let subnet = try setup.requireSubnet()
        let others = remote(among: subnets)
        try await policy.apply(NetworkPolicy(subnet: subnet, otherSubnets: others, containers: containers))
    }

    // MARK: The rules on the host

    /// Installs the first rules for a subnet. The caller holds ``HostSetup/lock``.
    ///
    /// - Parameter closedInterfaces: The interfaces that did not forward packets before the network enabled forwarding.
    func install(for subnet: IPv4Subnet, closedInterfaces: [String]) async throws {
        state.withLock { $0.closedInterfaces = closedInterfaces }
        _ = try await ensure(subnet)
    }

    /// Restores the rules if something removed them.
    ///
    /// - Returns: Whether rules were missing.
    func repair(_ subnet: IPv4Subnet) async throws -> Bool {
        let wasOpen: Bool = try await policy.repair()
        state.withLock { if $0.lacksOptionalRule { $0.checkedEpoch = nil } }
        let wasMissing: Bool = try await update(subnet) || wasOpen
        if wasMissing { logger.warning("restored missing firewall rules") }
        try await updateBoundary()
        return wasMissing
    }

    /// The delay before a repair. Firewall tools often change several tables in a row.
    private static let changeTime = Duration.milliseconds(200)
    /// The pause after a repair, so that a stream of firewall changes does not keep the daemon busy.
    private static let changePause = Duration.milliseconds(800)

    /// Watches the firewall and calls `repair` when other software changes it. Runs until cancelled.
    func watch(repair: () async throws -> Void) async {
        var repairedEpoch: Int?
        for await _ in FirewallWatch.changes() {
            guard await policy.watch.epoch() != repairedEpoch else { continue }
            try? await Task.sleep(for: Self.changeTime)
            let epoch = await policy.watch.epoch()
            // After an error, the next change tries again.
            if (try? await repair()) != nil { repairedEpoch = epoch }
            try? await Task.sleep(for: Self.changePause)
        }
    }

    func remove() async throws {
        state.withLock { $0.checkedEpoch = nil }
        if let subnet = setup.subnet {
            try await firewall(subnet).remove()
            try await ipv6?.remove(firewall(subnet).rules)
        }
        try await policy.remove()
    }

    /// See ``ensure(_:)``.
    @discardableResult
    private func update(_ subnet: IPv4Subnet) async throws -> Bool {
        try await setup.lock.withLock { try await self.ensure(subnet) }
    }

    /// Installs the current rules.
    ///
    /// - Returns: Whether it had to restore the same rules that it last installed.
    private func ensure(_ subnet: IPv4Subnet) async throws -> Bool {
        let firewall = firewall(subnet)
        await ipv6?.update(firewall.rules)
        let hasForwards = firewall.rules.forwards.map { !$0.isEmpty }
        // `route_localnet` is safe only with the firewall rules, so disable it before them and enable it after them.
        if hasForwards == false { try await routeLoopback(false, firewall) }
        let epoch = try await firewall.epoch()
        let (previous, checkedEpoch) = state.withLock { ($0.installedRules, $0.checkedEpoch.take()) }
        let isCurrent = epoch != nil && epoch == checkedEpoch && previous == firewall.rules
        let outcome = isCurrent ? Firewall.Outcome() : try await firewall.ensure()
        state.withLock { state in
            state.installedRules = firewall.rules
            state.checkedEpoch = epoch
            if !isCurrent { state.lacksOptionalRule = !outcome.isComplete }
        }
        if hasForwards == true { try await routeLoopback(true, firewall) }
        return outcome.hasChanged && previous == firewall.rules
    }

    private func routeLoopback(_ isOn: Bool, _ firewall: Firewall) async throws {
        let devices = [configuration.bridge, Overlay(bridge: configuration.bridge).wireguardName]
        let (remote, file) = (firewall.rules.remoteSubnets, "\(configuration.stateDirectory)/loopback-links")
        try await BlockingThreads.run {
            // The file lists every link enabled since boot, because a departed node's link can't be found from routes.
            let known = (ProcFile.read(file) ?? "").split(separator: "\n").map(String.init)
            // Touch only those links: other software may have enabled `route_localnet` on its own.
            let links = Set((isOn ? try LoopbackRouting.links(to: remote) : []) + known).sorted()
            if isOn, links != known {
                try FileReplacement.replace(file, with: Array(links.joined(separator: "\n").utf8))
            }
            try LoopbackRouting.set(isOn, on: devices + links)
            if !isOn { unlink(file) }
        }
    }

    private func firewall(_ subnet: IPv4Subnet) -> Firewall {
        let state: State = self.state.withLock { $0 }
        let rules = NodeFirewall(
            bridge: configuration.bridge,
            subnet: subnet,
            network: configuration.network ?? subnet,
            reachable: state.reachable,
            guards: state.guards,
            forwards: state.forwards,
            services: state.services,
            closedInterfaces: state.closedInterfaces,
            unreachable: state.unreachable,
            detour: state.detour
        )
        return Firewall(rules: rules, watch: policy.watch)
    }
}
