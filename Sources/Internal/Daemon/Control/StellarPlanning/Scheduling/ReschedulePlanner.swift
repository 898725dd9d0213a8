package import StellarCore

/// Decides where an app's replicas go when nodes fail, return or are drained. It is a pure function of what one node knows.
///
///     web.0 on a ── a fails ──▶ web.0 on b ── a returns, web.0 is ready there ──▶ web.0 on a
///     web.0 on a ── a drains ─▶ web.0 on a and b ── web.0 is ready on b ────────▶ web.0 on b
package struct ReschedulePlanner {
    package struct NodeCondition: Sendable, Hashable {
        /// How long the node has been unable to run replicas; nil if it can run them.
        package var absence: Duration?
        /// How long the node has been up without interruption.
        var presence = Duration.zero
        /// Whether the node's daemon shut down cleanly, for example for an upgrade.
        var hasLeft = false
        /// Whether an operator removed the node with `sctl node remove`.
        package var isForgotten = false
        package var schedule: NodeSchedule?

        package init(
            absence: Duration? = nil,
            presence: Duration = .zero,
            hasLeft: Bool = false,
            isForgotten: Bool = false,
            schedule: NodeSchedule? = nil
        ) {
            self.absence = absence
            self.presence = presence
            self.hasLeft = hasLeft
            self.isForgotten = isForgotten
            self.schedule = schedule
        }

        func isLost(after limit: Duration) -> Bool {
            guard !isForgotten else { return true }
            guard let absence, limit > .zero else { return false }
            return absence >= ReschedulePlanner.timeout(limit, hasLeft: hasLeft)
        }
    }

    /// The state of a moving replica on its old or its new node. No flag is set while the replica is starting or stopping.
    package struct ReplicaCondition: OptionSet, Sendable {
        package var rawValue: Int

        package init(rawValue: Int) { self.rawValue = rawValue }

        package static let ready = Self(rawValue: 1)
        /// The node has been failing to start the replica for at least ``startFailureTimeout``.
        package static let cannotStart = Self(rawValue: 2)
        /// The replica did not become ready within its service's `progress_deadline`.
        package static let overdue = Self(rawValue: 4)
        /// The node has no container for the replica.
        package static let gone = Self(rawValue: 8)
    }

    /// How long a node must be down before its replicas move.
    ///
    /// - Parameter limit: the service's `lost_after`.
    package static func timeout(_ limit: Duration, hasLeft: Bool) -> Duration {
        hasLeft ? max(limit, leaveGrace) : limit
    }

    /// How long a node that left still counts as present. A daemon restart takes seconds and its containers keep
    /// running, while a longer absence usually means that the machine was shut down.
    package static let leaveGrace = Duration.seconds(60)
    /// How long to distrust the replica statuses of a node that has just returned, because they may predate its failure.
    static let returnDelay = Duration.seconds(5)
    /// How long a recovered node has to get its former replica ready. After this time, the replica stays on the replacement
    /// node.
    static let returnLimit = Duration.seconds(600)
    /// If the target node of a move cannot start the replica for this long, the planner tries another node.
    package static let startFailureTimeout = Duration.seconds(20)

    var nodes: [String: NodeCondition]
    var input: PlacementInput
    /// Returns the state of a moving replica, given the replica's id and a node's name.
    var replica: (ContainerID, String) -> ReplicaCondition
    /// The current time, in seconds since 1970.
    var now: Int64
    /// How many more replica moves the planner may start. The limit avoids overloading the remaining nodes.
    package var budget: Int
    /// The name of the node that runs this planner. It is recorded in moves, for `sctl why`.
    var leader: String
    /// The replicas that have exited with status 0 for good.
    package var completed: Set<ContainerID> = []

    package init(
        nodes: [String: NodeCondition],
        input: PlacementInput,
        replica: @escaping (ContainerID, String) -> ReplicaCondition,
        now: Int64,
        budget: Int,
        leader: String
    ) {
        self.nodes = nodes
        self.input = input
        self.replica = replica
        self.now = now
        self.budget = budget
        self.leader = leader
    }

    /// Returns the app's state after advancing the replica moves in progress and starting new ones. The result equals
    /// `desired` if there is nothing to do.
    package mutating func plan(_ desired: DesiredApp) -> DesiredApp {
        var next = desired
        for (id, move) in desired.moves.sorted(by: { $0.key < $1.key }) { advance(move, of: id, in: &next) }
        let available = Set(nodes.filter { $0.value.absence == nil }.keys)
        let isRolling = next.rollout != nil && !next.isWaitingForNode(available: available)
        let leaders = next.networkLeaders
        let independent = next.assignment.entries.filter { leaders[$0.slot] == nil }
        for (name, replicas) in Dictionary(grouping: independent, by: \.slot.service).sorted(by: {
            $0.key < $1.key
        }) {
            guard let service = next.app.service(named: name) ?? next.replica(replicas[0].slot)?.service else {
                continue
            }
            replaceLost(replicas, of: service, in: &next)
            guard !isRolling else { continue }
            drain(replicas, of: service, in: &next)
            for (id, _) in replicas {
                retarget(id, of: service, in: &next)
                revertIfOverdue(id, in: &next)
            }
        }
        placeAddedReplicas(&next)
        if next.rollout == nil { placeGlobalServices(&next) }
        next.followNetworkLeaders()
        return next
    }

    private func condition(_ node: String) -> NodeCondition { nodes[node] ?? NodeCondition() }

    private var hasMajority: Bool {
        let all = nodes.values.filter { !$0.isForgotten }
        return all.count { $0.absence == nil } * 2 > all.count
    }

    // MARK: Moves in progress

    /// Advances the move of replica `id` by one step, and ends the move once the replica is needed on only one of the two
    /// nodes.
    private func advance(_ move: Move, of id: ContainerID, in app: inout DesiredApp) {
        let source = condition(move.from)
        guard let target = app.assignment[id], target != move.from, !source.isForgotten else {
            app.moves[id] = nil
            return
        }
        if move.runsOn == .both, app.replica(id)?.declared.runsOnce == true {
            // The service was changed to `"availability": "once"` during the move. Stop running the replica on both nodes,
            // because each node would wait for the other node's lease.
            app.moves[id]?.runsOn = move.reason == .lost ? .target : .neither
            return
        }
        switch move.reason {
        case .lost where move.isOver:
            // Keep the finished move's record until the failed node returns, so that `sctl why` can explain why the replica
            // moved.
            if source.absence == nil { app.moves[id] = nil }
        case .lost:
            // Give up on moving the replica back if the old node is cordoned or draining, or both nodes have been up for
            // `returnLimit`. The new node's uptime counts too, because after a network partition that may be the node
            // that just reappeared.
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
        case .drained, .rebalanced:
            if source.absence != nil || move.runsOn != .neither && replica(id, target).contains(.ready) {
                app.moves[id] = nil
            } else if move.runsOn == .neither, replica(id, move.from).contains(.gone) {
                app.moves[id]?.runsOn = .target
            }
        }
    }

    /// Picks another target for a moving replica that does not start on its new node. Each node is tried once. Another node
    /// may succeed if it has a different platform, or has the image cached while the registry is down.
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

    /// Whether a replica with `"availability": "once"` may still be waiting for the lease held by its old node, `source`.
    /// Trying another target node would not help then.
    private func waitsForLease(_ id: ContainerID, from source: String, in app: DesiredApp) -> Bool {
        // Use the spec that this replica runs, not the app's newest spec: during a rollout, the old spec may have a longer
        // lease.
        guard let service = app.replica(id)?.declared, service.runsOnce else { return false }
        if input.responding.contains(source), !replica(id, source).contains(.gone) { return true }
        return condition(source).absence.map { $0 < service.leaseTerm + Self.startFailureTimeout } ?? false
    }

    /// Moves a replica back to its old node if it does not become ready on the new node in time, unless the old node is
    /// draining.
    private func revertIfOverdue(_ id: ContainerID, in app: inout DesiredApp) {
        guard let move = app.moves[id], move.reason == .drained || move.reason == .rebalanced,
            condition(move.from).schedule != .draining, let target = app.assignment[id],
            replica(id, target).contains(.overdue)
        else { return }
        if move.runsOn == .both {
            app.endMove(of: id, on: move.from)
        } else if move.tried.contains(move.from) {
            // The replica was already sent back once and became ready on neither node. End the move, so that it does not
            // bounce between them.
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
            // A replica must run where its data is, even if that node has been removed. Only an operator can give it up.
            guard service.reasonToStay == nil, app.replica(id)?.declared.volumes.isEmpty ?? true else { continue }
            if let move = app.moves[id], condition(move.from).absence == nil {
                app.endMove(of: id, on: move.from)
            } else {
                lost.append(id)
            }
        }
        for (id, node) in app.nodes(for: lost.prefix(max(budget, 0)), of: service, input).sorted(by: { $0.key < $1.key }
        ) {
            // Record the move away from the failed node. A replica with `"availability": "once"` stays on the new node for
            // good, because moving back would require both nodes to run it briefly.
            var move = Move(
                from: app.assignment[id] ?? "",
                reason: .lost,
                since: now,
                runsOn: service.runsOnce ? .target : .both
            )
            move.driver = leader
            move.failedSince = condition(move.from).absence.map { now - $0.components.seconds }
            move.releaseHash = app.release.hash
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
            // A completed replica stays until the new node has seen its status, so that it does not run again.
            let isDone = completed.contains(id) && service.job == nil && !service.runsOnce
            app.startMove(of: id, to: node, .drained, now: now, stopsFirst: !app.app.startsFirst(service) && !isDone)
            budget -= 1
        }
    }

    /// Places the replicas that an operator added on the other side of a network partition.
    private func placeAddedReplicas(_ app: inout DesiredApp) {
        let unplaced = app.unplacedReplicas
        for service in app.app.services {
            let ids = unplaced.filter { $0.service == service.name }
            for (id, node) in app.nodes(for: ids, of: service, input) { app.assignment[id] = node }
            // Like any replica, it follows a volume that a concurrent command has moved to a node that its file does not allow.
            for id in ids where app.assignment[id] == nil { app.assignment[id] = app.tiedHome(of: id) }
        }
    }

    /// Adds replicas of global services to new nodes, and removes those of forgotten nodes.
    private func placeGlobalServices(_ app: inout DesiredApp) {
        var input = input
        input.isAutomatic = true
        for service in app.app.services where service.isGlobal {
            var single = App(name: app.app.name, services: [service])
            single.labels = app.app.labels
            guard let placed = try? app.place(single, input, keeping: app.assignment) else { continue }
            for (id, _) in app.assignment.entries where id.service == service.name { app.assignment[id] = placed[id] }
            for (id, node) in placed.entries { app.assignment[id] = node }
        }
        app.countGlobalReplicas()
    }
}

extension PlacementInput {
    package mutating func markUnavailable(where isExcluded: (Node) -> Bool) {
        unavailable += nodes.filter(isExcluded)
        nodes.removeAll(where: isExcluded)
    }
}

extension DesiredApp {
    /// The input for placing only some services, in which the app's other replicas count as load.
    func input(placing services: Set<String>, _ input: PlacementInput) -> PlacementInput {
        let app: App = app
        var input: PlacementInput = input
        for (id, node) in assignment.entries where !services.contains(id.service) {
            if let other = app.service(named: id.service) { input.load?[node, default: NodeLoad()].add(other) }
        }
        input.before = nil
        return input
    }

    /// Finds new nodes for some replicas of a service, while the others stay. Replicas that fit nowhere are left out.
    package func nodes(
        for ids: some Collection<ContainerID>,
        of service: Service,
        _ input: PlacementInput
    ) -> [ContainerID: String] {
        guard !ids.isEmpty else { return [:] }
        let input: PlacementInput = self.input(placing: [service.name], input)
        var kept = Assignment()
        var chosen: [ContainerID: String] = [:]
        for (id, node) in assignment.entries where id.service == service.name && !ids.contains(id) { kept[id] = node }
        let single = App(name: app.name, services: [service])
        // Place the replicas one at a time, so that some still get a node if the cluster has no room for all of them.
        for id in ids.sorted() {
            let numbers = (kept.entries.map(\.slot.replica) + [id.replica]).sorted()
            guard
                let placed = try? place(single, input, keeping: kept, replicas: [service.name: numbers]),
                let node = placed[id]
            else { break }
            kept[id] = node
            chosen[id] = node
        }
        return chosen
    }

    /// Starts moving replica `id` to `node`.
    ///
    /// - Parameter stopsFirst: if true, the old container stops before the new one starts. Otherwise both run until the move
    ///   ends.
    package mutating func startMove(
        of id: ContainerID,
        to node: String,
        _ reason: Move.Reason,
        now: Int64,
        stopsFirst: Bool
    ) {
        guard let source = assignment[id], source != node else { return }
        moves[id] = Move(from: source, reason: reason, since: now, runsOn: stopsFirst ? .neither : .both)
        assignment[id] = node
    }

    /// Ends the move of replica `id`, so that the replica runs only on `node`.
    mutating func endMove(of id: ContainerID, on node: String) {
        assignment[id] = node
        moves[id] = nil
    }
}
