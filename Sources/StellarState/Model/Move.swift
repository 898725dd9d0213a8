package import StellarCore

/// A replica on its way from one node to another. Its new node is in the assignment.
///
/// Both nodes run it for a while, so that there is always one that works. Of a service that stops first, only one does, and none
/// while its volumes are copied.
package struct Move: Sendable, Hashable {
    package enum Reason: String, Sendable, Hashable {
        /// Its node was gone. When that comes back, it gets the replica again if both run it.
        case lost
        /// Its node is to be emptied.
        case drained
        /// Other nodes had less to do.
        case rebalanced
        /// A person moves it together with its volumes, which are copied meanwhile.
        case requested
    }

    /// Which of its two nodes run the replica.
    package enum Nodes: Sendable, Hashable {
        case both
        /// The new replica starts when the old one is gone.
        case neither
        case target
    }

    package var from: String
    package var reason: Reason
    /// Seconds since 1970.
    package var since: Int64
    package var runsOn = Nodes.both
    /// The node that decided it. Where volumes are copied, the replica returns to where it was without that node.
    package var driver = ""
    /// The last sign of a lost node, in seconds since 1970.
    package var failedSince: Int64?
    /// The version of the app that a caretaker's decision is based on, as `apps history` names it.
    package var base = ""
    /// Earlier targets, which could not start the replica.
    package var tried: Set<String> = []

    package init(
        from: String,
        reason: Reason,
        since: Int64,
        runsOn: Nodes = Nodes.both,
        driver: String = "",
        failedSince: Int64? = nil,
        base: String = "",
        tried: Set<String> = []
    ) {
        self.from = from
        self.reason = reason
        self.since = since
        self.runsOn = runsOn
        self.driver = driver
        self.failedSince = failedSince
        self.base = base
        self.tried = tried
    }

    /// Whether it only says why the replica is where it is: another move may take its place.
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

    /// Whether the former node of a replica goes on running it.
    private func runs(_ id: ContainerID, at node: String, _ move: Move) -> Bool {
        move.from == node && move.runsOn == .both && assignment[id].map { $0 != node } ?? false
    }

    package var movesUnderWay: [ContainerID: Move] { moves.filter { !$0.value.isOver } }

    /// Whether a replica is down while its volumes are copied to another node.
    package func isMovingVolumes(of id: ContainerID) -> Bool { moves[id]?.reason == .requested }

    /// The nodes that run replicas of a service.
    package func nodes(of service: String) -> Set<String> {
        let former = moves.filter { $0.key.service == service && runs($0.key, at: $0.value.from, $0.value) }
        return Set(assignment.entries.filter { $0.slot.service == service }.map(\.node) + former.map(\.value.from))
    }

    /// Goes on with the moves of the app as it was, where replicas stay as they are.
    package mutating func keepMoves(of previous: DesiredApp) {
        moves = previous.moves.filter { id, _ in assignment[id] != nil && assignment[id] == previous.assignment[id] }
    }

    /// Of a global service, the nodes decide how many replicas there are.
    package mutating func countGlobalReplicas() {
        for service in app.services where service.isGlobal {
            app.setReplicas(of: service.name, to: assignment.entries.count { $0.slot.service == service.name })
        }
    }
}

extension Service {
    /// Why replicas do not move to other nodes by themselves; nil where they do.
    package var reasonToStay: String? {
        if isGlobal { return "it is one for each node" }
        if let node { return "its app file says that it runs on \(node)" }
        if !volumes.isEmpty { return "its volumes are on its node (see: sctl volumes move --help)" }
        return writableFolders.isEmpty ? nil : "its data is in folders of its node"
    }
}
