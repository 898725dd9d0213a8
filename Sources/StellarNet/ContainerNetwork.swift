import Glibc
public import Logging
public import StellarCore
import StellarSystem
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
    /// nil for the kernel's default.
    private let mtu: Mutex<UInt32?> = Mutex(nil)
    /// The addresses of the containers that were passed to ``setPublishedPorts(_:)``.
    private let publishers: Mutex<[String: IPv4Address]> = Mutex([:])
    let setup: HostSetup
    package let firewall: ContainerFirewall
    /// Held during each change to a standalone network. The key is the bridge.
    private let changes = KeyedLock<String>()
    private let lastProblem = Mutex<String?>(nil)
    private let subnetSignal = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    /// Creates the object without changing the host.
    public init(_ configuration: ContainerNetworkConfiguration, logger: Logger = Logger(label: "stellar.network")) {
        self.configuration = configuration
        self.logger = logger
        setup = HostSetup(configuration)
        firewall = ContainerFirewall(configuration, setup: setup, logger: logger)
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

    var isPrepared: Bool { setup.preparedSubnet != nil }

    /// The node's subnet; nil while it has none.
    package var subnet: IPv4Subnet? { setup.subnet }

    /// Yields after ``use(_:)`` has set the subnet. It supports one reader.
    package var subnetChanges: AsyncStream<Void> { subnetSignal.stream }

    /// Sets the node's subnet. A change updates the bridge address and the firewall rules, and the caller must then
    /// reattach the containers.
    package func use(_ subnet: IPv4Subnet) async throws {
        setup.use(subnet)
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
        let previous: UInt32? = self.mtu.withLock { exchange(&$0, with: mtu) }
        guard previous != mtu || isRenewed else { return }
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
                publishers.withLock { $0[id] = address }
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
            try await firewall.publish(forwards)
        }
    }

    /// Removes the ports from ``setPublishedPorts(_:)`` of a container, before another container can get its address.
    func unpublish(_ id: String) async throws {
        guard let address = publishers.withLock({ $0[id] }) else { return }
        try await firewall.publish(firewall.forwards.filter { $0.targets != [address] })
        publishers.withLock { $0[id] = nil }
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
        try await setup.lock.withLock {
            guard !isPrepared else { return }
            let subnet = try setup.requireSubnet()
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
            try await firewall.install(for: subnet, closedInterfaces: closed)
            setup.markPrepared(for: subnet)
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
            if PacketForwarding.isOff { self.setup.markUnprepared() }
            try await self.prepareHost()
            try await self.bridge(subnet).ensure()
            let wasMissing: Bool = try await self.firewall.repair(subnet)
            try await self.repairIPv6Attachments()
            _ = try await self.foundNetworks()
            return wasMissing
        }
    }

    /// Restores the rules that other software removes, until cancelled. An error is recorded in ``problem``.
    package func keepRules() async { await firewall.watch { try await repair() } }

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
            setup.markUnprepared()
            for id in try await attachedIDs() { try await disconnect(id) }
            if let subnet { try await bridge(subnet).remove() }
            try await firewall.remove()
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
        let found = try await CNINetworks.find(for: configuration, mtu: mtu.withLock { $0 })
        logger.debug("found CNI plugins", metadata: ["stellar.cni.version": "\(found.bridge.version.rawValue)"])
        networks.withLock { $0 = found }
        return found
    }
}
