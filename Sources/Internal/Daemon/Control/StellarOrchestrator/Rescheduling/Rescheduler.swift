import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Moves replicas off nodes that have failed or are being drained. ``ReschedulePlanner`` decides; this type observes and writes.
///
/// Every node runs one. An app's leader (``AppLeaders``) acts at once, and each later node in the ranking acts only if the work is
/// still undone some seconds later.
///
/// It wakes when a node or an app changes. It sets a timer only while replicas are moving or waiting to move, or a
/// global service needs devices.
actor Rescheduler {
    private typealias Instant = ContinuousClock.Instant

    private struct Replica: Hashable {
        var id: ContainerID
        var node: String
    }

    /// How often to check on moves that are in progress or about to start.
    private static let period = Duration.seconds(1)
    /// The number of replicas that one node moves at a time, so that a failed node with many replicas does not overload the rest.
    private static let maximumMoves = 8
    /// After this many seconds, a replica that has not started no longer counts towards ``maximumMoves``.
    private static let startTimeout: Int64 = 30
    /// How long each node waits per position in an app's leader ranking before it moves replicas itself. The delay gives a
    /// slow leader, such as one whose daemon has just started, time to act first.
    private static let takeoverDelay = Duration.seconds(10)
    /// How long to wait before planning an app again after the planner found no replica to move.
    private static let idleDelay = Duration.seconds(5)
    /// How often to look for the devices of global services, because nothing signals that one was plugged in.
    private static let devicePeriod = Duration.seconds(60)

    private let context: OrchestratorContext
    nonisolated let controller: Controller
    private var absences: NodeAbsences
    /// The process id of each moving replica and when it was first seen, to measure how long the process has been running.
    private var processes: [Replica: (pid: UInt32, since: Instant)] = [:]
    /// When each replica that is not ready yet reaches its `progress_deadline`.
    private var deadlines: [Replica: Instant] = [:]
    /// When the planner first proposed a still unwritten change, by app. ``takeoverDelay`` counts from this time.
    private var due: [String: Instant] = [:]
    /// The apps for which the planner found no replica to move. They are skipped until ``idleUntil``.
    private var idleApps: Set<String> = []
    private var idleUntil: Instant

    init(context: OrchestratorContext) {
        self.context = context
        controller = Controller(failure: "cannot move replicas", clock: context.clock, logger: context.logger)
        absences = NodeAbsences(now: context.clock.now)
        idleUntil = context.clock.now
    }

    func run() async {
        let store = context.store
        let feeds: [any AsyncSequence & Sendable] = [
            context.environment.nodeChanges(), context.cache.changes(), store.changes(in: Tables.nodeInfo),
            store.changes(in: Tables.nodeSchedule), store.changes(in: Tables.nodeTrouble),
            store.changes(in: Tables.nodeLabels), store.changes(in: Tables.nodeGroups),
        ]
        await controller.run(on: feeds) { await self.reconcile() }
    }

    private func reconcile() async {
        let nodes = await allNodes()
        let conditions = observe(nodes)
        if await context.environment.isCutOff() {
            absences.restart(now: context.clock.now)
            return controller.wake(after: Self.period)
        }
        let apps = context.cache.current.apps.filter { _, desired in
            isDisrupted(desired, conditions) || desired.app.services.contains(where: \.isGlobal)
        }
        due = due.filter { apps[$0.key] != nil }
        idleApps = idleUntil <= context.clock.now ? [] : idleApps.filter { apps[$0] != nil }
        deadlines = deadlines.filter { apps[$0.key.id.app]?.assignment[$0.key.id] == $0.key.node }
        processes = processes.filter { apps[$0.key.id.app] != nil }
        guard !apps.isEmpty else { return }
        guard context.store.hasSynced else { return controller.wake(after: Self.period) }
        let skipped = idleApps
        var budget = Self.maximumMoves - startingMoves(of: apps, nodes)
        for name in apps.keys.sorted() where !skipped.contains(name) {
            await reconcile(name, nodes, conditions, budget: &budget)
        }
        if !due.isEmpty || apps.values.contains(where: { !$0.moves.isEmpty }) { controller.wake(after: Self.period) }
        if apps.values.flatMap(\.app.services).contains(where: { $0.isGlobal && !$0.devices.isEmpty }) {
            controller.wake(after: Self.devicePeriod)
        }
        // Keep polling while an app is disrupted or a node is suspect. A suspect node cannot receive replicas, and gossip
        // sends no event when the node recovers.
        let isWaiting =
            apps.values.contains { isDisrupted($0, conditions) } || nodes.contains { $0.status == .suspect }
        if isWaiting || !skipped.isEmpty {
            controller.wake(at: idleApps.isEmpty ? context.clock.now + Self.idleDelay : idleUntil)
        }
    }

    /// All gossip members, plus the nodes that appear only in the store or in a replica's placement.
    private func allNodes() async -> [NodeView] {
        let members = await context.nodes()
        let assigned = context.cache.current.apps.values.flatMap {
            $0.assignment.entries.map(\.node) + $0.moves.values.map(\.from)
        }
        return members + context.store.unseenNodes(besides: members, including: assigned)
    }

    private func observe(_ nodes: [NodeView]) -> [String: ReschedulePlanner.NodeCondition] {
        let (store, now) = (context.store, context.clock.now)
        let broken = nodes.filter { $0.isUnfit || store.trouble(of: $0.id) != nil }
        absences.update(nodes, troubled: Set(broken.map(\.id)), now: now)
        var conditions: [String: ReschedulePlanner.NodeCondition] = [:]
        for node in nodes {
            conditions[node.id] = ReschedulePlanner.NodeCondition(
                absence: absences.absence(of: node.id, now: now),
                presence: absences.presence(of: node.id, now: now),
                hasLeft: node.status == .left,
                isForgotten: !node.isAvailable && store.isForgotten(node.id),
                schedule: store.schedule(of: node.id)
            )
        }
        return conditions
    }

    /// Whether any of the app's replicas is moving, has no node, or is on a node that is down, forgotten or draining.
    private func isDisrupted(_ desired: DesiredApp, _ conditions: [String: ReschedulePlanner.NodeCondition]) -> Bool {
        !desired.moves.isEmpty || !desired.unplacedReplicas.isEmpty
            || desired.assignment.entries.contains { _, node in
                conditions[node].map { $0.absence != nil || $0.isForgotten || $0.schedule == .draining } ?? false
            }
    }

    /// This node's position in the app's leader ranking; 0 means leader. During a rollout, the node that drives the rollout
    /// is first.
    private func rank(for desired: DesiredApp, among nodes: [NodeView]) -> Int {
        let name = desired.app.name
        let driver = desired.rollout != nil ? context.cache.current.versions[name]?.driver : nil
        let ranking = AppLeaders.ranking(for: name, among: nodes, preferring: driver)
        return ranking.firstIndex(of: context.node.id) ?? ranking.count
    }

    /// The number of recently moved replicas that are not running yet, in the apps that this node leads.
    private func startingMoves(of apps: [String: DesiredApp], _ nodes: [NodeView]) -> Int {
        let now = context.clock.unixSeconds
        return apps.values.reduce(0) { total, desired in
            let count = desired.moves.count { id, move in
                (now - Self.startTimeout + 1...now).contains(move.since)
                    && context.store.status(of: id, on: desired.assignment[id] ?? "")?.state != .known(.running)
            }
            return count > 0 && rank(for: desired, among: nodes) == 0 ? total + count : total
        }
    }

    private func reconcile(
        _ name: String,
        _ nodes: [NodeView],
        _ conditions: [String: ReschedulePlanner.NodeCondition],
        budget: inout Int
    ) async {
        let input = await context.scheduler.input(moving: name, nodes: nodes)
        guard case (let desired?, let version?)? = try? context.cache.current.basis(name) else { return }
        let now = context.clock.now
        let replicas = observeMovingReplicas(of: desired, now: now)
        var planner = ReschedulePlanner(
            nodes: conditions,
            input: input,
            replica: { replicas[Replica(id: $0, node: $1)] ?? [] },
            now: context.clock.unixSeconds,
            budget: budget,
            leader: context.node.id
        )
        for (id, node) in desired.assignment.entries where conditions[node]?.schedule == .draining {
            if context.store.status(of: id, on: node)?.hasCompleted == true { planner.completed.insert(id) }
        }
        let next = planner.plan(desired)
        guard next != desired else {
            due[name] = nil
            guard desired.moves.isEmpty else { return }
            if idleApps.isEmpty { idleUntil = now + Self.idleDelay }
            idleApps.insert(name)
            return
        }
        let since = due[name] ?? now
        due[name] = since
        guard now - since >= Self.takeoverDelay * rank(for: desired, among: nodes) else { return }
        do {
            guard try await context.writer.writePlacements(of: next, after: version) != nil else { return }
            due[name] = nil
            budget = planner.budget
            for (id, node) in next.assignment.entries where desired.assignment[id] != node {
                let reason = next.moves[id]?.reason.rawValue ?? "its node recovered"
                context.logger.notice(
                    "moving a replica",
                    metadata: [
                        "replica": "\(id)", "from": "\(desired.assignment[id] ?? "")", "to": "\(node)",
                        "because": "\(reason)",
                    ]
                )
            }
        } catch {
            context.logger.warning("cannot move replicas", cause: error, metadata: ["app": "\(name)"])
        }
    }

    /// The state of each moving replica, on both its old and its new node.
    private func observeMovingReplicas(
        of desired: DesiredApp,
        now: Instant
    ) -> [Replica: ReschedulePlanner.ReplicaCondition] {
        let earlierDeadlines = deadlines
        deadlines = deadlines.filter { $0.key.id.app != desired.app.name }
        var conditions: [Replica: ReschedulePlanner.ReplicaCondition] = [:]
        for (id, move) in desired.moves {
            guard let service = desired.replica(id)?.service else { continue }
            let specification = SpecificationHash(of: service)
            for node in [move.from, desired.assignment[id] ?? ""] {
                let replica = Replica(id: id, node: node)
                let status = context.store.status(of: id, on: node)
                guard let status, status.describes(specification) else {
                    processes[replica] = nil
                    conditions[replica] = status == nil ? .gone : []
                    continue
                }
                if processes[replica]?.pid != status.pid { processes[replica] = (status.pid, now) }
                let age = now - (processes[replica]?.since ?? now)
                if status.isReady(after: age, service) {
                    conditions[replica] = .ready
                    continue
                }
                if status.state == .known(.failed), !status.isOver, age >= ReschedulePlanner.startFailureTimeout {
                    conditions[replica] = .cannotStart
                }
                guard node != move.from else { continue }
                let deadline = earlierDeadlines[replica] ?? now + service.update.progressDeadline
                deadlines[replica] = deadline
                if deadline <= now { conditions[replica, default: []].insert(.overdue) }
            }
        }
        return conditions
    }
}

extension ReplicaStatus {
    /// Whether the replica is ready in the same sense as in a rolling update.
    ///
    /// - Parameter age: how long the replica's current process has been running.
    fileprivate func isReady(after age: Duration, _ service: Service) -> Bool {
        guard state == .known(.running) else { return hasCompleted }
        return isServing && age >= minimumAge(for: service)
    }
}
