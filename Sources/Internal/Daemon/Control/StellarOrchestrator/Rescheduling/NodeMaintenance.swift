package import StellarCore
package import StellarState
import StellarStore
import StellarSystem

/// Cordons and drains nodes, and rebalances replicas. The ``Rescheduler`` carries out the resulting moves.
package struct NodeMaintenance: Sendable {
    /// A replica on a node that is being drained or inspected.
    package struct Replica: Sendable, Hashable {
        package var id: ContainerID
        /// The node that the replica is moving to; nil if the replica is not moving.
        package var target: String?
        /// Why the replica cannot be moved automatically; nil if it can be moved.
        package var reasonToStay: String?
        /// Tells the user what the replica's move is waiting for, such as free capacity on another node.
        package var status = ""
        package var isGlobal = false
    }

    /// A move that ``rebalance(_:isDryRun:)`` started or would start.
    package struct Rebalanced: Sendable, Hashable {
        package var id: ContainerID
        package var from: String
        package var to: String
        /// The ports that follow the replica to a public node.
        package var ports: [PortChange] = []
    }

    let context: OrchestratorContext

    /// Cordons, drains or uncordons a node.
    ///
    /// - Parameter schedule: nil uncordons the node.
    package func setSchedule(of node: String, _ schedule: NodeSchedule?) async throws {
        try await checkExists(node)
        guard context.store.schedule(of: node) != schedule else { return }
        let change = Tables.nodeSchedule.put(schedule, at: node)
        try await context.store.write([change])
    }

    /// Sets and removes labels of a node, which may be down.
    package func label(_ node: String, setting labels: [String: String], removing keys: [String]) async throws {
        try await checkExists(node)
        var overrides = context.store.get(node, from: Tables.nodeLabels) ?? LabelOverrides()
        try overrides.update(setting: labels, removing: keys)
        try await context.store.update(node, in: Tables.nodeLabels, to: overrides)
    }

    /// The replicas that a node runs or should run. The node may have been removed.
    package func replicas(on node: String) async throws -> [Replica] {
        if !context.store.isForgotten(node) { try await checkExists(node) }
        let (nodes, apps) = (await context.nodes(), context.cache.current.apps)
        var found: [Replica] = []
        for (_, desired) in apps.sorted(by: { $0.key < $1.key }) {
            found += await replicas(of: desired, on: node, among: nodes)
        }
        guard nodes.contains(where: { $0.id == node && $0.isAvailable }) else { return found }
        let listed = Set(found.map(\.id))
        let stopping = context.store.entries(in: Tables.replicas, under: node)
            .compactMap { Tables.replicas.key(of: $0)?.child }.filter { !listed.contains($0) }
        return found + stopping.map { Replica(id: $0, target: apps[$0.app]?.assignment[$0], status: "still stopping") }
    }

    /// Explains why replicas of an app, a service or a replica have not left the nodes that are being drained.
    package func blockedDrains(of name: String) async -> [String] {
        guard let selection = Selection(name), let desired = context.cache.current.apps[selection.app] else {
            return []
        }
        let nodes = await context.nodes()
        var lines: [String] = []
        for node in nodes.availableIDs.sorted() where context.store.schedule(of: node) == .draining {
            for replica in await replicas(of: desired, on: node, among: nodes) {
                guard selection.contains(replica.id), replica.target == nil, !replica.isGlobal,
                    let reason = replica.reasonToStay ?? replica.status.nonEmpty
                else { continue }
                lines.append(
                    "\(replica.id) cannot leave \(node), which is being drained: \(reason). "
                        + "To end the drain: \(Remedy("node", "uncordon", node))"
                )
            }
        }
        return lines
    }

    private func replicas(of desired: DesiredApp, on node: String, among nodes: [NodeView]) async -> [Replica] {
        // Include replicas that are being drained from `node`, even if their container there has already stopped. A move
        // is complete only when the replica is ready on its new node.
        let leaving = desired.moves.filter { $0.value.from == node && $0.value.reason == .drained }.keys
        let ids = Set(desired.ids(on: node) + desired.assignment.replicas(on: node)).union(leaving).sorted()
        guard !ids.isEmpty else { return [] }
        let input = await context.scheduler.input(moving: desired.app.name, nodes: nodes)
        let placed = desired.placed
        let leaders = desired.networkLeaders
        let isRemoved = context.store.isForgotten(node)
        return ids.compactMap { id -> Replica? in
            guard let service = placed.service(of: id) else { return nil }
            let leader = leaders[id].flatMap(placed.service(of:))
            let tie = leader.flatMap { $0.reasonToStay == nil ? nil : "it shares a network with \($0.name)" }
            var replica = Replica(id: id, reasonToStay: service.reasonToStay ?? tie, isGlobal: service.isGlobal)
            if let target = desired.assignment[id], target != node {
                replica.target = target
                replica.status = context.store.status(of: id, on: target)?.summary ?? "waiting"
            } else if replica.reasonToStay == nil, desired.nodes(for: [id], of: service, input).isEmpty {
                replica.status = desired.obstacle(toMoving: service, input)
                // Waiting does not help the only node of a group.
                let others = (input.nodes + input.unavailable).filter { $0.id != node }
                if service.staysInGroup, !others.isEmpty, !others.contains(where: { $0.group == desired.group }) {
                    replica.reasonToStay = "the group \(desired.group) has no other node"
                }
            } else if desired.rollout != nil, !isRemoved {
                replica.status = "waiting for the rollout of \(desired.app.name)"
            }
            return replica
        }
    }

    /// Moves replicas from busy nodes to idle ones. This never happens automatically, because each move restarts a replica.
    ///
    /// - Parameter name: an app, or empty for all apps.
    package func rebalance(_ name: String, isDryRun: Bool) async throws -> [Rebalanced] {
        let (nodes, cache) = (await context.nodes(), context.cache.current)
        if !name.isEmpty { _ = try cache.desired(name) }
        var apps = cache.apps
        var moved: [Rebalanced] = []
        let portNodes = context.store.portNodes(nodes)
        for (app, desired) in cache.apps.sorted(by: { $0.key < $1.key }) where name.isEmpty || name == app {
            guard desired.rollout == nil, desired.movesUnderWay.isEmpty, let version = cache.versions[app] else {
                continue
            }
            var input = await context.scheduler.input(moving: app, nodes: nodes)
            input.load = apps.values.load(without: app)
            let next = desired.rebalanced(input, now: context.clock.unixSeconds)
            guard next != desired else { continue }
            if !isDryRun {
                let written = try await context.witnesses.publishing(app) {
                    try await context.writer.writePlacements(of: next, after: version)
                }
                guard written != nil else { continue }
            }
            apps[app] = next
            let before = PortExposure([desired], nodes: portNodes).withoutMoves
            let opened = PortExposure([next], nodes: portNodes).withoutMoves.opened(since: before)
            moved += next.movesUnderWay.keys.sorted().map { id in
                let target = next.assignment[id] ?? ""
                let ports = opened.filter { $0.service == "\(app).\(id.service)" && $0.nodes.contains(target) }
                return Rebalanced(id: id, from: desired.assignment[id] ?? "", to: target, ports: ports)
            }
        }
        return moved
    }

    private func checkExists(_ node: String) async throws {
        let isKnown = await context.nodes().contains { $0.id == node } || context.store.machines.contains(node)
        guard isKnown else { throw AppError(.notFound, "node \(node) not found") }
    }
}

extension DesiredApp {
    /// Explains why no node can take a replica of a service.
    fileprivate func obstacle(toMoving service: Service, _ input: PlacementInput) -> String {
        let need = service.devicePaths.isEmpty ? "room for it" : "its devices and room for it"
        guard service.staysInGroup, input.nodes.contains(where: { $0.group != group }) else {
            return "no other node has \(need)"
        }
        return
            "no other node in the group \(group) has \(need); to use another group, deploy it with \"node\""
    }

    /// Starts the moves that bring the app together and improve the balance.
    func rebalanced(_ input: PlacementInput, now: Int64) -> DesiredApp {
        var next = self
        // The balance is computed for single replicas, so those that move together stay.
        let grouped = Set(networkLeaders.flatMap { [$0.key.service, $0.value.service] })
        let movable = app.services.filter { $0.reasonToStay == nil && !grouped.contains($0.name) }
        next.moveTogether(movable.filter { $0.replicas == 1 }, input, now: now)
        for service in movable where service.replicas > 1 {
            // If the service must stop a replica before starting its replacement, move at most `max_parallel` replicas, so
            // that the other replicas keep serving.
            var budget = app.startsFirst(service) ? Int.max : service.update.maxParallel
            while budget > 0, let (id, node) = next.bestMove(of: service, input) {
                next.startMove(of: id, to: node, .rebalanced, now: now, stopsFirst: !app.startsFirst(service))
                budget -= 1
            }
        }
        return next
    }

    /// Places services with one replica afresh, and moves them if the app then needs fewer nodes, or less loaded ones.
    private mutating func moveTogether(_ services: [Service], _ input: PlacementInput, now: Int64) {
        let slots = assignment.entries.compactMap { id, _ in
            services.first { $0.name == id.service }.map { Slot(id: id, service: $0) }
        }
        var trial = self
        for slot in slots { trial.assignment[slot.id] = nil }
        for slot in slots {
            // Without room in the group, or without its device there, the app stays as it is.
            guard let node = trial.nodes(for: [slot.id], of: slot.service, input)[slot.id],
                node == assignment[slot.id]
                    || input.nodes.contains(where: { $0.id == node && mayRun(slot.service, on: $0) })
            else { return }
            trial.assignment[slot.id] = node
        }
        let outside = Set(input.nodes.filter { $0.group != group }.map(\.id))
        func cost(_ state: DesiredApp) -> (Int, Int, Int) {
            let nodes = slots.compactMap { state.assignment[$0.id] }
            let needed = Set(state.singleServices.flatMap { state.nodes(of: $0.name) })
            let loads = nodes.map { state.assignment.replicas(on: $0).count + (input.load?[$0]?.replicas ?? 0) }
            return (needed.count, nodes.count(where: outside.contains), loads.reduce(0, +))
        }
        guard cost(trial) < cost(self) else { return }
        for slot in slots {
            guard let node = trial.assignment[slot.id] else { continue }
            startMove(of: slot.id, to: node, .rebalanced, now: now, stopsFirst: !app.startsFirst(slot.service))
        }
    }

    /// Picks a replica of `service` to move from a busy node, and a less loaded node with room for it. Returns nil if no
    /// move would improve the balance, or bring a replica back into the app's group.
    private func bestMove(of service: Service, _ input: PlacementInput) -> (ContainerID, String)? {
        let settled = assignment.entries.filter { $0.slot.service == service.name && moves[$0.slot]?.isOver ?? true }
        let sources = Dictionary(settled.map { ($0.node, $0.slot) }) { _, last in last }.map { node, id in
            (load: load(of: node, service, input, adding: 0), node: node, id: id)
        }
        for source in sources.sorted(by: { ($0.load.0, $0.load.1, $0.node) > ($1.load.0, $1.load.1, $1.node) }) {
            guard let target = nodes(for: [source.id], of: service, input)[source.id], target != source.node else {
                continue
            }
            let inGroup = (input.nodes + input.unavailable).filter { $0.group == group }.map(\.id)
            let returnsToGroup = service.staysInGroup && inGroup.contains(target) && !inGroup.contains(source.node)
            if returnsToGroup || load(of: target, service, input, adding: 1) < source.load {
                return (source.id, target)
            }
        }
        return nil
    }

    /// The load of `node` as (replicas of `service`, replicas of all apps), with `extra` added to both counts.
    private func load(of node: String, _ service: Service, _ input: PlacementInput, adding extra: Int) -> (Int, Int) {
        let own = assignment.replicas(on: node)
        return (
            own.count { $0.service == service.name } + extra, own.count + (input.load?[node]?.replicas ?? 0) + extra
        )
    }
}
