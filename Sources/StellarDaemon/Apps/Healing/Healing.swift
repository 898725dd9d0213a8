import StellarAgent
import StellarCore
import StellarState

/// What becomes of the replicas of an app whose nodes are gone, are to be emptied, or are back: a pure function of what one node
/// knows.
///
///     web.0 on a ── a is lost ──▶ web.0 on b, a gets it back ── a is back, web.0 works there ──▶ web.0 on a
///     web.0 on a ── a drains ───▶ web.0 on b, a still runs it ── web.0 works on b ─────────────▶ web.0 on b
struct Healing {
    /// A node, as healing sees it.
    struct Place: Sendable, Hashable {
        /// How long it has been unable to run replicas; nil where it can.
        var absence: Duration?
        /// How long it has been there without a break.
        var presence = Duration.zero
        /// Its daemon stopped in order, perhaps for a newer one.
        var hasLeft = false
        /// People said that it does not come back.
        var isForgotten = false
        var schedule: NodeSchedule?

        func isLost(after limit: Duration) -> Bool {
            guard !isForgotten else { return true }
            guard let absence, limit > .zero else { return false }
            return absence >= Healing.timeout(limit, hasLeft: hasLeft)
        }
    }

    /// How long a node is gone until it is lost.
    ///
    /// - Parameter limit: ``Service/lostAfter``.
    static func timeout(_ limit: Duration, hasLeft: Bool) -> Duration {
        hasLeft ? max(limit, NodeView.leaveGrace) : limit
    }

    /// What a node that has just started reports of its replicas may be from before.
    static let returnDelay = Duration.seconds(5)
    /// A node that is back, and on which a replica does not come to work in this time, does not get it again.
    static let returnLimit = Duration.seconds(600)

    /// A replica that a node cannot start for this time goes to another one. The node has tried several times by then.
    static let failureLimit = Duration.seconds(20)

    var places: [String: Place]
    var input: PlacementInput
    /// Whether a replica works on a node.
    var works: (ContainerID, String) -> Bool
    /// Whether a node has been unable to start a replica for ``failureLimit``.
    var cannotStart: (ContainerID, String) -> Bool = { _, _ in false }
    /// Whether a replica has not come to work on a node within its `progress_deadline`.
    var isOverdue: (ContainerID, String) -> Bool = { _, _ in false }
    /// Whether nothing of a replica is left on a node.
    var isGone: (ContainerID, String) -> Bool
    /// Whether the volumes of a replica are being copied to its new node.
    var isBeingCopied: (Move) -> Bool = { _ in true }
    /// Seconds since 1970.
    var now: Int64
    /// How many more replicas may begin to move: a lost node can have hundreds.
    var room: Int
    /// The node that decides.
    var caretaker = ""

    /// The app after the next step; the same where there is nothing to do.
    mutating func next(_ desired: DesiredApp) -> DesiredApp {
        var next = desired
        for (id, move) in desired.moves.sorted(by: { $0.key < $1.key }) { end(move, of: id, in: &next) }
        for (name, slots) in Dictionary(grouping: next.assignment.entries, by: \.slot.service).sorted(by: {
            $0.key < $1.key
        }) {
            guard let service = next.app.service(named: name) ?? next.placed.service(of: slots[0].slot) else {
                continue
            }
            replaceLost(slots, of: service, in: &next)
            guard next.rollout?.state != .running else { continue }
            drain(slots, of: service, in: &next)
            for (id, _) in slots {
                redirect(id, of: service, in: &next)
                takeBack(id, in: &next)
            }
        }
        if next.rollout == nil { complete(&next) }
        return next
    }

    private func place(_ node: String) -> Place { places[node] ?? Place() }

    /// Whether more than half of all nodes are there.
    private var hasMajority: Bool {
        let all = places.values.filter { !$0.isForgotten }
        return all.count { $0.absence == nil } * 2 > all.count
    }

    // MARK: Moves under way

    /// Ends a move where one of the two replicas is enough.
    private func end(_ move: Move, of id: ContainerID, in app: inout DesiredApp) {
        let source = place(move.from)
        guard let target = app.assignment[id], target != move.from, !source.isForgotten else {
            app.moves[id] = nil
            return
        }
        if move.runsOn == .both, app.placed.service(of: id)?.runsOnce == true {
            // It runs once since a later command: its two nodes would wait for each other.
            app.moves[id]?.runsOn = move.reason == .lost ? .target : .neither
            return
        }
        switch move.reason {
        case .lost where move.isOver:
            // Until then, the move says why the replica is where it is.
            if source.absence == nil { app.moves[id] = nil }
        case .lost:
            // After a split, the node that this one has missed may be the target.
            if source.schedule != nil || min(source.presence, place(target).presence) >= Self.returnLimit {
                app.moves[id] = nil
            } else if app.app.service(named: id.service)?.onReturn == .keepReplacement, works(id, target) {
                app.moves[id]?.runsOn = .target
            } else if source.absence == nil, source.presence >= Self.returnDelay, works(id, move.from) {
                (app.assignment[id], app.moves[id]) = (move.from, nil)
            }
        case .requested:
            if !isBeingCopied(move) { (app.assignment[id], app.moves[id]) = (move.from, nil) }
        case .drained, .rebalanced:
            if source.absence != nil || move.runsOn != .neither && works(id, target) {
                app.moves[id] = nil
            } else if move.runsOn == .neither, isGone(id, move.from) {
                // The next replica waits until this one works.
                app.moves[id]?.runsOn = .target
            }
        }
    }

    /// Gives a move another target where the replica does not start: the image may be for another platform, or its registry is down
    /// and only some nodes have it. Each node is tried once.
    private mutating func redirect(_ id: ContainerID, of service: Service, in app: inout DesiredApp) {
        guard var move = app.moves[id], let target = app.assignment[id], cannotStart(id, target), room > 0,
            service.reasonToStay == nil, !service.runsOnce || hasMajority
        else { return }
        guard !waitsForLease(id, from: move.from, in: app) else { return }
        if move.reason != .lost, place(move.from).schedule != .draining {
            (app.assignment[id], app.moves[id]) = (move.from, nil)
            return
        }
        move.tried.insert(target)
        move.since = now
        var input = input
        input.unavailable += input.nodes.filter { move.tried.contains($0.id) }
        input.nodes.removeAll { move.tried.contains($0.id) }
        guard let node = app.nodes(for: [id], of: service, input)[id] else { return }
        (app.assignment[id], app.moves[id]) = (node, move)
        room -= 1
    }

    /// Whether the former node's lease explains why a replica does not start. Another target would have to wait just as long.
    private func waitsForLease(_ id: ContainerID, from source: String, in app: DesiredApp) -> Bool {
        // During a rollout the lease is that of the replica's own revision, and can outlast the newest revision's `lost_after`.
        guard let service = app.placed.service(of: id), service.runsOnce else { return false }
        if input.responding.contains(source), !isGone(id, source) { return true }
        return place(source).absence.map { $0 < service.leaseTerm + Self.failureLimit } ?? false
    }

    /// Returns a replica that starts on its new node and does not come to work there, if its former node may have it.
    private func takeBack(_ id: ContainerID, in app: inout DesiredApp) {
        guard let move = app.moves[id], move.reason == .drained || move.reason == .rebalanced,
            place(move.from).schedule != .draining, let target = app.assignment[id], isOverdue(id, target)
        else { return }
        if move.runsOn == .both {
            (app.assignment[id], app.moves[id]) = (move.from, nil)
        } else if move.tried.contains(move.from) {
            // This was the way back: it works on neither node.
            app.moves[id] = nil
        } else {
            app.start(id, to: move.from, .rebalanced, now, stopsFirst: true)
            app.moves[id]?.tried = [target]
        }
    }

    // MARK: Lost nodes

    private typealias Slots = [(slot: ContainerID, node: String)]

    private mutating func replaceLost(_ slots: Slots, of service: Service, in app: inout DesiredApp) {
        var lost: [ContainerID] = []
        guard !service.runsOnce || hasMajority else { return }
        for (id, node) in slots where place(node).isLost(after: service.lostAfter) {
            // Data of a node that was forgotten is lost, too.
            guard service.reasonToStay == nil || place(node).isForgotten && !service.isGlobal && service.node == nil
            else {
                continue
            }
            if let move = app.moves[id], place(move.from).absence == nil {
                (app.assignment[id], app.moves[id]) = (move.from, nil)
            } else {
                lost.append(id)
            }
        }
        for (id, node) in move(Array(lost.prefix(max(room, 0))), of: service, in: app) {
            let earlier = app.moves[id].flatMap { $0.reason == .lost ? $0 : nil }
            // What runs once does not return: there is no time in which both nodes run it.
            let runsOn: Move.Nodes = service.runsOnce ? .target : .both
            var move = Move(
                from: app.assignment[id] ?? "",
                reason: .lost,
                since: now,
                runsOn: runsOn,
                driver: caretaker
            )
            move.failedSince = place(move.from).absence.map { now - $0.components.seconds }
            move.base = Revision.id(of: app.app, app.images)
            app.moves[id] = earlier ?? move
            app.assignment[id] = node
            room -= 1
        }
    }

    // MARK: Nodes that are to be emptied

    private mutating func drain(_ slots: Slots, of service: Service, in app: inout DesiredApp) {
        guard service.reasonToStay == nil else { return }
        let leaving = slots.filter { id, node in
            place(node).schedule == .draining && place(node).absence == nil && app.moves[id]?.isOver ?? true
        }
        let underWay = app.moves.count { $0.key.service == service.name && $0.value.reason != .lost }
        let most = min(service.update.maxParallel - underWay, room)
        for (id, node) in move(leaving.map(\.slot).prefix(max(most, 0)), of: service, in: app) {
            app.start(id, to: node, .drained, now, stopsFirst: !service.startsFirst)
            room -= 1
        }
    }

    // MARK: Global services

    /// Each node that came has its replicas of global services, and none is left of a node that was forgotten.
    private func complete(_ app: inout DesiredApp) {
        var input = input
        input.skipsFullNodes = true
        for service in app.app.services where service.isGlobal {
            var single = App(name: app.app.name, services: [service])
            single.labels = app.app.labels
            guard let placed = try? Placement.assign(single, to: input, keeping: app.assignment) else { continue }
            for (id, _) in app.assignment.entries where id.service == service.name { app.assignment[id] = placed[id] }
            for (id, node) in placed.entries { app.assignment[id] = node }
        }
        app.countGlobalReplicas()
    }

    // MARK: Placement

    /// Other nodes for replicas of a service; none where no node has room, or may run it.
    private func move(
        _ ids: some Collection<ContainerID>,
        of service: Service,
        in app: DesiredApp
    ) -> [(ContainerID, String)] {
        guard !ids.isEmpty else { return [] }
        return app.nodes(for: ids, of: service, input).sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }
}

extension DesiredApp {
    /// Finds other nodes for some replicas of a service; the others stay.
    ///
    /// - Returns: their nodes; none where that is not possible.
    func nodes(
        for ids: some Collection<ContainerID>,
        of service: Service,
        _ input: PlacementInput
    ) -> [ContainerID: String] {
        var (input, kept, chosen) = (input, Assignment(), [ContainerID: String]())
        for (id, node) in assignment.entries where id.service == service.name && !ids.contains(id) { kept[id] = node }
        // The input has no load of this app.
        for (id, node) in assignment.entries where id.service != service.name {
            if let other = app.service(named: id.service) { input.load?[node, default: NodeLoad()].add(other) }
        }
        input.before = nil
        let single = App(name: app.name, services: [service])
        // One by one: there may be room for some of them.
        for id in ids.sorted() {
            let numbers = (kept.entries.map(\.slot.replica) + [id.replica]).sorted()
            guard
                let placed = try? Placement.assign(single, to: input, keeping: kept, replicas: [service.name: numbers]),
                let node = placed[id]
            else { break }
            (kept[id], chosen[id]) = (node, node)
        }
        return chosen
    }

    /// Sends a replica to another node, which takes it over when it works there.
    mutating func start(_ id: ContainerID, to node: String, _ reason: Move.Reason, _ now: Int64, stopsFirst: Bool) {
        guard let from = assignment[id], from != node else { return }
        moves[id] = Move(from: from, reason: reason, since: now, runsOn: stopsFirst ? .neither : .both)
        assignment[id] = node
    }
}
