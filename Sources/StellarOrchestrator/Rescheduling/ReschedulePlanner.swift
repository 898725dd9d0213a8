import StellarCore
import StellarState

/// Decides where an app's replicas go when nodes fail, return or are drained. It is a pure function of what one node knows.
///
///     web.0 on a ── a fails ──▶ web.0 on b ── a returns, web.0 is ready there ──▶ web.0 on a
///     web.0 on a ── a drains ─▶ web.0 on a and b ── web.0 is ready on b ────────▶ web.0 on b
package struct ReschedulePlanner {
    struct NodeCondition: Sendable, Hashable {
        /// How long the node has been unable to run replicas; nil if it can run them.
        var absence: Duration?
        /// How long it has been up without interruption.
        var presence = Duration.zero
        /// Its daemon shut down cleanly, perhaps for an upgrade.
        var hasLeft = false
        /// An operator ran `sctl cluster forget` for it.
        var isForgotten = false
        var schedule: NodeSchedule?

        func isLost(after limit: Duration) -> Bool {
            guard !isForgotten else { return true }
            guard let absence, limit > .zero else { return false }
            return absence >= ReschedulePlanner.timeout(limit, hasLeft: hasLeft)
        }
    }

    /// The state of a moving replica on one of its two nodes. It is empty while the replica is starting or stopping.
    struct ReplicaCondition: OptionSet, Sendable {
        var rawValue: Int

        static let ready = Self(rawValue: 1)
        /// The node has failed to start it for ``startFailureTimeout``.
        static let cannotStart = Self(rawValue: 2)
        /// It did not become ready within its `progress_deadline`.
        static let overdue = Self(rawValue: 4)
        /// The node has no container for it.
        static let gone = Self(rawValue: 8)
    }

    /// How long a node must be down before its replicas move.
    ///
    /// - Parameter limit: the service's `lost_after`.
    package static func timeout(_ limit: Duration, hasLeft: Bool) -> Duration {
        hasLeft ? max(limit, NodeView.leaveGrace) : limit
    }

    /// How long to distrust the replica statuses of a node that has just returned, because they may predate its failure.
    static let returnDelay = Duration.seconds(5)
    /// A node that has returned does not get a replica back if that is still not ready there after this time.
    static let returnLimit = Duration.seconds(600)
    /// A replica that a node cannot start for this long is sent to another node.
    static let startFailureTimeout = Duration.seconds(20)

    var nodes: [String: NodeCondition]
    var input: PlacementInput
    /// Looks up a moving replica on a node.
    var replica: (ContainerID, String) -> ReplicaCondition
    /// The nodes that may still be copying volumes for a move that they started.
    var copyingNodes: Set<String>
    /// Seconds since 1970.
    var now: Int64
    /// How many more moves may start.
    var budget: Int
    /// The node that makes the decision, for `sctl why`.
    var leader: String

    /// The app after the next step. It is unchanged if there is nothing to do.
    mutating func plan(_ desired: DesiredApp) -> DesiredApp {
        var next = desired
        for (id, move) in desired.moves.sorted(by: { $0.key < $1.key }) { advance(move, of: id, in: &next) }
        for (name, replicas) in Dictionary(grouping: next.assignment.entries, by: \.slot.service).sorted(by: {
            $0.key < $1.key
        }) {
            guard let service = next.app.service(named: name) ?? next.placed.service(of: replicas[0].slot) else {
                continue
            }
            replaceLost(replicas, of: service, in: &next)
            guard next.rollout?.state != .running else { continue }
            drain(replicas, of: service, in: &next)
            for (id, _) in replicas {
                retarget(id, of: service, in: &next)
                revertIfOverdue(id, in: &next)
            }
        }
        if next.rollout == nil { placeGlobalServices(&next) }
        return next
    }

    private func condition(_ node: String) -> NodeCondition { nodes[node] ?? NodeCondition() }

    private var hasMajority: Bool {
        let all = nodes.values.filter { !$0.isForgotten }
        return all.count { $0.absence == nil } * 2 > all.count
    }

    // MARK: Moves in progress

    /// Takes a move to its next step, and ends it once one of its two containers is enough.
    private func advance(_ move: Move, of id: ContainerID, in app: inout DesiredApp) {
        let source = condition(move.from)
        guard let target = app.assignment[id], target != move.from, !source.isForgotten else {
            app.moves[id] = nil
            return
        }
        if move.runsOn == .both, app.placed.service(of: id)?.runsOnce == true {
            // A later command made the service `once`, so the two nodes would wait for each other's lease.
            app.moves[id]?.runsOn = move.reason == .lost ? .target : .neither
            return
        }
        switch move.reason {
        case .lost where move.isOver:
            // Kept until the node returns, so that `sctl why` can explain the placement.
            if source.absence == nil { app.moves[id] = nil }
        case .lost:
            // After a network partition, the node that was missing from this side may be the target.
            if source.schedule != nil || min(source.presence, condition(target).presence) >= Self.returnLimit {
                app.moves[id] = nil
            } else if app.app.service(named: id.service)?.onReturn == .keepReplacement,
                replica(id, target).contains(.ready)
            {
                app.moves[id]?.runsOn = .target
            } else if source.absence == nil, source.presence >= Self.returnDelay,
                replica(id, move.from).contains(.ready)
            {
                app.endMove(of: id, on: move.from)
            }
        case .requested:
            if !copyingNodes.contains(move.driver) { app.endMove(of: id, on: move.from) }
        case .drained, .rebalanced:
            if source.absence != nil || move.runsOn != .neither && replica(id, target).contains(.ready) {
                app.moves[id] = nil
            } else if move.runsOn == .neither, replica(id, move.from).contains(.gone) {
                app.moves[id]?.runsOn = .target
            }
        }
    }

    /// Tries another node for a replica that does not start, each node once. The image may lack a platform, or the registry may be
    /// down while only some nodes have a copy.
    private mutating func retarget(_ id: ContainerID, of service: Service, in app: inout DesiredApp) {
        guard var move = app.moves[id], let target = app.assignment[id], replica(id, target).contains(.cannotStart),
            budget > 0,
            service.reasonToStay == nil, !service.runsOnce || hasMajority, !waitsForLease(id, from: move.from, in: app)
        else { return }
        guard move.reason == .lost || condition(move.from).schedule == .draining else {
            return app.endMove(of: id, on: move.from)
        }
        move.tried.insert(target)
        move.since = now
        var input = input
        input.markUnavailable { move.tried.contains($0.id) }
        guard let node = app.nodes(for: [id], of: service, input)[id] else { return }
        app.assignment[id] = node
        app.moves[id] = move
        budget -= 1
    }

    /// Whether the old node's lease explains why a replica does not start. Another target would have to wait just as long.
    private func waitsForLease(_ id: ContainerID, from source: String, in app: DesiredApp) -> Bool {
        // During a rollout the lease is that of the replica's own revision, and can outlast the newest revision's `lost_after`.
        guard let service = app.placed.service(of: id), service.runsOnce else { return false }
        if input.responding.contains(source), !replica(id, source).contains(.gone) { return true }
        return condition(source).absence.map { $0 < service.leaseTerm + Self.startFailureTimeout } ?? false
    }

    /// Sends a replica back if it starts on its new node but never becomes ready, unless its old node is being drained.
    private func revertIfOverdue(_ id: ContainerID, in app: inout DesiredApp) {
        guard let move = app.moves[id], move.reason == .drained || move.reason == .rebalanced,
            condition(move.from).schedule != .draining, let target = app.assignment[id],
            replica(id, target).contains(.overdue)
        else { return }
        if move.runsOn == .both {
            app.endMove(of: id, on: move.from)
        } else if move.tried.contains(move.from) {
            // It was already sent back once, so it is ready on neither node.
            app.moves[id] = nil
        } else {
            app.startMove(of: id, to: move.from, .rebalanced, now: now, stopsFirst: true)
            app.moves[id]?.tried = [target]
        }
    }

    // MARK: New moves

    private typealias Replicas = [(slot: ContainerID, node: String)]

    private mutating func replaceLost(_ replicas: Replicas, of service: Service, in app: inout DesiredApp) {
        guard !service.runsOnce || hasMajority else { return }
        var lost: [ContainerID] = []
        for (id, node) in replicas where condition(node).isLost(after: service.lostAfter) {
            // A replica with data moves only once an operator has given up on its node.
            guard service.reasonToStay == nil || condition(node).isForgotten && !service.isGlobal && service.node == nil
            else { continue }
            if let move = app.moves[id], condition(move.from).absence == nil {
                app.endMove(of: id, on: move.from)
            } else {
                lost.append(id)
            }
        }
        for (id, node) in app.nodes(for: lost.prefix(max(budget, 0)), of: service, input).sorted(by: { $0.key < $1.key }
        ) {
            // A `once` replica does not return, because that needs a moment in which both nodes run it.
            var move = Move(
                from: app.assignment[id] ?? "",
                reason: .lost,
                since: now,
                runsOn: service.runsOnce ? .target : .both
            )
            move.driver = leader
            move.failedSince = condition(move.from).absence.map { now - $0.components.seconds }
            move.base = Revision.id(of: app.app, app.images)
            if app.moves[id]?.reason != .lost { app.moves[id] = move }
            app.assignment[id] = node
            budget -= 1
        }
    }

    private mutating func drain(_ replicas: Replicas, of service: Service, in app: inout DesiredApp) {
        guard service.reasonToStay == nil else { return }
        let leaving = replicas.filter { id, node in
            condition(node).schedule == .draining && condition(node).absence == nil && app.moves[id]?.isOver ?? true
        }
        let inProgress = app.moves.count { $0.key.service == service.name && $0.value.reason != .lost }
        let batch = leaving.map(\.slot).prefix(max(min(service.update.maxParallel - inProgress, budget), 0))
        for (id, node) in app.nodes(for: batch, of: service, input).sorted(by: { $0.key < $1.key }) {
            app.startMove(of: id, to: node, .drained, now: now, stopsFirst: !service.startsFirst)
            budget -= 1
        }
    }

    /// Adds replicas of global services to new nodes, and removes those of forgotten nodes.
    private func placeGlobalServices(_ app: inout DesiredApp) {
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
}

extension PlacementInput {
    mutating func markUnavailable(where isExcluded: (Node) -> Bool) {
        unavailable += nodes.filter(isExcluded)
        nodes.removeAll(where: isExcluded)
    }
}

extension DesiredApp {
    /// Finds new nodes for some replicas of a service, while the others stay. Replicas that fit nowhere are left out.
    func nodes(
        for ids: some Collection<ContainerID>,
        of service: Service,
        _ input: PlacementInput
    ) -> [ContainerID: String] {
        guard !ids.isEmpty else { return [:] }
        var input = input
        var kept = Assignment()
        var chosen: [ContainerID: String] = [:]
        for (id, node) in assignment.entries where !ids.contains(id) {
            if id.service == service.name {
                kept[id] = node
            } else if let other = app.service(named: id.service) {
                input.load?[node, default: NodeLoad()].add(other)
            }
        }
        input.before = nil
        let single = App(name: app.name, services: [service])
        // One at a time, because there may be room for only some of them.
        for id in ids.sorted() {
            let numbers = (kept.entries.map(\.slot.replica) + [id.replica]).sorted()
            guard
                let placed = try? Placement.assign(single, to: input, keeping: kept, replicas: [service.name: numbers]),
                let node = placed[id]
            else { break }
            kept[id] = node
            chosen[id] = node
        }
        return chosen
    }

    /// Assigns a replica to another node. Unless it stops first, the old node runs it until the move ends.
    mutating func startMove(of id: ContainerID, to node: String, _ reason: Move.Reason, now: Int64, stopsFirst: Bool) {
        guard let source = assignment[id], source != node else { return }
        moves[id] = Move(from: source, reason: reason, since: now, runsOn: stopsFirst ? .neither : .both)
        assignment[id] = node
    }

    /// Ends a move, and leaves the replica on `node` alone.
    mutating func endMove(of id: ContainerID, on node: String) {
        assignment[id] = node
        moves[id] = nil
    }
}
