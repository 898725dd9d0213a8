import Logging
import StellarCore
import StellarNet
import StellarState
import StellarStorage
import StellarStore
import StellarSystem

/// This node's part in the cluster's network: claims a subnet (``SubnetClaims``), gives it to everything on the host, moves
/// the containers when it changes (``SubnetMove``), and keeps the routes to the other nodes' containers (``OverlayPlan``).
///
/// It reconciles whenever claims or other nodes' statuses change in the store, again and again while containers may not start,
/// and every ``Settings/repairPeriod``, which restores what was removed on the host.
actor NodeNetwork {
    /// What the configuration says.
    struct Settings: Sendable {
        var node: String
        /// The cluster's network, which is cut into one subnet per node.
        var network: IPv4Subnet
        /// Where the other nodes reach this host; nil where that is no IPv4 address.
        var address: IPv4Address?
        var overlay: OverlayMode
        /// This node's ports that containers may not use; nil allows them all ports of nodes.
        var guarded: GuardedHost?
        /// Whether containers may reach the cloud's metadata service.
        var allowsMetadata = false
        /// Whether peers are configured.
        var hasPeers: Bool
        /// How often it repairs the host: what was removed there is missing for this long at most. A repair costs some
        /// milliseconds of CPU.
        var repairPeriod = Duration.seconds(30)
    }

    /// How often it evaluates its claim while containers may not start: other nodes' watermarks change without a change in
    /// the store.
    static let confirmPeriod = Duration.milliseconds(250)
    /// How long it waits for acknowledgements of its claim, and calls the nodes that have not acknowledged it.
    static let acknowledgeTimeout = Duration.seconds(1)
    /// How long a create waits for the subnet. A claim is confirmed within ``SubnetClaims/searchLimit`` and
    /// ``SubnetClaims/confirmLimit``, and most often in a second.
    static let subnetTimeout = Duration.seconds(25)

    let settings: Settings
    let store: any StorePort
    let database: Database
    let gossip: any GossipPort
    let host: any SubnetPort
    let addresses: IPAllocator
    let files: HostFiles
    let logger: Logger
    let clock: HostClock
    let now: @Sendable () -> Duration
    private let turn = KeyedLock<Int>()

    var claims: SubnetClaims
    /// The confirmed claim that the disk has.
    var storedClaim: SubnetClaim?
    /// Whether this node has configured or remembered peers.
    private(set) var expectsOthers = false

    var move = SubnetMove()
    var moveContainers: (@Sendable () async throws -> Void)?

    var outcome = Overlay.Outcome()
    /// What the host has since this daemon started.
    var appliedPlan: OverlayPlan?
    var overlayProblem: String?
    /// Why the other nodes do not reach this host.
    var linkProblem: String?
    /// The host had the announced address since the daemon started.
    var hasHadAddress = false
    /// The parts of the cluster's network that the host uses itself.
    var foreign: [ForeignNetwork] = []
    /// Why nodes with another overlay are not reached.
    var mismatches: [String] = []

    /// Callers of ``confirmedSubnet()`` that wait.
    var waiters: [UInt64: Alarm] = [:]
    var nextWaiter: UInt64 = 0
    /// Signals that containers may not start, for now.
    private let (unconfirmed, unconfirmedSignal) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    private var loggedReasons: Set<String> = []

    init(
        _ settings: Settings,
        store: any StorePort,
        database: Database,
        gossip: any GossipPort,
        host: any SubnetPort,
        addresses: IPAllocator,
        files: HostFiles,
        now: @escaping @Sendable () -> Duration,
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.clock = clock
        self.settings = settings
        (self.store, self.database, self.gossip) = (store, database, gossip)
        (self.host, self.addresses, self.files) = (host, addresses, files)
        (self.now, self.logger) = (now, logger)
        claims = SubnetClaims(node: settings.node, network: settings.network, now: now())
    }

    static func sinceStart(on clock: HostClock) -> @Sendable () -> Duration {
        let start = clock.now
        return { clock.now - start }
    }

    /// Sets what moves the containers to another subnet. Call it once, before ``load()``.
    func onSubnetChange(_ body: @escaping @Sendable () async throws -> Void) { moveContainers = body }

    /// Reads what an earlier run stored, and reconciles once: a confirmed subnet, or that of a node without peers, is in use
    /// when it returns.
    ///
    /// - Throws: `StorageError`, `StoreError`. An error of the host is logged, and retried by ``run()``.
    func load() async throws {
        let peers = await gossip.peers()
        expectsOthers = settings.hasPeers || !peers.isEmpty
        let (claim, subnet) = try await database.read { (try StoredClaim.read($0), try ContainerSubnet.read($0)) }
        storedClaim = claim
        move = SubnetMove(recorded: subnet)
        claims = SubnetClaims(node: settings.node, network: settings.network, confirmed: claim, now: now())
        do {
            try await turn.withUncancelledLock(0) { try await self.reconcileInTurn() }
        } catch let error as NetworkError {
            await logFailure { throw error }
        }
    }

    /// Reconciles until the task is cancelled.
    func run() async {
        let feeds = [
            store.changes(in: Tables.subnets), store.changes(in: Tables.routes), store.changes(in: Tables.nodeNetwork),
        ]
        let losses = host.overlayLosses()
        await withDiscardingTaskGroup { group in
            group.addTask { await self.follow(feeds) }
            group.addTask { await self.reconcileUntilConfirmed() }
            group.addTask { await self.repairPeriodically() }
            group.addTask { await self.restoreOverlay(after: losses) }
            group.addTask { await self.host.run() }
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

    /// When many nodes join at once, each would have all others rewrite their firewalls, and call all others for their
    /// acknowledgements. So a node waits this long for more changes, and for datagrams.
    private var pause: Duration {
        get async {
            min(Self.pausePerNode * max(await gossip.members().count - Self.smallCluster, 0), Self.maximumPause)
        }
    }

    /// Nodes that need no pause.
    private static let smallCluster = 8
    /// About the time of one change of the firewall.
    private static let pausePerNode = Duration.milliseconds(50)
    /// A new node's containers need about as long to start.
    private static let maximumPause = Duration.seconds(3)

    /// Reconciles again and again while containers may not start: before the first claim is held, and while another node has
    /// an older claim of the subnet.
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

    /// Limits the CPU time spent if another program keeps deleting the routes.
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
        await logFailure { try await self.turn.withUncancelledLock(0) { try await self.reconcileInTurn() } }
    }

    /// The order matters: the host changes before the containers, and the routes lead to what the host has.
    private func reconcileInTurn() async throws {
        defer { signalStanding() }
        do {
            try await evaluateClaim()
            // Containers are kept out from the host's first rules on, and whatever fails.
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
            let reason = (error as? NetworkError)?.message ?? Cause(of: error).message
            if loggedReasons.insert(reason).inserted {
                logger.error("network not ready", metadata: ["reason": "\(reason)"])
            }
        }
    }
}
