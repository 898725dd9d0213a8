import StellarCore
import StellarPlanning
import StellarRPC
import StellarStore
import StellarTestKit
import Synchronization
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Several nodes in one process: real stores on real databases, real control planes on simulated hosts. They
/// communicate only by calls, and by ``exchange(_:_:)`` at a test's request; any node can be down.
final class FakeNodes: Sendable {
    struct Member: Sendable {
        var name: String
        var host: SimulatedHost
        var database: Database
        var peers: FakePeers
        var daemon: SimulatedDaemon

        var store: ReplicatedStore { daemon.store }
        var reconciler: Reconciler { daemon.reconciler }
        var apps: Orchestrator { daemon.apps }
        var view: AppsView { daemon.view }
        var directory: ServiceDirectory { daemon.directory }

        /// What is begun and not finished.
        var journal: [ContainerID: SlotOperation] {
            get async throws { try await SlotJournal(database: database).load() }
        }
    }

    struct State {
        var members: [String: Member] = [:]
        var runs: [String: Task<Void, Never>] = [:]
        /// The nodes that are down.
        var down: Set<String> = []
        /// The nodes that are down and that the others see as dead.
        var dead: Set<String> = []
        var labels: [String: Labels] = [:]
        var calls: [String] = []
        /// The nodes that were asked for an app's records, or to store them.
        var witnesses: Set<String> = []
        /// The nodes that never respond to those calls.
        var hanging: Set<String> = []
        /// By node, a replica that the next `apply` reports as cancelled, as a daemon does when it stops.
        var stopping: [String: ContainerID] = [:]
        /// The nodes that have been alive for a long time. The others have just joined.
        var settled: Set<String> = []
        /// Runs before each call between nodes; may throw, or take a node down.
        var tamper: (@Sendable (_ call: String, _ node: String) async throws -> Void)?
    }

    let state = Mutex(State())
    private let names: [String]

    private init(_ names: [String]) {
        self.names = names
    }

    subscript(name: String) -> Member {
        get throws {
            try #require(state.withLock { $0.members[name] })
        }
    }

    var calls: [String] { state.withLock { $0.calls } }

    /// Runs nodes during `body`.
    static func with(
        _ names: [String] = ["n1", "n2", "n3"],
        labels: [String: Labels] = [:],
        _ body: (FakeNodes) async throws -> Void
    ) async throws {
        let nodes = FakeNodes(names)
        nodes.state.withLock { $0.labels = labels }
        try await TemporaryDirectory.with { directory in
            for name in names {
                try await nodes.start(name, .sample(), try await Database.open(path: "\(directory)/\(name).db"))
            }
            let outcome: Result<Void, any Error>
            do {
                outcome = .success(try await body(nodes))
            } catch {
                outcome = .failure(error)
            }
            for name in names {
                await nodes.end(name)
                await nodes.state.withLock { $0.members[name] }?.database.close()
            }
            try outcome.get()
        }
    }

    /// Runs nodes that sync their stores continuously during `body`.
    static func withGossip(
        _ names: [String] = ["n1", "n2", "n3"],
        labels: [String: Labels] = [:],
        _ body: (FakeNodes) async throws -> Void
    ) async throws {
        try await with(names, labels: labels) { nodes in
            let gossip = Task {
                while !Task.isCancelled {
                    try? await nodes.exchangeLive()
                    try await Task.sleep(for: .milliseconds(50))
                }
            }
            let outcome: Result<Void, any Error>
            do { outcome = .success(try await body(nodes)) } catch { outcome = .failure(error) }
            gossip.cancel()
            _ = await gossip.result
            try outcome.get()
        }
    }

    /// Restarts a node's daemon with the same disk and host.
    ///
    /// - Parameter whileDown: Runs between the two. The new daemon may make calls before this function returns.
    func restart(_ name: String, whileDown: () -> Void = {}) async throws {
        await end(name)
        whileDown()
        let member = try self[name]
        try await start(name, member.host, member.database)
    }

    /// Stops a node's daemon. The other nodes detect the failure.
    func crash(_ name: String) async {
        takeDown(name)
        await end(name)
    }

    private func start(_ name: String, _ host: SimulatedHost, _ database: Database) async throws {
        let member = try await member(name, host, database)
        let run = Task { await member.daemon.runControlPlane() }
        state.withLock { state in
            state.members[name] = member
            state.runs[name] = run
        }
    }

    private func end(_ name: String) async {
        let run = state.withLock { $0.runs[name] }
        run?.cancel()
        await run?.value
    }

    private func member(_ name: String, _ host: SimulatedHost, _ database: Database) async throws -> Member {
        let peers = FakePeers(
            remote: { [unowned self] view in Remote(nodes: self, name: view.id) },
            members: { [weak self] in self?.views(of: name) ?? [] },
            isWaiting: { false }
        )
        let daemon = try await SimulatedDaemon(
            Node(id: name, address: "\(name):9000", labels: state.withLock { $0.labels[name] ?? [:] }),
            on: host,
            database: database,
            peers: peers
        )
        return Member(name: name, host: host, database: database, peers: peers, daemon: daemon)
    }

    private func views(of own: String) -> [NodeView] {
        let (dead, labels, settled) = state.withLock { ($0.dead, $0.labels, $0.settled) }
        let members = names.map { name in
            var member = ClusterMember(
                name: name,
                address: "\(name):7946",
                metadata: (try? NodeAnnouncement(address: "\(name):9000", labels: labels[name] ?? [:]).metadata().bytes)
                    ?? [],
                state: dead.contains(name) ? .dead : .alive,
                lastSeen: dead.contains(name) ? .seconds(120) : .zero,
                isSelf: name == own
            )
            if settled.contains(name) { member.stateAge = NodeView.syncTime }
            return member
        }
        return NodeView.all(members, own: Node(id: own, address: "\(own):9000", labels: labels[own] ?? [:]))
    }

    /// Exchanges all writes between two nodes, as the store does.
    func exchange(_ one: String, _ other: String) async throws {
        let (one, other) = (try self[one], try self[other])
        let buckets = [
            StoreBucket.apps, StoreBucket.rollouts, StoreBucket.placements, StoreBucket.confirmed, StoreBucket.history,
            StoreBucket.overrides, StoreBucket.removals,
            StoreBucket.files, StoreBucket.nodes, StoreBucket.volumes,
        ]
        try await other.store.take(one.store.everything.filter { buckets.contains($0.key.bucket) })
        try await one.store.take(other.store.everything.filter { buckets.contains($0.key.bucket) })
    }

    /// Exchanges all writes between all nodes.
    func exchangeAll() async throws {
        // Twice, so that writes of the last node reach the first.
        for _ in 0..<2 {
            for (index, one) in names.enumerated() {
                for other in names.dropFirst(index + 1) { try await exchange(one, other) }
            }
        }
    }

    /// Exchanges all writes between all nodes that are up.
    func exchangeLive() async throws {
        let live = names.filter { name in state.withLock { !$0.down.contains(name) } }
        for (index, one) in live.enumerated() {
            for other in live.dropFirst(index + 1) { try await exchange(one, other) }
        }
    }

    /// Waits until the nodes that are up have exchanged their writes, and their reconcilers have applied the same apps and
    /// finished their operations. Call it between a change on one node and a read from another.
    func settle() async throws {
        try await eventually("the nodes settle") {
            try await exchangeLive()
            let live = state.withLock { state in state.members.values.filter { !state.down.contains($0.name) } }
            for member in live {
                let apps = member.reconciler.cache.current.apps
                guard apps == live[0].reconciler.cache.current.apps, try await member.journal.isEmpty,
                    await member.reconciler.applied
                        == member.reconciler.cache.current.versions.filter({ apps[$0.key] != nil })
                else { return false }
            }
            return true
        }
    }

    /// Takes a node down; the others detect it if `isSeen` is true.
    func takeDown(_ name: String, isSeen: Bool = true) {
        state.withLock { state in
            state.down.insert(name)
            if isSeen { state.dead.insert(name) }
        }
        reportNodeChange()
    }

    func bringBack(_ name: String) {
        state.withLock { state in
            state.down.remove(name)
            state.dead.remove(name)
            state.settled.remove(name)
        }
        reportNodeChange()
    }

    private func reportNodeChange() {
        for member in state.withLock({ $0.members.values }) { member.peers.changes.continuation.yield() }
    }

    /// The running containers of each node.
    var running: [String: [String]] {
        state.withLock { $0.members.mapValues { $0.host.running }.filter { !$0.value.isEmpty } }
    }

    fileprivate func reach(_ call: String, _ node: String) async throws -> LocalNode {
        let tamper = state.withLock { state in
            state.calls.append("\(call) \(node)")
            return state.tamper
        }
        do {
            try await tamper?(call, node)
            return try local(node)
        } catch {
            throw NodeUnreachable(reason: StellarError(of: error))
        }
    }

    fileprivate func witness(_ node: String) async throws -> LocalNode {
        state.withLock { _ = $0.witnesses.insert(node) }
        while state.withLock({ $0.hanging.contains(node) }) { try await Task.sleep(for: .milliseconds(20)) }
        return try local(node)
    }

    /// - Throws: if the node is down.
    fileprivate func local(_ node: String) throws -> LocalNode {
        guard state.withLock({ !$0.down.contains(node) }) else {
            throw RPCError(.unavailable, "cannot connect to \(node):9000")
        }
        return LocalNode(reconciler: try self[node].reconciler)
    }

    /// Calls another node's reconciler directly.
    struct Remote: AppNode {
        unowned let nodes: FakeNodes
        let name: String

        func responds() -> Bool { true }

        func records(of app: String, differentFrom known: AppVersion?) async throws -> AppRecords? {
            try await nodes.witness(name).records(of: app, differentFrom: known)
        }

        func store(_ records: AppRecords) async throws { try await nodes.witness(name).store(records) }

        func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage {
            try await nodes.reach("resolve", name).resolve(image, policy)
        }

        func prepare(_ images: [Slot], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
            try await called("prepare") { try await $0.prepare(images, progress) }
        }

        func apply(
            _ record: AppRecords,
            _ occasion: Occasion,
            by requester: Requester,
            _ progress: @escaping ProgressHandler
        ) async throws -> AppOutcome {
            try await called("apply") { node in
                let outcome = try await node.apply(record, occasion, progress)
                guard let id = nodes.state.withLock({ $0.stopping.removeValue(forKey: name) }) else { return outcome }
                return AppOutcome(failures: [SlotFailure(id, CancellationError())])
            }
        }

        func restart(_ ids: [ContainerID], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
            try await called("restart") { try await $0.restart(ids, progress) }
        }

        func lastLines(of id: ContainerID, since: Int64) async -> [String] {
            (try? await nodes.local(name).lastLines(of: id, since: since)) ?? []
        }

        func perform(
            _ request: VolumeRequest,
            by requester: Requester,
            _ progress: @escaping VolumeProgressHandler
        ) async throws -> [StoreEntry] {
            try await nodes.reach("perform", name).perform(request, by: requester, progress)
        }

        private func called(
            _ call: String,
            _ body: (LocalNode) async throws -> AppOutcome
        ) async throws -> AppOutcome {
            let node = try await nodes.reach(call, name)
            do {
                return try await body(node)
            } catch {
                throw NodeUnreachable(reason: StellarError(of: error))
            }
        }
    }
}

/// The lines of a command's progress.
final class ProgressLog: Sendable {
    private let lines = Mutex<[CommandProgress]>([])

    var report: CommandProgressHandler { { line in self.lines.withLock { $0.append(line) } } }
    /// The lines about replicas.
    var all: [SlotProgress] { lines.withLock { $0.compactMap(\.ofReplica) } }
    /// The other lines.
    var findings: [CommandProgress] { lines.withLock { $0.filter { $0.ofReplica == nil } } }

    /// The last state of each replica.
    var last: [String: SlotState] {
        Dictionary(all.map { ($0.id.description, $0.state) }, uniquingKeysWith: { $1 })
    }

    /// The progress messages.
    var words: [String] { all.filter { !$0.message.isEmpty }.map { "\($0.id): \($0.message)" } }
}
