/// A service that cannot be placed.
public struct PlacementError: Error, Sendable, Hashable, CustomStringConvertible {
    /// Why the service cannot be placed.
    public enum Reason: Sendable, Hashable {
        /// There are no nodes.
        case noNodes
        /// The nodes do not include the one in ``Service/node``.
        case pinnedNodeMissing
        /// No node meets ``Service/placementPreference``.
        case preferenceUnmet
        /// The image has none of the platforms of the nodes.
        case platformMismatch
        /// The nodes that may run the service have no room for this replica: too little unreserved memory, or already
        /// ``PlacementPreference/maxReplicasPerNode`` replicas each, or another app has a port of the service.
        case noRoom(ContainerID)
        /// The node that has the volumes of this replica may not run the service.
        case volumesElsewhere(ContainerID)
    }

    /// The app's name.
    public let app: String
    /// The service's name.
    public let service: String
    /// Why the service cannot be placed.
    public let reason: Reason
    /// The message: what the service needs, and what the nodes have.
    public let description: String

    /// An error for a service that none of the nodes may run.
    ///
    /// - Parameter reasons: why those that may run it take no containers now.
    init(app: String, service: Service, nodes: [Node], reasons: [String] = []) {
        self.app = app
        self.service = service.name
        let start = "cannot place service \(app).\(service.name): "
        let others = "the nodes are " + nodes.map { $0.id + Self.text(of: $0.labels) }.joined(separator: ", ")
        let available = reasons.isEmpty ? others : reasons.joined(separator: ", ")
        if nodes.isEmpty {
            reason = .noNodes
            description = start + "no node can take containers"
        } else if let pinned = service.node {
            reason = .pinnedNodeMissing
            description = start + "its node \(quoted(pinned)) cannot take containers; \(available)"
        } else {
            reason = .preferenceUnmet
            let preference = service.placementPreference ?? PlacementPreference()
            var needs: [String] = []
            if !preference.nodeIDs.isEmpty {
                needs.append("is one of " + preference.nodeIDs.map { quoted($0) }.joined(separator: ", "))
            }
            if !preference.labels.isEmpty {
                needs.append("has the labels " + preference.labels.list.joined(separator: ", "))
            }
            description =
                start + "placement_preference needs a node that " + needs.joined(separator: " or ") + "; \(available)"
        }
    }

    /// An error for a service whose image has none of the platforms of the nodes.
    init(app: String, service: Service, platforms: Set<String>, nodes: [Node]) {
        self.app = app
        self.service = service.name
        reason = .platformMismatch
        let available = nodes.map { "\($0.id) (\($0.capacity?.platform ?? "unknown"))" }.joined(separator: ", ")
        description =
            "cannot place service \(app).\(service.name): the platforms of image \(service.image) are "
            + platforms.sorted().joined(separator: ", ") + "; the nodes are \(available)"
    }

    /// An error for a replica whose volumes are on a node that may not run it.
    init(slot: ContainerID, service: Service, home: String, allowed: Set<String>) {
        app = slot.app
        self.service = service.name
        reason = .volumesElsewhere(slot)
        let volume = service.volumeIDs(of: slot).first?.description ?? "\(slot)"
        description =
            "cannot place replica \(slot): its volumes are on \(home), but the app file does not allow that node. Move them "
            + "first, then try again: sctl volumes move \(volume) --to \(allowed.min() ?? "NODE")"
    }

    /// An error for the first replica that has no node, after others have one.
    ///
    /// - Parameter ports: ports of the service that other apps have, by the id of the node.
    init(
        slot: ContainerID,
        service: Service,
        nodes: [Node],
        load: [String: NodeLoad],
        replicas: [String: Int],
        ports: [String: PlacementInput.TakenPort] = [:]
    ) {
        app = slot.app
        self.service = service.name
        reason = .noRoom(slot)
        var needs: [String] = []
        if service.networkMode == .host {
            needs.append("no replica of the service yet (the host network allows one per node)")
        } else if let most = service.maxReplicasPerNode {
            needs.append("fewer than \(most) replicas of the service")
        }
        if !ports.isEmpty { needs.append("its ports free") }
        if let memory = service.resources.memory { needs.append("\(HumanSize.format(memory)) of unreserved memory") }
        let available = nodes.map { node in
            let has = load[node.id] ?? NodeLoad()
            var parts = ["\(replicas[node.id] ?? 0) replicas"]
            if let taken = ports[node.id] { parts.append("\(taken.service) has \(taken.port)") }
            if let capacity = node.capacity {
                let free = capacity.memory - min(has.memory, capacity.memory)
                parts.append("\(HumanSize.format(free)) of \(HumanSize.format(capacity.memory)) unreserved")
            }
            return "\(node.id) (\(parts.joined(separator: ", ")))"
        }
        description =
            "cannot place \(slot): no node that may run it has \(needs.joined(separator: " and ")); those nodes are "
            + available.joined(separator: ", ")
    }

    private static func text(of labels: Labels) -> String {
        labels.isEmpty ? "" : " (\(labels.list.joined(separator: ", ")))"
    }
}

/// All services of an app that cannot be placed. Never empty.
public struct PlacementErrors: Error, Sendable, Hashable, CustomStringConvertible {
    /// The errors in the order of the services.
    public let errors: [PlacementError]

    /// Creates a list.
    init(_ errors: [PlacementError]) {
        self.errors = errors
    }

    /// The messages, one on each line.
    public var description: String { errors.map(\.description).joined(separator: "\n") }
}
