package import StellarCore

/// A replica that is moving from one node to another. The new node is the one in ``DesiredApp/assignment``.
///
/// Normally both nodes run the replica until the move ends, so that one container is always serving.
package struct Move: Sendable, Hashable, Codable {
    package enum Reason: String, Sendable, Hashable, Codable {
        /// The old node failed. If that node recovers while ``Move/runsOn`` is `both`, the replica moves back to it.
        case lost
        /// The old node is being drained.
        case drained
        /// `sctl node rebalance` chose a less loaded node.
        case rebalanced
    }

    /// Whether the old node, the new (target) node or both should currently run the moving replica.
    package enum Nodes: String, Sendable, Hashable, Codable {
        case both
        /// Neither node runs the replica yet, because the old container must be removed before the new one starts.
        case neither
        case target
    }

    package var from: String
    package var reason: Reason
    /// When the move started, in seconds since 1970.
    package var since: Int64
    package var runsOn: Nodes
    /// The node that started the move.
    package var driver = ""
    /// When the failed node was last seen, in seconds since 1970.
    package var failedSince: Int64?
    /// The app's ``Release/hash`` when the rescheduler started the move.
    package var releaseHash = ""
    /// The nodes that were already tried as the target of this move and could not run the replica.
    package var tried: Set<String> = []

    package init(from: String, reason: Reason, since: Int64, runsOn: Nodes = .both) {
        self.from = from
        self.reason = reason
        self.since = since
        self.runsOn = runsOn
    }

    /// Whether the move has finished and is kept only so that `sctl why` can explain the placement. A new move may replace
    /// it.
    package var isOver: Bool { reason == .lost && runsOn == .target }
}

extension DesiredApp {
    /// The ids of the replicas that a node should run, in order.
    package func ids(on node: String) -> [ContainerID] {
        let assigned = assignment.replicas(on: node)
        guard !moves.isEmpty else { return assigned }
        let own = assigned.filter { moves[$0]?.runsOn != .neither }
        return (own + moves.filter { runs($0.key, at: node, $0.value) }.keys).sorted()
    }

    /// Whether `node` is the old node of the moving replica `id` and should keep running the replica during the move.
    private func runs(_ id: ContainerID, at node: String, _ move: Move) -> Bool {
        move.from == node && move.runsOn == .both && assignment[id].map { $0 != node } ?? false
    }

    /// Notes for the user, one for each service whose bind mounts pin its replicas to their nodes.
    package var bindMountNotes: [String] {
        app.services.compactMap { service in
            let paths = service.pinningPaths.sorted().joined(separator: ", ")
            let nodes = nodes(of: service.name).sorted().joined(separator: ", ")
            guard !paths.isEmpty, !nodes.isEmpty, !service.isGlobal else { return nil }
            return "\(app.name).\(service.name) mounts \(paths) from the host, so it is pinned to \(nodes) "
                + "and does not move to another node after a failure"
        } + splitPathWarnings
    }

    /// Warns about services that share a host path, but that the app file puts on different nodes.
    private var splitPathWarnings: [String] {
        let services = app.services.filter { !$0.dataMounts.isEmpty && !nodes(of: $0.name).isEmpty }
        return services.enumerated().compactMap { index, service in
            for other in services[..<index] {
                guard let path = service.commonHostPath(with: other),
                    Set(nodes(of: other.name)) != Set(nodes(of: service.name))
                else { continue }
                return
                    "warning: \(other.name) and \(service.name) run on different nodes, so they see different files in "
                    + "\(path), unless it is a network share. To share the files, give both services the same node"
            }
            return nil
        }
    }

    package var movesUnderWay: [ContainerID: Move] { moves.filter { !$0.value.isOver } }

    /// The nodes that run replicas of a service.
    package func nodes(of service: String) -> Set<String> {
        let former = moves.filter { $0.key.service == service && runs($0.key, at: $0.value.from, $0.value) }
        return Set(assignment.entries.filter { $0.slot.service == service }.map(\.node) + former.map(\.value.from))
    }
}

extension Service {
    /// How long a node's lease lasts. A node needs the lease to run a replica with `"availability": "once"`.
    package var leaseTerm: Duration { max(lostAfter > .zero ? lostAfter : Self.defaultLostAfter, .seconds(10)) }

    /// Why the rescheduler must not move this service's replicas; nil if it may.
    package var reasonToStay: String? {
        if isGlobal { return "it is a global service" }
        if let node { return "its app file pins it to \(node)" }
        if !volumes.isEmpty { return "its volumes are on its node" }
        if !writableFolders.isEmpty { return "it has writable bind mounts on its node" }
        return pinningPaths.min().map { "it mounts \($0) from its node" }
    }
}
