import Glibc
public import Logging
public import StellarCore
package import StellarSystem
import Synchronization

/// Creates network namespaces for containers, and attaches them to a bridge through CNI plugins.
///
/// Containers reach each other and the host, and reach other networks through masquerading. All methods need root.
///
/// The network outlives this object and the process, until ``teardown()``. A later process with the same configuration continues
/// with it, even after a crash. Only one object may use a network at a time. Concurrent changes run one after another.
public final class ContainerNetwork: Sendable {
    /// The interface in the container.
    static let interface = "eth0"

    /// The settings that the network was created with.
    public let configuration: ContainerNetworkConfiguration
    let logger: Logger
    private let networks = Mutex<CNINetworks?>(nil)
    private let place: Mutex<Place>
    private let policy: PolicyFirewall
    /// nil for a standalone network.
    let ipv6: IPv6Network?
    /// Held while the host is prepared or repaired.
    private let turn = AsyncLock()
    /// Held during each change to a standalone network. The key is the bridge.
    private let changes = KeyedLock<String>()
    private let lastProblem = Mutex<String?>(nil)
    private let subnetSignal = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    /// The settings that change at runtime, such as the node's subnet and MTU.
    private struct Place {
        var subnet: IPv4Subnet?
        var mtu: UInt32?
        /// The subnets that containers reach without masquerading.
        var reachable: [IPv4Subnet] = []
        var guards = NodeGuards()
        /// nil before ``ContainerNetwork/publish(_:)``, so that the previous daemon's rules stay.
        var forwards: [PortForward]?
        /// The addresses of the containers that were passed to ``ContainerNetwork/setPublishedPorts(_:)``.
        var publishers: [String: IPv4Address] = [:]
        /// nil before ``ContainerNetwork/forward(_:)``, so that the previous daemon's rules stay.
        var services: [ServiceForward]?
        /// nil before ``ContainerNetwork/setDetour(_:)``, so that the previous daemon's rules stay.
        var detour: ProxyDetour?
        var closedInterfaces: [String] = []
        var unreachable: [IPv4Subnet] = []
        var isPrepared = false
        /// The firewall rules that were last installed.
        var installedRules: NodeFirewall?
        /// The ``Firewall/epoch()`` in which ``installedRules`` were confirmed; nil if the rules must be read again.
        var checkedEpoch: Int?
        /// Whether an optional rule could not be installed. The next repair tries again.
        var lacksOptionalRule = false

        /// The claimed subnets that lead to other nodes. A node may have claimed a range that this host uses for something else.
        func remote(among claimed: [IPv4Subnet]) -> [IPv4Subnet] {
            let local = guards.foreign.map(\.subnet) + [subnet].compactMap(\.self)
            return claimed.filter { claim in !local.contains { $0.overlaps(claim) } }
        }
    }

    /// Creates the object without changing the host.
    public init(_ configuration: ContainerNetworkConfiguration, logger: Logger = Logger(label: "stellar.network")) {
        self.configuration = configuration
        self.logger = logger
        policy = PolicyFirewall(bridge: configuration.bridge, logger: logger)
        ipv6 = configuration.daemon == nil ? nil : IPv6Network(configuration, policy: policy, logger: logger)
        place = Mutex(Place(subnet: configuration.subnet))
    }

    /// Prepares a network, runs `body`, and tears the network down, even after an error or cancellation.
    ///
    /// - Throws: `StellarError` `alreadyExists` if another call, in any process, is using the network. Otherwise the first error
    ///   of ``prepare()``, `body` or ``teardown()``.
    public static func withNetwork<Result>(
        _ configuration: ContainerNetworkConfiguration,
        logger: Logger = Logger(label: "stellar.network"),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (ContainerNetwork) async throws -> Result
    ) async throws -> Result {
        let network = ContainerNetwork(configuration, logger: logger)
        var lock = try network.lockStateDirectory()
        let result: Result
        do {
            defer { if let lock { close(lock) } }
            try await network.prepare()
            if lock == nil { lock = try network.lockStateDirectory() }
            result = try await body(network)
        } catch {
            try? await network.teardown()
            throw error
        }
        try await network.teardown()
        return result
    }

    /// Returns a descriptor that holds an exclusive lock (flock(2)); nil if the directory does not exist yet.
    private func lockStateDirectory() throws(StellarError) -> Int32? {
        let descriptor = open(configuration.stateDirectory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        if flock(descriptor, LOCK_EX | LOCK_NB) == 0 { return descriptor }
        close(descriptor)
        throw StellarError(
            .alreadyExists,
            "the network in \(configuration.stateDirectory) is in use; choose another bridge"
        )
    }

    /// nil for the daemon's network.
    var standalone: StandaloneState? {
        guard configuration.daemon == nil, let subnet else { return nil }
        return StandaloneState(directory: configuration.stateDirectory, bridge: bridge(subnet))
    }

    /// Runs a change that a public method makes. The daemon validates its settings and orders its calls by itself.
    func changing<Result>(_ body: () async throws -> Result) async throws -> Result {
        guard standalone != nil else { return try await body() }
        try configuration.validate()
        guard geteuid() == 0 else { throw StellarError(.permissionDenied, "cannot change the network: run as root") }
        do {
            return try await changes.withLock(configuration.bridge, body)
        } catch {
            // A plugin that was killed by the cancellation looks like one that failed.
            try Task.checkCancellation()
            throw error
        }
    }

    /// Runs a change that removes something. In a standalone network, it ignores cancellation, because nothing would retry it.
    func removing(_ body: @escaping @Sendable () async throws -> Void) async throws {
        guard let standalone else { return try await body() }
        try await shielded { [self] in
            try await changing { if try await BlockingThreads.run({ try standalone.exists() }) { try await body() } }
        }
    }

    var isPrepared: Bool { place.withLock { $0.isPrepared } }

    /// The node's subnet; nil while it has none.
    package var subnet: IPv4Subnet? { place.withLock { $0.subnet } }

    /// Yields after ``use(_:)`` has set the subnet. It supports one reader.
    package var subnetChanges: AsyncStream<Void> { subnetSignal.stream }

    func requireSubnet() throws -> IPv4Subnet {
        if let subnet { return subnet }
        let node = configuration.daemon?.nodeID ?? ""
        throw StellarError(.unavailable, "node \(node) has no subnet yet; try again in a moment")
    }

    /// Sets the node's subnet. A change updates the bridge address and the firewall rules, and the caller must then
    /// reattach the containers.
    package func use(_ subnet: IPv4Subnet) async throws {
        place.withLock { place in
            if place.subnet != subnet { (place.subnet, place.isPrepared) = (subnet, false) }
        }
        defer { subnetSignal.continuation.yield() }
        try await noting {
            try await self.prepareHost()
            _ = try await self.foundNetworks()
        }
    }

    /// Sets the MTU, in bytes, of the bridge and all containers, including running ones. Nil uses the kernel's default.
    ///
    /// - Parameter isRenewed: Whether interfaces changed since the last call. If true, sets the MTU even if `mtu` is
    ///   unchanged.
    package func setMTU(_ mtu: UInt32?, isRenewed: Bool = false) async throws {
        let isNew = place.withLock { place in
            defer { place.mtu = mtu }
            return place.mtu != mtu || isRenewed
        }
        guard isNew else { return }
        networks.withLock { $0 = nil }
        let (bytes, bridge) = (mtu ?? Self.ordinaryMTU, configuration.bridge)
        let namespaces = try await attachedIDs().map(namespacePath)
        try await RouteSession.open { session in
            guard let link = try session.link(named: bridge) else { return }
            for port in try session.links() where port.master == link.index && port.mtu != bytes {
                try session.setMTU(of: port, to: bytes)
            }
            if link.mtu != bytes { try session.setMTU(of: link, to: bytes) }
            for namespace in namespaces {
                // Skip namespaces that were deleted in the meantime.
                guard var inside = try? RouteSession(namespace: namespace),
                    let link = try inside.link(named: Self.interface), link.mtu != bytes
                else { continue }
                try inside.setMTU(of: link, to: bytes)
            }
        }
    }

    /// Sets the firewall's inputs other than the node's subnet.
    ///
    /// - Parameters:
    ///   - reachable: The subnets of the other nodes, which containers reach without masquerading.
    ///   - guards: Set these before the subnet, because setting the subnet replaces the previous daemon's rules.
    package func setRules(reachable: [IPv4Subnet], guards: NodeGuards) async throws {
        let isNew = place.withLock { place in
            let before = place
            (place.reachable, place.guards) = (reachable, guards)
            return before.reachable != reachable || before.guards != guards
        }
        if isNew, let subnet, isPrepared { _ = try await turn.withLock { try await self.ensureFirewall(subnet) } }
        try await updateBoundary()
    }

    /// Updates the ``NetworkBoundary`` from the host's interfaces and the other nodes.
    private func updateBoundary() async throws {
        guard standalone == nil else { return }
        try await turn.withLock {
            let bridges = try await RouteSession.open { session in
                NetworkBoundary.openBridges(among: try session.links(), routes: try session.routes())
            }
            let guards = place.withLock { $0.guards }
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
    /// Errors are logged, and the next ``repair()`` retries the firewall rules.
    ///
    /// - Parameter subnets: The subnets of all nodes whose machines are down.
    package func setUnreachable(_ subnets: [IPv4Subnet]) async {
        let (before, after) = place.withLock { place in
            let before = place.unreachable
            place.unreachable = place.remote(among: subnets).sorted()
            return (before, place.unreachable)
        }
        guard before != after, let subnet, isPrepared else { return }
        do {
            // In a separate task, so that the rules are also removed while the daemon shuts down.
            let update = Task { try await self.turn.withLock { try await self.ensureFirewall(subnet) } }
            _ = try await update.value
            let added = after.filter { !before.contains($0) }
            if !added.isEmpty { try await BlockingThreads.run { try HostConnections.close(to: added) } }
        } catch {
            logger.warning("cannot reject connections to unreachable nodes", metadata: ["reason": "\(error)"])
        }
    }

    /// Forwards ports of the host to attached containers, and stops forwarding all other ports of this network.
    ///
    /// Detaching a container removes the ports that this object published for it. Ports that an earlier process published stay
    /// until this call or ``teardown()``. A published port takes the traffic of any program that listens on it on the host.
    ///
    /// - Parameter ports: The ports of each container, by its ID. Their `mode` is ignored.
    /// - Throws: The errors of ``prepare()``, or `StellarError`: `notFound` if a container has no address; `invalidArgument` if a
    ///   port is invalid or overlaps another.
    public func setPublishedPorts(_ ports: [String: [PublishedPort]]) async throws {
        try await changing {
            var forwards: [PortForward] = []
            for (id, list) in ports.sorted(by: { $0.key < $1.key }) {
                guard let address = try await attachment(id)?.address else {
                    throw StellarError(.notFound, "\(id) has no address; attach it first")
                }
                place.withLock { $0.publishers[id] = address }
                for port in list {
                    do { _ = try PublishedPort.parse("\(port)") } catch {
                        throw StellarError(.invalidArgument, "\(error)")
                    }
                    if let other = forwards.first(where: { $0.port.overlaps(port) }) {
                        throw StellarError(.invalidArgument, "the ports \(other.port) and \(port) overlap")
                    }
                    forwards.append(PortForward(port, to: [address]))
                }
            }
            try await prepareHost()
            try await publish(forwards)
        }
    }

    /// Removes the ports from ``setPublishedPorts(_:)`` of a container, before another container can get its address.
    func unpublish(_ id: String) async throws {
        guard let address = place.withLock({ $0.publishers[id] }) else { return }
        try await publish(place.withLock { $0.forwards ?? [] }.filter { $0.targets != [address] })
        place.withLock { $0.publishers[id] = nil }
    }

    /// Replaces the set of ports published on the host.
    ///
    /// - Throws: `StellarError`. The next call or repair tries again.
    package func publish(_ forwards: [PortForward]) async throws {
        let before = place.withLock { place in
            defer { place.forwards = forwards }
            return place.forwards
        }
        // Nothing repairs a standalone network, so a repeated call must try again.
        guard before != forwards || standalone != nil, let subnet, isPrepared else { return }
        _ = try await turn.withLock { try await self.ensureFirewall(subnet) }
        guard let flows = StaleFlows(from: before ?? [], to: forwards) else { return }
        try await BlockingThreads.run { try flows.end() }
    }

    /// Forwards these service addresses to their replicas, and removes the rules of all others.
    ///
    /// - Throws: `StellarError`. The next call or repair tries again.
    package func forward(_ services: [ServiceForward]) async throws {
        let before = place.withLock { exchange(&$0.services, with: services) }
        guard let subnet, isPrepared else { return }
        _ = try await turn.withLock { try await self.ensureFirewall(subnet) }
        guard let flows = StaleFlows(servicesFrom: before ?? [], to: services) else { return }
        try await BlockingThreads.run { try flows.end() }
    }

    /// Replaces the rules of the ``ProxyDetour``.
    ///
    /// - Throws: `StellarError`. The next repair tries again.
    package func setDetour(_ detour: ProxyDetour) async throws {
        let before: ProxyDetour? = place.withLock { exchange(&$0.detour, with: detour) }
        guard before != detour, let subnet, isPrepared else { return }
        _ = try await turn.withLock { try await self.ensureFirewall(subnet) }
    }

    /// Confines this node's containers to their networks. A container that is not listed can neither send nor receive.
    ///
    /// - Parameters:
    ///   - containers: The containers of all nodes.
    ///   - subnets: The subnets of all nodes.
    /// - Throws: `StellarError`. The next call or repair tries again.
    package func confine(_ containers: [IPv4Address: NetworkAccess], subnets: [IPv4Subnet]) async throws {
        let subnet = try requireSubnet()
        let others = place.withLock { $0.remote(among: subnets) }
        try await policy.apply(NetworkPolicy(subnet: subnet, otherSubnets: others, containers: containers))
    }

    /// Installs the current rules.
    ///
    /// - Returns: Whether it had to restore the same rules that it last installed.
    private func ensureFirewall(_ subnet: IPv4Subnet) async throws -> Bool {
        let firewall = firewall(subnet)
        await ipv6?.update(firewall.rules)
        let hasForwards = firewall.rules.forwards.map { !$0.isEmpty }
        // `route_localnet` is safe only with the firewall rules, so disable it before them and enable it after them.
        if hasForwards == false { try await routeLoopback(false, firewall) }
        let epoch = try await firewall.epoch()
        let (previous, checkedEpoch) = place.withLock { ($0.installedRules, $0.checkedEpoch.take()) }
        let isCurrent = epoch != nil && epoch == checkedEpoch && previous == firewall.rules
        let outcome = isCurrent ? Firewall.Outcome() : try await firewall.ensure()
        place.withLock { place in
            place.installedRules = firewall.rules
            place.checkedEpoch = epoch
            if !isCurrent { place.lacksOptionalRule = !outcome.isComplete }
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

    /// The Ethernet MTU, which is the kernel's default for a new interface.
    private static let ordinaryMTU: UInt32 = 1500

    /// The directory that holds one directory per container.
    var directory: String {
        "\(configuration.stateDirectory)/ns"
    }

    func directory(_ id: String) -> String {
        "\(directory)/\(id)"
    }

    /// Returns the bind mount path of the container's network namespace.
    package func namespacePath(_ id: String) -> String {
        "\(directory(id))/net"
    }

    private var forwardingRecord: String { "\(configuration.stateDirectory)/closed-interfaces" }

    /// The file with the result of CNI's ADD. It is written last, so an attachment without it is incomplete.
    func resultPath(_ id: String) -> String {
        "\(directory(id))/result"
    }

    /// Sets up the host: the namespace directory, the bridge, IP forwarding and the firewall rules.
    ///
    /// Attaching does this if necessary. Call it first to find problems early, or to listen on the gateway address. It also kills
    /// CNI plugins that a crashed process left running. After an error, call it again or call ``teardown()``.
    ///
    /// - Throws: `StellarError`: `invalidArgument` for an invalid setting; `permissionDenied` without root; `alreadyExists` if the
    ///   bridge name, subnet or state directory is in use; `failedPrecondition` if a plugin or `iptables` is missing, or if the
    ///   network exists with other settings.
    public func prepare() async throws {
        try await changing {
            let directory = directory
            let orphans = try await BlockingThreads.run { try OrphanedPlugins.end(under: directory) }
            if orphans > 0 { logger.info("killed orphaned CNI plugins", metadata: ["stellar.count": "\(orphans)"]) }
            try await noting {
                if self.subnet != nil { try await self.prepareHost() }
                _ = try await self.foundNetworks()
            }
        }
    }

    /// The error that prevented the last attempt to set up networking, or nil if it succeeded.
    package var problem: String? {
        lastProblem.withLock { $0 }
    }

    func noting<Result>(_ body: () async throws -> Result) async throws -> Result {
        do {
            let result = try await body()
            lastProblem.withLock { $0 = nil }
            return result
        } catch {
            if let error = error as? StellarError { lastProblem.withLock { $0 = error.message } }
            throw error
        }
    }

    func prepareHost() async throws {
        guard !isPrepared else { return }
        try await turn.withLock {
            guard !isPrepared else { return }
            let subnet = try requireSubnet()
            let (bridge, directory) = (bridge(subnet), directory)
            let closed = try await BlockingThreads.run {
                var session = try RouteSession()
                try self.standalone?.create(in: &session)
                try NetworkNamespace.prepareDirectory(directory)
                let closed = try PacketForwarding.enable(
                    record: self.forwardingRecord,
                    bridge: bridge.name,
                    in: &session
                )
                try bridge.ensure(in: &session)
                // The bridge may be older than this daemon.
                if let link = try session.link(named: bridge.name) {
                    try session.disableLinkLocalLearning(on: link)
                    for port in try session.links() where port.master == link.index && port.kind == "veth" {
                        // The port of a deleted namespace can disappear at any time.
                        try? session.disableARP(on: port)
                    }
                }
                return closed
            }
            place.withLock { $0.closedInterfaces = closed }
            _ = try await ensureFirewall(subnet)
            place.withLock { place in
                if place.subnet == subnet { place.isPrepared = true }
            }
        }
    }

    /// Restores the bridge, its address and the firewall rules if something removed them.
    ///
    /// It starts processes to read the rules only if another program has changed the firewall, if a rule could not be
    /// installed, or with legacy iptables.
    ///
    /// - Returns: Whether firewall rules were missing.
    @discardableResult
    package func repair() async throws -> Bool {
        guard let subnet else { return false }
        return try await noting {
            // A reload of the host's sysctl files can turn forwarding off.
            if PacketForwarding.isOff { self.place.withLock { $0.isPrepared = false } }
            try await self.prepareHost()
            try await self.bridge(subnet).ensure()
            let wasOpen = try await self.policy.repair()
            self.place.withLock { if $0.lacksOptionalRule { $0.checkedEpoch = nil } }
            let wasMissing = try await self.turn.withLock { try await self.ensureFirewall(subnet) } || wasOpen
            if wasMissing { self.logger.warning("restored missing firewall rules") }
            try await self.updateBoundary()
            try await self.repairIPv6Attachments()
            _ = try await self.foundNetworks()
            return wasMissing
        }
    }

    /// The delay before a repair. Firewall tools often change several tables in a row.
    private static let changeTime = Duration.milliseconds(200)
    /// The pause after a repair, so that a stream of firewall changes does not keep the daemon busy.
    private static let changePause = Duration.milliseconds(800)

    /// Watches the firewall and restores rules that other software removes. Runs until cancelled.
    package func keepRules() async {
        var repairedEpoch: Int?
        for await _ in FirewallWatch.changes() {
            guard await policy.watch.epoch() != repairedEpoch else { continue }
            try? await Task.sleep(for: Self.changeTime)
            let epoch = await policy.watch.epoch()
            // An error is recorded in `problem`, and the next repair tries again.
            if (try? await repair()) != nil { repairedEpoch = epoch }
            try? await Task.sleep(for: Self.changePause)
        }
    }

    private func firewall(_ subnet: IPv4Subnet) -> Firewall {
        let place = place.withLock { $0 }
        let rules = NodeFirewall(
            bridge: configuration.bridge,
            subnet: subnet,
            network: configuration.network ?? subnet,
            reachable: place.reachable,
            guards: place.guards,
            forwards: place.forwards,
            services: place.services,
            closedInterfaces: place.closedInterfaces,
            unreachable: place.unreachable,
            detour: place.detour
        )
        return Firewall(rules: rules, watch: policy.watch)
    }

    func bridge(_ subnet: IPv4Subnet) -> Bridge {
        Bridge(configuration.bridge, subnet: subnet, network: configuration.network)
    }

    /// Detaches all containers, and removes the bridge, the firewall rules and the state directory.
    ///
    /// It finishes even if the task is cancelled, and does nothing if the network does not exist. A later ``prepare()`` or
    /// attach creates the network again. If the network enabled IP forwarding, this disables it, unless the host has gained other
    /// interfaces since then. The built-in tables of iptables stay, because other programs share them.
    ///
    /// - Throws: `StellarError`. Call it again to remove the rest.
    public func teardown() async throws {
        try await removing { [self] in
            place.withLock { place in
                place.isPrepared = false
                place.checkedEpoch = nil
            }
            for id in try await attachedIDs() { try await disconnect(id) }
            if let subnet {
                try await bridge(subnet).remove()
                try await firewall(subnet).remove()
                try await ipv6?.remove(firewall(subnet).rules)
            }
            try await policy.remove()
            try await NetworkNamespace.removeDirectory(directory)
            guard let standalone else { return }
            try await RouteSession.open { session in
                try PacketForwarding.restore(record: self.forwardingRecord, in: &session)
                try standalone.remove()
            }
        }
    }

    /// Returns the cached plugins, searching again if one has gone missing.
    func foundNetworks() async throws -> CNINetworks {
        if let known = networks.withLock({ $0 }), try await BlockingThreads.run({ known.areInstalled }) { return known }
        let found = try await CNINetworks.find(for: configuration, mtu: place.withLock { $0.mtu })
        logger.debug("found CNI plugins", metadata: ["stellar.cni.version": "\(found.bridge.version.rawValue)"])
        networks.withLock { $0 = found }
        return found
    }
}
