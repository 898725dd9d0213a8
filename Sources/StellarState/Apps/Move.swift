package import StellarCore

/// A replica that is moving from one node to another. The new node is the one in ``DesiredApp/assignment``.
///
/// Normally both nodes run the replica until the move ends, so that one container is always serving.
package struct Move: Sendable, Hashable, Codable {
    package enum Reason: String, Sendable, Hashable, Codable {
        /// The old node failed. If it returns while both nodes run the replica, it gets the replica back.
        case lost
        /// The old node is being drained.
        case drained
        /// `sctl apps rebalance` chose a less loaded node.
        case rebalanced
        /// `sctl volumes move` is copying the replica's volumes.
        case requested
    }

    /// Which of the two nodes run the replica.
    package enum Nodes: String, Sendable, Hashable, Codable {
        case both
        /// The old container must be gone before the new one starts.
        case neither
        case target
    }

    package var from: String
    package var reason: Reason
    /// Seconds since 1970.
    package var since: Int64
    package var runsOn: Nodes
    /// The node that started the move. A volume move is undone if that node fails.
    package var driver = ""
    /// When the failed node was last seen, in seconds since 1970.
    package var failedSince: Int64?
    /// The app's revision (``Revision/id(of:_:)``) when the rescheduler started the move.
    package var base = ""
    /// Earlier targets that could not start the replica.
    package var tried: Set<String> = []

    package init(from: String, reason: Reason, since: Int64, runsOn: Nodes = .both) {
        self.from = from
        self.reason = reason
        self.since = since
        self.runsOn = runsOn
    }

    /// Whether the move is kept only to explain the placement. A new move may replace it.
    package var isOver: Bool { reason == .lost && runsOn == .target }
}

extension DesiredApp {
    /// The ids of the replicas that a node should run, in order.
    package func ids(on node: String) -> [ContainerID] {
        let assigned = assignment.slots(on: node)
        guard !moves.isEmpty else { return assigned }
        let own = assigned.filter { moves[$0]?.runsOn != .neither }
        return (own + moves.filter { runs($0.key, at: node, $0.value) }.keys).sorted()
    }

    /// Whether a moving replica keeps running on its old node.
    private func runs(_ id: ContainerID, at node: String, _ move: Move) -> Bool {
        move.from == node && move.runsOn == .both && assignment[id].map { $0 != node } ?? false
    }

    package var movesUnderWay: [ContainerID: Move] { moves.filter { !$0.value.isOver } }

    /// Whether a replica is stopped while its volumes are copied to another node.
    package func isMovingVolumes(of id: ContainerID) -> Bool { moves[id]?.reason == .requested }

    /// The nodes that run replicas of a service.
    package func nodes(of service: String) -> Set<String> {
        let former = moves.filter { $0.key.service == service && runs($0.key, at: $0.value.from, $0.value) }
        return Set(assignment.entries.filter { $0.slot.service == service }.map(\.node) + former.map(\.value.from))
    }
}

extension Service {
    /// The duration of the lease on a replica with `"availability": "once"`.
    package var leaseTerm: Duration { max(lostAfter > .zero ? lostAfter : Self.defaultLostAfter, .seconds(10)) }

    /// Why the rescheduler must not move this service's replicas; nil if it may.
    package var reasonToStay: String? {
        if isGlobal { return "it is one for each node" }
        if let node { return "its app file says that it runs on \(node)" }
        if !volumes.isEmpty { return "its volumes are on its node (see: sctl volumes move --help)" }
        return writableFolders.isEmpty ? nil : "its data is in folders of its node"
    }
}
