package import StellarCore
package import StellarPlanning
import StellarState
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
    ///
    /// - Parameter findsObstacles: Whether to try placing each replica elsewhere, which is slow in a large app.
    package func replicas(on node: String, findsObstacles: Bool = true) async throws -> [Replica] {
        if !context.store.isForgotten(node) { try await checkExists(node) }
        let (nodes, apps) = (await context.nodes(), context.cache.current.apps)
        var found: [Replica] = []
        for (_, desired) in apps.sorted(by: { $0.key < $1.key }) {
            found += await replicas(of: desired, on: node, among: nodes, findsObstacles: findsObstacles)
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
            for replica in await replicas(of: desired, on: node, among: nodes, findsObstacles: true) {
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

    private func replicas(
        of desired: DesiredApp,
        on node: String,
        among nodes: [NodeView],
        findsObstacles: Bool
    ) async -> [Replica] {
        // Include replicas that are being drained from `node`, even if their container there has already stopped. A move
        // is complete only when the replica is ready on its new node.
        let leaving = desired.moves.filter { $0.value.from == node && $0.value.reason == .drained }.keys
        let ids = Set(desired.ids(on: node) + desired.assignment.replicas(on: node)).union(leaving).sorted()
        guard !ids.isEmpty else { return [] }
        let input: PlacementInput? =
            findsObstacles ? await context.scheduler.input(moving: desired.app.name, nodes: nodes) : nil
        let leaders = desired.networkLeaders
        let isRemoved = context.store.isForgotten(node)
        return ids.compactMap { id -> Replica? in
            guard let service = desired.replica(id)?.service else { return nil }
            let leader = leaders[id].flatMap(desired.replica)?.service
            let tie = leader.flatMap { $0.reasonToStay == nil ? nil : "it shares a network with \($0.name)" }
            var replica = Replica(id: id, reasonToStay: service.reasonToStay ?? tie, isGlobal: service.isGlobal)
            if let target = desired.assignment[id], target != node {
                replica.target = target
                replica.status = context.store.status(of: id, on: target)?.summary ?? "waiting"
            } else if let input, replica.reasonToStay == nil, desired.nodes(for: [id], of: service, input).isEmpty {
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
}
