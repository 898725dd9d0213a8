package import Logging
package import StellarCore
package import StellarPlanning
package import StellarState
import StellarStore
package import StellarSystem
import Synchronization

/// Decides which replicas run on which nodes. Every node runs an orchestrator, and only orchestrators write desired state.
package final class Orchestrator: Sendable {
    /// How long the controllers wait for a first sync with another node.
    private static let exchangeTimeout = Duration.seconds(10)

    package let context: OrchestratorContext
    package let commands: CommandRunner
    package let rollbacks: Rollbacks
    package let secrets: SecretCommands
    package let restarts: ReplicaRestarter
    package let maintenance: NodeMaintenance
    let rescheduler: Rescheduler
    private let rollouts: RolloutController
    private let standby: StandbyController

    package init(_ context: OrchestratorContext) {
        self.context = context
        let pending: PendingCommands = PendingCommands(context: context)
        rollouts = RolloutController(context: context, queue: pending.queue)
        commands = CommandRunner(context: context, pending: pending, rollouts: rollouts)
        rollbacks = Rollbacks(commands: commands)
        secrets = SecretCommands(context: context)
        restarts = ReplicaRestarter(context: context)
        standby = StandbyController(context: context)
        maintenance = NodeMaintenance(context: context)
        rescheduler = Rescheduler(context: context)
    }

    package func volumes(for requester: Requester) -> VolumeCommands {
        VolumeCommands(context: context, requester: requester)
    }

    /// Current failures to update standby volume copies, one line each, for `sctl cluster health`.
    package var problems: [String] { get async { await standby.problems } }

    /// Runs the controllers until cancelled.
    package func run() async {
        // Sync with another node before starting the controllers. If this node's disk was restored from a backup, the store
        // may list rollouts that finished long ago, and they must not run again.
        await context.store.waitForExchange(within: Self.exchangeTimeout, clock: context.clock) { [context] in
            context.store.machines.contains { $0 != context.node.id }
        }
        await withDiscardingTaskGroup { group in
            group.addTask { await self.commands.pending.run() }
            group.addTask { await self.rollouts.run() }
            group.addTask { await self.rescheduler.run() }
            group.addTask { await self.standby.run() }
            group.addTask { await RecordCollector(context: self.context).run() }
            group.addTask { await ImageUpdateCheck(context: self.context).run() }
        }
    }
}

/// The rest of the cluster and of this host, as the orchestrator sees them.
package protocol OrchestratorEnvironment: NodeDirectory {
    /// Yields whenever a node joins, leaves, fails or changes its metadata. It does not yield when a node becomes suspect.
    func nodeChanges() -> any AsyncSequence & Sendable
    /// Whether this node has lost its own network link. Other nodes then only appear to be down, so no replicas should be
    /// moved.
    func isCutOff() async -> Bool
    /// The proxy's HTTP and HTTPS ports.
    var proxyPorts: [UInt16] { get }
    /// Throws if the proxy would reject the app's settings.
    func checkProxySettings(of app: App) async throws
    /// Finds the processes that already listen on these ports, on any of these nodes.
    func conflicts(with ports: [PublishedPort], on nodes: Set<String>) async -> [PortConflict]
    /// Finds the ports that the nodes' own firewalls drop. The result has their descriptions, for each node that responded.
    func firewalled(_ ports: [PublishedPort], on nodes: Set<String>) async -> [String: Set<String>]
    /// Looks up host paths on all nodes. The result has an entry for each node that responded.
    func findHostPaths(_ paths: [String]) async -> [String: HostPathContents]
    /// Measures the memory of these nodes, and of those of `replicas` that they run. The result has an entry for each node
    /// that responded.
    func memory(of replicas: [ContainerID], on nodes: [NodeView]) async -> [String: NodeMemory]
    /// Sends a replica the GET request that the proxy would, and returns the status code; nil if there is no response.
    func httpStatus(of endpoint: Endpoint, at address: IPv4Address, within timeout: Duration) async -> Int?
    /// Whether a replica accepts a TCP connection.
    func canConnect(to port: UInt16, at address: IPv4Address, within timeout: Duration) async -> Bool
    /// Makes nodes route to the app's current replicas.
    ///
    /// - Returns: the error of each node that did not confirm. A node that is unavailable has one only if its machine is up.
    func confirmRoutes(of desired: DesiredApp, on nodes: [NodeView]) async -> [String: StellarError]
    /// Requests the app's URLs through this node's proxy.
    func checkURLs(of desired: DesiredApp) async -> [URLReport]
}

/// A port that an app wants to publish, and that another process on the host is using.
package struct PortConflict: Sendable, Hashable {
    var node: String
    var port: String
    var process: String

    package init(node: String, port: String, process: String) {
        self.node = node
        self.port = port
        self.process = process
    }
}

/// The dependencies that all parts of the orchestrator share. It is a class because copying it takes much code.
package final class OrchestratorContext: Sendable {
    package let node: Node
    package let cache: LiveAppCache
    package let policy: PrivilegePolicy
    let agent: any LocalAppNode
    let environment: any OrchestratorEnvironment
    /// The queue in which commands run, so that a command finishes even if its client disconnects.
    let jobs: JobQueue
    let events: EventLog
    let clock: HostClock
    let random: RandomSource
    let logger: Logger
    /// nil until the daemon has called ``connect(_:)``.
    let backups: Mutex<(any AppBackups)?> = Mutex(nil)
    /// Per-app lock, so that this node runs only one command at a time for each app.
    private let locks = KeyedLock<String>()

    package init(
        node: Node,
        cache: LiveAppCache,
        policy: PrivilegePolicy,
        agent: any LocalAppNode,
        environment: any OrchestratorEnvironment,
        jobs: JobQueue,
        events: EventLog,
        random: RandomSource,
        clock: HostClock,
        logger: Logger
    ) {
        self.node = node
        self.cache = cache
        self.policy = policy
        self.agent = agent
        self.environment = environment
        self.jobs = jobs
        self.events = events
        self.random = random
        self.clock = clock
        self.logger = logger
    }

    package var store: any StoreBackend { cache.store }
    var scheduler: Scheduler { Scheduler(context: self) }
    var dispatcher: Dispatcher { Dispatcher(context: self) }
    var witnesses: Witnesses { Witnesses(context: self) }
    var writer: AppWriter { AppWriter(context: self) }

    package func nodes() async -> [NodeView] { await environment.nodes() }

    /// See ``AppRecords/nextStamp(at:)``.
    func nextStamp(of app: String) -> StoreStamp {
        store.records(of: app)?.nextStamp(at: clock.unixMilliseconds)
            ?? StoreStamp(milliseconds: UInt64(clamping: clock.unixMilliseconds))
    }

    func members() async -> [NodeView] { store.members(given: await nodes()) }

    /// The warning for a command on a node that cannot reach most of the cluster; nil if it can.
    package func minorityWarning() async -> String? {
        let members = await members()
        guard members.isMinority else { return nil }
        return
            "\(node.id) can reach only \(members.count(where: \.isAlive)) of \(members.count) nodes. The others get its "
            + "changes later, and may have made changes of their own (see: \(Remedy("node", "list")))"
    }

    /// The unreachable nodes whose changes this node's store probably lacks: those that run `app`, or in a minority, all.
    package func nodesWithUnseenChanges(to app: String? = nil) async -> [NodeView] {
        // A daemon that has shut down makes no changes.
        let members = await members().filter(\.belongs)
        let running = Set(app.flatMap { cache.current.apps[$0] }?.assignment.entries.map(\.node) ?? [])
        return members.filter { members.isMinority ? !$0.isAlive : !$0.isAvailable && running.contains($0.id) }
    }

    func agent(of view: NodeView) -> any AppNode { view.id == node.id ? agent : environment.agent(of: view) }

    /// Runs `body` with an alarm that wakes whenever a replica's status, a job run or an app's desired state changes.
    func observingReplicas<Result>(_ body: (Alarm) async throws -> Result) async rethrows -> Result {
        let alarm = Alarm(clock: clock)
        let (statuses, apps) = (store.changes(in: Tables.replicas), cache.changes())
        let runs = store.changes(in: Tables.jobRuns)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { for await _ in statuses { alarm.wake() } }
            group.addTask { for await _ in apps { alarm.wake() } }
            group.addTask { for await _ in runs { alarm.wake() } }
            defer { group.cancelAll() }
            return try await body(alarm)
        }
    }

    /// Takes the per-app lock, fetches the app's latest records from its witnesses, and runs `body`. `body` continues even
    /// if the calling task is cancelled.
    ///
    /// - Throws: ``AppError``.
    func withApp<Result: Sendable>(
        _ app: String,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        do {
            return try await jobs.perform { [self] in
                try await locks.withUncancelledLock(app) {
                    try await agent.holding(app) {
                        try await witnesses.reading(app, body)
                    }
                }
            }
        } catch {
            throw AppError(of: error)
        }
    }
}

extension AppCache {
    /// The desired state of the app `name`. Throws ``AppError`` with NotFound if the app does not exist.
    package func desired(_ name: String) throws -> DesiredApp {
        guard let desired = apps[name] else { throw AppError.notFound(name) }
        return desired
    }

    /// An app's current state and version, from which a caller computes the next state to write.
    ///
    /// - Throws: ``AppError`` if the app's records cannot be decoded, because a write would discard their contents.
    func basis(_ name: String) throws -> (app: DesiredApp?, version: AppVersion?) {
        if let reason = undecodable[name] {
            throw AppError(.failedPrecondition, "cannot decode the stored record of \(name): \(reason)")
        }
        return (apps[name], versions[name])
    }
}
