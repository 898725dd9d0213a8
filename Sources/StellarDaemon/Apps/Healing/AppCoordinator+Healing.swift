import Logging
import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Moves replicas away from nodes that are gone, and from those that are to be emptied.
///
/// The caretaker of an app does it, the same node for all who see the same nodes alive. What it decides is a turn of the app's
/// record (``AppVersion``): it gives way to every command, also to one from the other side of a split.
extension AppCoordinator {
    /// How often the caretaker reconciles. A person waits for a lost app in seconds.
    static let healingPeriod = Duration.seconds(1)

    /// Works until cancelled.
    func heal() async {
        let clock = reconciler.clock
        var caretaker = Caretaker(self)
        while (try? await clock.sleep(for: Self.healingPeriod)) != nil { await caretaker.reconcile() }
    }

    /// The nodes as they are for healing, with what keeps them from running replicas.
    func places(_ all: [NodeView], _ absences: NodeAbsences) -> [String: Healing.Place] {
        let (store, now) = (reconciler.store, reconciler.clock.now)
        let places = all.map { view in
            var place = Healing.Place(absence: absences.absence(of: view.id, now: now))
            place.presence = absences.presence(of: view.id, now: now)
            place.hasLeft = view.status == .left
            place.isForgotten = !view.isAvailable && store.isForgotten(view.id)
            place.schedule = store.schedule(of: view.id)
            return (view.id, place)
        }
        return Dictionary(places) { first, _ in first }
    }

    /// All nodes that gossip, the store or an app names.
    fileprivate func everyNode(stored: [String]) async -> [NodeView] {
        let all = await nodes()
        let met = Set(all.map(\.id))
        let assigned = book.current.apps.values.flatMap { desired in
            desired.assignment.entries.map(\.node) + desired.moves.values.map(\.from)
        }
        return all + Set(stored + assigned).subtracting(met).sorted().map(NodeView.unknown)
    }
}

/// What one node does for the apps that it cares for.
private struct Caretaker {
    typealias Instant = ContinuousClock.Instant

    /// How many replicas may be on their way to other nodes at the same time, for each caretaker: a lost node of 200 replicas must
    /// not overload the others.
    private static let maximumMoves = 8
    /// After this time, a replica that does not start on its new node holds up no other.
    private static let startLimit: Int64 = 30
    /// How much later each further node takes over, where the caretaker does nothing: its daemon may have just started.
    private static let succession = Duration.seconds(10)
    /// An app for which nothing can be done is checked again after this time.
    private static let pause = Duration.seconds(5)
    /// To list the nodes of the store reads the facts of all replicas. Gossip names a new node at once.
    private static let listPeriod = Duration.seconds(15)

    private let apps: AppCoordinator
    private var stored: (nodes: [String], until: Instant)?
    private var absences: NodeAbsences
    /// Since when each replica's process has been seen, by replica and node.
    private var runs: [Replica: (pid: UInt32, since: Instant)] = [:]
    /// Until when a replica that does not work yet has time for it.
    private var deadlines: [Replica: Instant] = [:]
    /// Since when there has been something to do for an app.
    private var due: [String: Instant] = [:]
    private var nextCheck: [String: Instant] = [:]

    private struct Replica: Hashable {
        var id: ContainerID
        var node: String
    }

    init(_ apps: AppCoordinator) {
        self.apps = apps
        absences = NodeAbsences(now: apps.reconciler.clock.now)
    }

    private var store: any StorePort { apps.reconciler.store }

    mutating func reconcile() async {
        let (now, all) = (apps.reconciler.clock.now, await apps.everyNode(stored: storedNodes()))
        let troubled = all.filter {
            $0.isUnfit || store.value(StoreBucket.nodes, NodeStatusKeys.troubleKey($0.id).key) != nil
        }
        absences.update(all, troubled: Set(troubled.map(\.id)), now: now)
        let places = apps.places(all, absences)
        let concerned = apps.book.current.apps.filter { isConcerned($0.value, places) }
        due = due.filter { concerned[$0.key] != nil }
        nextCheck = nextCheck.filter { concerned[$0.key] != nil }
        deadlines = deadlines.filter { concerned[$0.key.id.app]?.assignment[$0.key.id] == $0.key.node }
        guard !concerned.isEmpty else {
            runs = [:]
            return
        }
        guard store.hasSynced, await !apps.isCutOff() else { return }
        let live = all.filter { $0.isAvailable && !$0.isUnfit }.map(\.id)
        var room = Self.maximumMoves - underWay(concerned, live)
        let ready = concerned.filter { name, _ in nextCheck[name].map { $0 <= now } ?? true }
        for (name, desired) in ready.sorted(by: { $0.key < $1.key }) {
            await care(for: name, desired, places, live, &room)
        }
    }

    private mutating func storedNodes() -> [String] {
        let now = apps.reconciler.clock.now
        if let stored, now < stored.until { return stored.nodes }
        let nodes = store.machines
        stored = (nodes, now + Self.listPeriod)
        return nodes
    }

    /// A quick check, which most apps pass.
    private func isConcerned(_ desired: DesiredApp, _ places: [String: Healing.Place]) -> Bool {
        !desired.moves.isEmpty || desired.app.services.contains(where: \.isGlobal)
            || desired.assignment.entries.contains { _, node in
                places[node].map { $0.absence != nil || $0.isForgotten || $0.schedule == .draining } ?? false
            }
    }

    private func rank(of name: String, _ desired: DesiredApp, _ live: [String]) -> Int {
        var order = AppCoordinator.caretakers(of: name, among: live)
        // While an app changes, the node that changes it cares for it.
        if desired.rollout?.state == .running, let version = apps.book.current.versions[name],
            let driver = order.firstIndex(of: version.turn?.origin ?? version.origin)
        {
            order.insert(order.remove(at: driver), at: 0)
        }
        return order.firstIndex(of: apps.own.id) ?? order.count
    }

    private func underWay(_ concerned: [String: DesiredApp], _ live: [String]) -> Int {
        let now = apps.reconciler.clock.unixSeconds
        return concerned.reduce(0) { count, app in
            let moves = app.value.moves.filter { id, move in
                let target = app.value.assignment[id] ?? ""
                return (0..<Self.startLimit).contains(now - move.since)
                    && store.fact(of: id, on: target)?.state != .known(.running)
            }
            return moves.isEmpty || rank(of: app.key, app.value, live) > 0 ? count : count + moves.count
        }
    }

    private mutating func care(
        for name: String,
        _ desired: DesiredApp,
        _ places: [String: Healing.Place],
        _ live: [String],
        _ room: inout Int
    ) async {
        let clock = apps.reconciler.clock
        guard let version = apps.book.current.versions[name], apps.book.current.apps[name] == desired else { return }
        let input = await apps.input(await apps.nodes(), excluding: [], app: name)
        let working = working(desired, now: clock.now)
        var healing = Healing(
            places: places,
            input: input,
            works: { working.contains(Replica(id: $0, node: $1)) },
            cannotStart: { [store, runs] id, node in
                guard let fact = store.fact(of: id, on: node), let run = runs[Replica(id: id, node: node)] else {
                    return false
                }
                return fact.state == .known(.failed) && fact.isOver != true
                    && clock.now - run.since >= Healing.failureLimit
            },
            isOverdue: { [deadlines] in deadlines[Replica(id: $0, node: $1)].map { $0 <= clock.now } ?? false },
            isGone: { [store] in store.fact(of: $0, on: $1) == nil },
            isBeingCopied: { [apps] move in
                move.driver == apps.own.id ? apps.moving.contains(name) : live.contains(move.driver)
            },
            now: clock.unixSeconds,
            room: room,
            caretaker: apps.own.id
        )
        let next = healing.next(desired)
        guard next != desired else {
            due[name] = nil
            if desired.moves.isEmpty { nextCheck[name] = clock.now + Self.pause }
            return
        }
        let since = due[name] ?? clock.now
        due[name] = since
        guard clock.now - since >= Self.succession * rank(of: name, desired, live) else { return }
        do {
            guard try await apps.reconciler.commit(turn: next, after: version) != nil else { return }
            (due[name], room) = (nil, healing.room)
            log(name, from: desired, to: next)
        } catch {
            apps.logger.warning(
                "cannot move replicas",
                metadata: ["app": "\(name)", "reason": "\(Cause(of: error).message)"]
            )
        }
    }

    private func log(_ name: String, from old: DesiredApp, to new: DesiredApp) {
        for (id, node) in new.assignment.entries where old.assignment[id] != node {
            let reason = new.moves[id].map(\.reason.rawValue) ?? "its node is back"
            apps.logger.notice(
                "replica moves",
                metadata: [
                    "slot": "\(id)", "from": "\(old.assignment[id] ?? "")", "to": "\(node)", "because": "\(reason)",
                ]
            )
        }
    }

    /// The replicas on their way that work, on either of their nodes.
    private mutating func working(_ desired: DesiredApp, now: Instant) -> Set<Replica> {
        let earlier = deadlines
        deadlines = deadlines.filter { $0.key.id.app != desired.app.name }
        guard !desired.moves.isEmpty else { return [] }
        let placed = desired.placed
        var working: Set<Replica> = []
        for (id, move) in desired.moves {
            guard let service = placed.service(of: id) else { continue }
            let specification = SpecificationHash(of: service)
            for node in [move.from, desired.assignment[id] ?? ""] {
                let (replica, fact) = (Replica(id: id, node: node), store.fact(of: id, on: node))
                guard let fact, fact.specification ?? specification == specification else {
                    runs[replica] = nil
                    continue
                }
                if runs[replica]?.pid != fact.pid { runs[replica] = (fact.pid, now) }
                if fact.works(after: now - (runs[replica]?.since ?? now), service) {
                    working.insert(replica)
                } else if node != move.from {
                    deadlines[replica] = earlier[replica] ?? now + service.update.progressDeadline
                }
            }
        }
        return working
    }
}

extension ReplicaStatus {
    /// Whether a replica does its work, or has done it.
    ///
    /// - Parameter run: how long its process has been seen.
    fileprivate func works(after run: Duration, _ service: Service) -> Bool {
        guard state == .known(.running) else { return state == .known(.stopped) && isOver == true }
        return health.map { $0 == .known(.healthy) } ?? (run >= service.update.minHealthyTime)
    }
}
