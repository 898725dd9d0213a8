package import Logging
package import StellarCore
package import StellarNet
package import StellarState
package import StellarStore
package import StellarSystem

/// Manages this node's networking. It claims a subnet (``SubnetClaims``), configures it on the host, moves the
/// containers if it changes (``SubnetMove``), and maintains the routes to other nodes' containers (``OverlayPlan``).
///
/// It reconciles whenever a claim or a node's status changes in the store, continuously while the subnet is
/// unconfirmed, and every ``Settings/repairPeriod`` to restore anything that was removed from the host.
package actor NodeNetwork {
    /// The network settings from the daemon's configuration.
    package struct Settings: Sendable {
        package var node: String
        /// The cluster network, which is divided into one subnet per node.
        package var network: IPv4Subnet
        /// This node's advertised IP address; nil if it is not an IPv4 address.
        package var address: IPv4Address?
        package var overlay: OverlayMode
        /// This node's ports that containers may not connect to; nil lets containers reach every port of every node.
        var guarded: GuardedHost?
        /// Whether containers may reach the cloud's metadata service.
        var allowsMetadata = false
        /// The interfaces that the firewall does not separate from containers.
        var trustedInterfaces: [String]
        /// Whether peers are configured.
        var hasPeers: Bool
        /// The interval between repairs of the host's network configuration. Each repair costs a few milliseconds of
        /// CPU time.
        var repairPeriod = Duration.seconds(30)

        package init(
            node: String,
            network: IPv4Subnet,
            address: IPv4Address? = nil,
            overlay: OverlayMode,
            guarded: GuardedHost? = nil,
            allowsMetadata: Bool = false,
            trustedInterfaces: [String] = [],
            hasPeers: Bool,
            repairPeriod: Duration = .seconds(30)
        ) {
            self.node = node
            self.network = network
            self.address = address
            self.overlay = overlay
            self.guarded = guarded
            self.allowsMetadata = allowsMetadata
            self.trustedInterfaces = trustedInterfaces
            self.hasPeers = hasPeers
            self.repairPeriod = repairPeriod
        }
    }

    /// The interval for evaluating an unconfirmed claim. Polling is needed because other nodes' watermarks advance
    /// without a store change.
    static let confirmPeriod = Duration.milliseconds(250)
    /// The timeout for collecting acknowledgements of a claim.
    static let acknowledgeTimeout = Duration.seconds(1)
    /// How long creating a container waits for the subnet. A claim is usually confirmed in a second, and at most within
    /// ``SubnetClaims/searchLimit`` plus ``SubnetClaims/confirmLimit``.
    static let subnetTimeout = Duration.seconds(25)

    package let settings: Settings
    package let store: any StoreBackend
    package let database: Database
    package let gossip: any GossipBackend
    package let host: any SubnetBackend
    /// nil if the host has no real network to measure.
    let pathMTUs: PathMTUMonitor?
    package let addresses: IPAllocator
    package let files: HostFiles
    package let logger: Logger
    package let clock: HostClock
    package let now: @Sendable () -> Duration
    private let turn = AsyncLock()

    var claims: SubnetClaims
    /// The confirmed claim that is saved on disk.
    var storedClaim: SubnetClaim?
    /// Whether this node has configured or remembered peers.
    private(set) var expectsOthers = false

    package var move = SubnetMove()
    var moveContainers: (@Sendable () async throws -> Void)?

    package var outcome = Overlay.Outcome()
    /// The plan that this daemon last applied to the host.
    var appliedPlan: OverlayPlan?
    var overlayProblem: String?
    /// The reason other nodes cannot reach this one; nil if the link is fine.
    var linkProblem: String?
    /// Whether the host has had the advertised address at any time since the daemon started.
    var hasHadAddress = false
    /// The host's own networks that overlap the cluster network.
    package var foreign: [ForeignNetwork] = []
    /// One message for each node that is unreachable because its overlay settings differ.
    var mismatches: [String] = []

    /// The callers that are waiting in ``confirmedSubnet()``.
    var waiters: [UInt64: Alarm] = [:]
    var nextWaiter: UInt64 = 0
    /// Signals that the subnet is unconfirmed, so containers cannot start.
    private let (unconfirmed, unconfirmedSignal) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    private var loggedReasons: Set<String> = []

    package init(
        _ settings: Settings,
        store: any StoreBackend,
        database: Database,
        gossip: any GossipBackend,
        host: any SubnetBackend,
        pathMTUs: PathMTUMonitor? = nil,
        addresses: IPAllocator,
        files: HostFiles,
        now: @escaping @Sendable () -> Duration,
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.clock = clock
        self.settings = settings
        self.pathMTUs = pathMTUs
        (self.store, self.database, self.gossip) = (store, database, gossip)
        (self.host, self.addresses, self.files) = (host, addresses, files)
        (self.now, self.logger) = (now, logger)
        claims = SubnetClaims(node: settings.node, network: settings.network, now: now())
    }

    package static func sinceStart(on clock: HostClock) -> @Sendable () -> Duration {
        let start = clock.now
        return { clock.now - start }
    }

    /// Sets the handler that moves containers to a new subnet. Call this once, before ``load()``.
    package func onSubnetChange(_ body: @escaping @Sendable () async throws -> Void) { moveContainers = body }

    /// Loads the saved state and reconciles once. If the saved subnet was confirmed, or the node has no peers, the
    /// subnet is in use when this returns.
    ///
    /// - Throws: `StorageError`, `StoreError`, or `StellarError` if the disk is full. Errors from configuring the host are
    ///   logged, and retried by ``run()``.
    package func load() async throws {
        let peers = await gossip.peers()
        expectsOthers = settings.hasPeers || !peers.isEmpty
        let (claim, subnet) = try await database.read { (try StoredClaim.read($0), try ContainerSubnet.read($0)) }
        storedClaim = claim
        move = SubnetMove(recorded: subnet)
        claims = SubnetClaims(node: settings.node, network: settings.network, confirmed: claim, now: now())
        do {
            try await turn.withLock { try await self.reconcileInTurn() }
        } catch let error as StellarError where error.code != .resourceExhausted {
            await logFailure { throw error }
        }
    }

    /// Reconciles until the task is cancelled.
    package func run() async {
        let feeds = [
            store.changes(in: Tables.subnets), store.changes(in: Tables.nodeNetwork),
            store.changes(in: Tables.nodeAddresses),
        ]
        let losses = host.overlayLosses()
        await withDiscardingTaskGroup { group in
            group.addTask { await self.follow(feeds) }
            group.addTask { await self.reconcileUntilConfirmed() }
            group.addTask { await self.repairPeriodically() }
            group.addTask { await self.restoreOverlay(after: losses) }
            group.addTask { await self.host.run() }
            guard let pathMTUs else { return }
            group.addTask { for await _ in pathMTUs.changes { await self.reconcile() } }
            if !settings.overlay.isWireGuard { group.addTask { await pathMTUs.run() } }
        }
    }

    private func controller(interval: Duration? = nil) -> Controller {
        Controller(failure: "network not ready", interval: interval, clock: clock, logger: logger)
    }

    private func follow(_ feeds: [TableFeed]) async {
        await controller().run(on: feeds) {
            await reconcile()
            try await clock.sleep(for: pause)
        }
    }

    /// The delay for batching changes and waiting for acknowledgements. Without it, when many nodes join at once, every
    /// node would rewrite its firewall and call all others once per join.
    private var pause: Duration {
        get async {
            min(Self.pausePerNode * max(await gossip.members().count - Self.smallCluster, 0), Self.maximumPause)
        }
    }

    /// Clusters up to this size need no delay.
    private static let smallCluster = 8
    /// Roughly the duration of one firewall update.
    private static let pausePerNode = Duration.milliseconds(50)
    /// Roughly the time that a new node's containers need to start.
    private static let maximumPause = Duration.seconds(3)

    /// Reconciles repeatedly while the subnet is unconfirmed: before the first claim is held, and while another node
    /// has an older claim.
    private func reconcileUntilConfirmed() async {
        for await _ in unconfirmed {
            while usableSubnet == nil {
                if case let pause = await pause, pause > .zero {
                    try? await clock.sleep(for: pause)
                    await reconcile()
                }
                await collectAcknowledgements()
                guard (try? await clock.sleep(for: Self.confirmPeriod)) != nil else { return }
                await reconcile()
            }
        }
    }

    /// Limits the CPU time spent if another process keeps deleting the routes.
    private static let restorePause = Duration.milliseconds(200)

    private func restoreOverlay(after losses: AsyncStream<Void>) async {
        await controller().run(on: [losses], waitsFirst: true) {
            await reconcile()
            try? await clock.sleep(for: Self.restorePause)
        }
    }

    private func repairPeriodically() async {
        await controller(interval: settings.repairPeriod).run(waitsFirst: true) {
            await logFailure { try await self.host.repair() }
            await reconcile()
        }
    }

    private func reconcile() async {
        await logFailure { try await self.turn.withLock { try await self.reconcileInTurn() } }
    }

    /// The order matters: the host is configured before the containers move, and the routes must match the host's
    /// subnet.
    private func reconcileInTurn() async throws {
        defer { signalStanding() }
        do {
            try await evaluateClaim()
            // Apply the guard rules first, so that they are in place even if a later step fails.
            if appliedPlan == nil { try await applyRules() }
            if case .held(let subnet) = claims.standing { try await useOnHost(subnet) }
            try await moveContainersIfDue()
            try await applyRoutes()
        } catch {
            try? await applyRules()
            throw error
        }
        try await applyRules()
    }

    private func signalStanding() {
        if usableSubnet == nil {
            unconfirmedSignal.yield()
        } else {
            for waiter in waiters.values { waiter.wake() }
        }
    }

    /// Logs each reason once, until a run succeeds. The next reconcile retries what failed.
    private func logFailure(of body: @Sendable () async throws -> Void) async {
        do {
            try await body()
            loggedReasons = []
        } catch {
            guard !Task.isCancelled else { return }
            let reason = StellarError(of: error).message
            if loggedReasons.insert(reason).inserted {
                logger.error("network not ready", metadata: ["reason": "\(reason)"])
            }
        }
    }
}
