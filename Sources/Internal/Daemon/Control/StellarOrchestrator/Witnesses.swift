import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Makes a command build on the last confirmed one, at a cost that does not depend on the size of the cluster.
///
/// An app's witnesses are the first three live nodes in its rendezvous order. A command reads the app's records from two of
/// them when it starts, and writes to two before it returns, so the next command meets at least one that has them. Unreachable
/// witnesses never fail a command. This is Dynamo's "sloppy quorum" (DeCandia et al., SOSP 2007, section 4.6).
struct Witnesses {
    private static let count = 3
    /// How long to wait for the last witness once enough have responded. It has no effect unless that node is slow.
    private static let grace = Duration.milliseconds(100)
    /// How long to wait for a nearby node that the quorum does not need.
    private static let optionalLimit = Duration.seconds(2)

    /// How long the read at the start of a command counts as current. It covers scheduling, but not a pull or a backup.
    private static let readLifetime = Duration.milliseconds(250)

    /// Set while a command runs whose first read was complete.
    @TaskLocal private static var completeRead: (app: String, time: ContinuousClock.Instant)?

    private enum Event<Result: Sendable> {
        /// The result is nil if the call failed.
        case response(node: String, result: Result?)
        case optionalLimitReached
        case graceEnded
    }

    let context: OrchestratorContext

    /// Fetches an app's latest records into the local store.
    ///
    /// - Parameter limit: when to give up on the witnesses, instead of waiting for their calls to fail and asking all nodes.
    /// - Returns: whether all nodes are alive, and every node that it asked has responded.
    @discardableResult
    func catchUp(_ app: String, within limit: Duration? = nil) async -> Bool {
        await context.agent.waitForInitialSync()
        context.cache.refresh(app)
        let known = context.cache.current.versions[app]
        let read: @Sendable (any AppNode) async throws -> [StoreEntry] = {
            try await $0.records(of: app, differentFrom: known)?.entries ?? []
        }
        let nodes = await context.nodes()
        let witnesses = Self.of(app, among: nodes)
        // A node that was cut off may have confirmed commands that the witnesses do not have yet.
        let returned = nodes.filter(\.hasJustJoined)
        let majority = witnesses.count / 2 + 1
        var (found, hasQuorum) = await call(witnesses, needing: majority, andAllOf: returned, within: limit, read)
        let isComplete = found.count == Set((witnesses + returned).filter(\.isReachable).map(\.id)).count
        if !hasQuorum, limit == nil {
            context.logger.warning(
                "witnesses did not respond; the app's records may be outdated",
                metadata: ["app": "\(app)"]
            )
            let asked = Set((witnesses + returned).map(\.id))
            found += await call([], needing: 0, andAllOf: nodes.filter { !asked.contains($0.id) }, read).results
        }
        let entries = Set(found.joined())
        // An entry that the store rejects here would also be rejected when it arrives by gossip.
        if !entries.isEmpty {
            try? await context.store.take(entries.sorted { ($0.stamp, $0.origin) > ($1.stamp, $1.origin) })
        }
        // The records do not include the app's history, secrets and files. The node that ran the last command has those.
        if let latest = context.store.records(of: app)?.version.command,
            !context.store.hasWrites(of: latest.origin, upTo: latest.stamp)
        {
            await context.store.sync(with: [latest.origin])
        }
        context.cache.refresh(app)
        return isComplete && context.store.members(given: nodes).allSatisfy(\.isAlive)
    }

    /// Fetches an app's latest records, and then runs a command.
    func reading<Result>(_ app: String, _ command: () async throws -> Result) async throws -> Result {
        let start = context.clock.now
        let isComplete = await catchUp(app)
        return try await Self.$completeRead.withValue(isComplete ? (app, start) : nil) { try await command() }
    }

    /// Fetches an app's latest records, unless the current command has just done so.
    ///
    /// - Returns: false if a node may have confirmed a command that they lack.
    func confirmUpToDate(_ app: String) async -> Bool {
        guard await context.members().allSatisfy(\.isAlive) else { return false }
        if let read = Self.completeRead, read.app == app, context.clock.now - read.time < Self.readLifetime {
            return true
        }
        return await catchUp(app, within: Self.optionalLimit)
    }

    /// Runs a command, and then sends the app's records to its witnesses if they have changed, even if the command failed.
    func publishing<Result>(_ app: String, _ command: () async throws -> Result) async throws -> Result {
        let before = context.store.records(of: app)
        do {
            let result = try await command()
            await publish(app, unless: before)
            return result
        } catch {
            await publish(app, unless: before)
            throw error
        }
    }

    /// Sends an app's records to its witnesses, unless they are still `known`.
    func publish(_ app: String, unless known: AppRecords?) async {
        guard let records = context.store.records(of: app), records != known else { return }
        let witnesses = Self.of(app, among: await context.nodes())
        _ = await call(witnesses, needing: (witnesses.count + 1) / 2) { try await $0.store(records) }
    }

    static func of(_ app: String, among nodes: [NodeView]) -> [NodeView] { Array(nodes.ranked(for: app).prefix(count)) }

    /// Calls nodes in parallel, until `quorum` of the witnesses have succeeded and each of `others` has succeeded, failed or
    /// taken too long. This node counts without a call.
    private func call<Result: Sendable>(
        _ witnesses: [NodeView],
        needing quorum: Int,
        andAllOf others: [NodeView] = [],
        within deadline: Duration? = nil,
        _ body: @escaping @Sendable (any AppNode) async throws -> Result
    ) async -> (results: [Result], hasQuorum: Bool) {
        let witnessIDs = Set(witnesses.map(\.id))
        let peers = (witnesses + others.filter { !witnessIDs.contains($0.id) }).filter(\.isReachable)
        var awaited = Set(others.filter(\.isReachable).map(\.id))
        var missing = quorum - witnesses.count(where: \.isSelf)
        var results: [Result] = []
        await withTaskGroup(of: Event<Result>.self) { [context] group in
            func schedule(_ event: Event<Result>, after delay: Duration) {
                group.addTask {
                    try? await context.clock.sleep(for: delay)
                    return event
                }
            }
            defer { group.cancelAll() }
            for peer in peers {
                group.addTask { .response(node: peer.id, result: try? await body(context.agent(of: peer))) }
            }
            if let limit = others.filter(\.isReachable).map({ $0.distance.timeout(Self.optionalLimit) }).max() {
                schedule(.optionalLimitReached, after: limit)
            }
            if let deadline { schedule(.graceEnded, after: deadline) }
            var pending = Set(peers.map(\.id))
            var isInGrace = false
            while !pending.isEmpty {
                if missing <= 0 || pending.isDisjoint(with: witnessIDs), awaited.isEmpty, !isInGrace {
                    isInGrace = true
                    schedule(.graceEnded, after: Self.grace)
                }
                switch await group.next() {
                case nil, .graceEnded: return
                case .optionalLimitReached: awaited = []
                case .response(let node, let result):
                    pending.remove(node)
                    awaited.remove(node)
                    guard let result else { continue }
                    results.append(result)
                    if witnessIDs.contains(node) { missing -= 1 }
                }
            }
        }
        return (results, missing <= 0)
    }
}
