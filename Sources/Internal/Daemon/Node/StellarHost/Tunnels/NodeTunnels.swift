package import Logging
import StellarCore
package import StellarNet
package import StellarPeers
import StellarState
import StellarStore
package import StellarSystem

/// Keeps this node connected to the others through WireGuard. Gossip, calls between nodes and container traffic all use
/// these tunnels, so they are set up from the records on disk, before gossip starts. This is the driver of ``TunnelMesh``.
package actor NodeTunnels {
    package struct Settings: Sendable {
        var port: UInt16
        var gossipPort: UInt16
        /// The API addresses of the configured peers, as `host:port`.
        var seeds: [String]
        /// Has the tunnels' preshared key.
        var identity: NodeIdentity

        package init(port: UInt16, gossipPort: UInt16, seeds: [String], identity: NodeIdentity) {
            (self.port, self.gossipPort, self.seeds, self.identity) = (port, gossipPort, seeds, identity)
        }
    }

    /// The interval for restoring device settings that another program changed.
    private static let repairPeriod = Duration.seconds(30)

    let settings: Settings
    let cluster: ClusterOperations
    /// Joins gossip through a `host:port`.
    let join: @Sendable (String) async -> Void
    let clock: HostClock
    let logger: Logger
    private let overlay: Overlay
    private let pathMTUs: PathMTUMonitor
    private let start: ContinuousClock.Instant
    private let turn = AsyncLock()
    private let pathController: Controller
    private let deviceController: Controller

    private(set) var mesh: TunnelMesh
    private(set) var status: TunnelStatus
    private var pinger: TunnelPinger?
    private var nodesByProbeAddress: [IPv4Address: String] = [:]
    private var appliedPeers: [WireGuardPeer]?
    private var appliedMTUs: [String: UInt32]?
    var introductions: [String: TunnelIntroduction] = [:]
    /// The connections for introductions, and the nodes that had been removed when they were opened.
    var callers: (clients: NodeClients, removed: Set<String>)?
    var contacts = RetrySchedule<Contact>()
    /// The last error from each configured peer.
    var seedErrors: [String: String] = [:]

    var store: ReplicatedStore { cluster.store }
    var now: Duration { clock.now - start }

    package init(
        _ settings: Settings,
        overlay: Overlay,
        pathMTUs: PathMTUMonitor,
        cluster: ClusterOperations,
        clock: HostClock,
        logger: Logger,
        join: @escaping @Sendable (String) async -> Void
    ) {
        (self.settings, self.overlay, self.cluster, self.join) = (settings, overlay, cluster, join)
        (self.clock, self.logger, start) = (clock, logger, clock.now)
        self.pathMTUs = pathMTUs
        mesh = TunnelMesh(node: cluster.own.id)
        status = TunnelStatus(key: "", port: settings.port, gossipPort: settings.gossipPort)
        pathController = Controller(
            failure: "cannot update the tunnels",
            interval: .seconds(1),
            clock: clock,
            logger: logger
        )
        deviceController = Controller(
            failure: "cannot set up WireGuard",
            interval: Self.repairPeriod,
            clock: clock,
            logger: logger
        )
    }

    /// Creates the device with this node's tunnel address, and adopts the paths that an earlier daemon left.
    package func prepare() async throws {
        try await repairDevice()
        pinger = try TunnelPinger(address: .tunnelProbe(of: cluster.own.id))
        let device = try await overlay.wireGuardState()
        for (node, peer) in mesh.peers
        where device.carries(.tunnel(of: node), to: peer.key, now: Int(clock.unixSeconds)) {
            mesh.receiveReply(from: node)
        }
        try await applyPeers()
    }

    /// Runs until the task is cancelled.
    package func run() async {
        let feeds = [
            store.changes(in: Tables.nodeTunnels), store.changes(in: Tables.nodeAddresses),
            store.changes(in: Tables.subnets), store.changes(in: Tables.removedNodes),
        ]
        let records = Controller(failure: "cannot read the tunnels", clock: clock, logger: logger)
        await withDiscardingTaskGroup { group in
            group.addTask { await records.run(on: feeds) { await self.loadPeers() } }
            group.addTask { await self.pathController.run { try await self.updatePaths() } }
            group.addTask {
                await self.deviceController.run(on: [self.overlay.losses()], waitsFirst: true) {
                    try await self.repairDevice()
                }
            }
            group.addTask { await self.receiveEchoes() }
            group.addTask { await self.pathMTUs.run() }
            group.addTask { await self.contactMissingNodes() }
        }
    }

    /// The relay of each node that has no direct path.
    package var relays: [String: String] { mesh.peers.keys.reduce(into: [:]) { $0[$1] = mesh.relay(to: $1) } }

    package func problems() -> [String] {
        let seeds = store.hasJoined ? [] : seedErrors.map { "cannot reach peer \($0) yet: \($1)" }.sorted()
        return deviceController.problems + pathController.problems + blockedTunnels() + seeds
    }

    /// The nodes that have a direct tunnel but are not alive in gossip, for example because their gossip key differs.
    package func nodesWithoutGossip() async -> [String] {
        let alive = await aliveNodes()
        return mesh.peers.keys.filter { mesh.isDirect($0) && !alive.contains($0) }
    }

    func aliveNodes() async -> Set<String> { Self.alive(among: await cluster.gossip.members()) }

    private static func alive(among members: [ClusterMember]) -> Set<String> {
        Set(members.filter { $0.state == .alive || $0.state == .suspect }.map(\.name))
    }

    private func repairDevice() async throws {
        status.key = try await overlay.setUpWireGuard(for: cluster.own.id, port: settings.port).description
        appliedPeers = nil
        appliedMTUs = nil
        loadPeers()
    }

    private func updatePaths() async throws {
        let members = await cluster.gossip.members()
        let alive = Self.alive(among: members)
        mesh.meteredNodes = Set(members.filter(\.isMetered).map(\.name))
        let due = mesh.pings(at: now, alive: alive)
        do {
            defer { for node in due { pinger?.ping(.tunnelProbe(of: node)) } }
            try await applyPeers()
        }
        try await updatePathMTUs(meteredLinks: members.meteredLinks)
        status.relays = mesh.relays
        try await store.update(cluster.own.id, in: Tables.nodeTunnels, to: status)
    }

    private func updatePathMTUs(meteredLinks: Set<String>) async throws {
        var paths: [String: PathMTUMonitor.Path] = [:]
        for node in mesh.peers.keys {
            paths[node] = .init(
                address: .tunnel(of: node),
                nextHop: mesh.isDirect(node) ? node : mesh.relay(to: node),
                isMetered: meteredLinks.contains(node)
            )
        }
        await pathMTUs.measure(paths, from: .tunnel(of: cluster.own.id))
        let limits = await pathMTUs.limits
        guard limits != appliedMTUs else { return }
        try await overlay.setPathMTUs(limits, from: cluster.own.id)
        appliedMTUs = limits
    }

    func applyPeers() async throws { try await turn.withLock { try await self.applyPeersInTurn() } }

    private func applyPeersInTurn() async throws {
        let peers = mesh.devicePeers
        guard peers != appliedPeers else { return }
        // Record them first, so that a concurrent repair of the device is not overlooked.
        appliedPeers = peers
        do { try await overlay.setPeers(peers, presharedKey: settings.identity.tunnelKey) } catch {
            appliedPeers = nil
            throw error
        }
    }

    private func receiveEchoes() async {
        guard let pinger else { return }
        var lastPings: [String: Duration] = [:]
        for await echo in pinger.echoes {
            guard let node = nodesByProbeAddress[echo.source] else { continue }
            let wasDirect = mesh.isDirect(node)
            if echo.isReply {
                mesh.receiveReply(from: node)
                if !wasDirect { pathController.wake() }
            } else if !wasDirect, lastPings[node].map({ now - $0 > .seconds(1) }) ?? true {
                // The peer is about to switch to the direct path, and packets are lost until this end does too.
                lastPings[node] = now
                pinger.ping(echo.source)
            }
        }
    }

    /// Reads the other nodes from the store and from recent introductions.
    func loadPeers() {
        introductions = introductions.filter { now - $0.value.time < TunnelIntroduction.lifetime }
        let claims = SubnetTable(store.subnetClaims).standing
        let subnets = Dictionary(claims.map { ($0.node, $0.subnet) }) { first, _ in first }
        let order = endpointOrder
        var peers: [String: TunnelMesh.Peer] = [:]
        for node in Set(store.keys(in: Tables.nodeTunnels)).union(introductions.keys)
        where !store.contains(node, in: Tables.removedNodes) {
            guard let tunnel = status(of: node), let key = WireGuardKey(tunnel.key), tunnel.key != status.key else {
                continue
            }
            let addresses = store.addresses(of: node)
            let hosts = order.hosts(of: addresses, reachedAt: introductions[node]?.hosts ?? [])
            peers[node] = TunnelMesh.Peer(
                key: key,
                endpoints: hosts.map { HostPort(host: $0, port: Int(tunnel.port)).description },
                isPublic: addresses?.public.isEmpty == false,
                relays: tunnel.relays,
                subnet: subnets[node]
            )
        }
        mesh.setPeers(peers)
        nodesByProbeAddress = Dictionary(peers.keys.map { (.tunnelProbe(of: $0), $0) }) { first, _ in first }
        pathController.wake()
    }

    var endpointOrder: EndpointOrder {
        EndpointOrder(
            own: store.addresses(of: cluster.own.id)?.local ?? [],
            links: AddressDetection.candidates().filter { !$0.isForContainers }.compactMap(\.subnet),
            tunneled: store.subnetClaims.map(\.subnet) + [.tunnels]
        )
    }

    /// A node's settings. An introduction is newer than the stored record, until that record changes.
    func status(of node: String) -> TunnelStatus? {
        let stored = store.get(node, from: Tables.nodeTunnels)
        guard let introduction = introductions[node],
            introduction.replaces == store.entry(node, in: Tables.nodeTunnels)?.stamp
        else { return stored }
        var status = introduction.status
        status.relays = stored?.relays ?? []
        return status
    }
}
