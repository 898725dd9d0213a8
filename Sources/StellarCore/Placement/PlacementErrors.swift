/// An error that explains why a service cannot be placed.
public struct PlacementError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The cause of a placement failure.
    public enum Reason: Sendable, Hashable {
        /// No nodes are available.
        case noNodes
        /// The node in ``Service/node`` is unknown or unavailable.
        case pinnedNodeMissing
        /// No available node matches ``Service/placementPreference``, or is in the app's group of nodes.
        case preferenceUnmet
        /// The image does not support the platform of any eligible node.
        case platformMismatch
        /// No eligible node has room for the replica. Each has too little unreserved memory, has reached its limit of
        /// replicas per node, or has a port conflict with another app.
        case noRoom(ContainerID)
        /// The replica's volumes are on a node that is no longer eligible.
        case volumesElsewhere(ContainerID)
        /// No available, eligible node has all the host paths that the service needs.
        case hostPathsElsewhere
        /// With this service, the app has more than ``AppFile/maximumReplicas`` replicas.
        case tooManyReplicas
    }

    /// The app's name.
    public let app: String
    /// The service's name.
    public let service: String
    /// The cause of the failure.
    public let reason: Reason
    /// A message for users that states the service's requirements and the state of the nodes.
    public let description: String

    private init(app: String, service: Service, _ reason: Reason, _ problem: String) {
        self.app = app
        self.service = service.name
        self.reason = reason
        description = "cannot place service \(app).\(service.name): \(problem)"
    }

    /// Creates an error for a service that has no eligible node.
    ///
    /// - Parameter reasons: The reasons that otherwise eligible nodes are unavailable.
    init(app: String, service: Service, nodes: [Node], reasons: [String] = []) {
        let others = "available nodes: " + nodes.map { $0.id + Self.text(of: $0.labels) }.joined(separator: ", ")
        let available = reasons.isEmpty ? others : reasons.joined(separator: ", ")
        if nodes.isEmpty {
            self.init(app: app, service: service, .noNodes, "no nodes are available")
        } else if let pinned = service.node {
            let problem = "it is pinned to node \(quoted(pinned)), which is not available; \(available)"
            self.init(app: app, service: service, .pinnedNodeMissing, problem)
        } else {
            let preference = service.placementPreference ?? PlacementPreference()
            var needs: [String] = []
            if !preference.nodeIDs.isEmpty {
                needs.append("is one of " + preference.nodeIDs.map { quoted($0) }.joined(separator: ", "))
            }
            if !preference.labels.isEmpty {
                needs.append("has the labels " + preference.labels.list.joined(separator: ", "))
            }
            let problem = "it needs a node that " + needs.joined(separator: " or ") + "; \(available)"
            self.init(app: app, service: service, .preferenceUnmet, problem)
        }
    }

    /// Creates an error for the service that takes its app over the limit on replicas.
    init(app: String, tooManyReplicasOf service: Service) {
        let problem = "the app has more than \(AppFile.maximumReplicas) replicas in total"
        self.init(app: app, service: service, .tooManyReplicas, problem)
    }

    /// Creates an error for a service whose image supports none of the nodes' platforms.
    init(app: String, service: Service, platforms: Set<String>, nodes: [Node]) {
        let available = nodes.map { "\($0.id) (\($0.capacity?.platform ?? "unknown"))" }.joined(separator: ", ")
        let problem = "image \(service.image) supports only " + platforms.sorted().joined(separator: ", ")
        self.init(app: app, service: service, .platformMismatch, "\(problem); eligible nodes: \(available)")
    }

    /// Creates an error for a replica whose volumes are on an ineligible node.
    init(slot: ContainerID, service: Service, home: String, allowed: Set<String>) {
        app = slot.app
        self.service = service.name
        reason = .volumesElsewhere(slot)
        let volume = service.volumeIDs(of: slot).first?.description ?? "\(slot)"
        description =
            "cannot place replica \(slot): its volumes are on \(home), but the app file does not allow that node. Move them "
            + "first, then try again: \(Remedy("volumes", "move", volume, "--to", allowed.min() ?? "NODE"))"
    }

    /// Creates an error for a service that cannot run on the nodes that have its host paths.
    init(app: String, service: Service, limits: [HostPathLimit], causes: [String]) {
        let locations = Dictionary(grouping: limits, by: \.path).map { path, limits in
            let users = Set(limits.map(\.service)).sorted()
            let mounted = users == [service.name] ? "" : " (mounted by \(users.joined(separator: " and ")))"
            let nodes = Set(limits.flatMap(\.nodes)).sorted().joined(separator: " and ")
            return limits[0].isDevice
                ? "device \(path) is missing on all nodes but \(nodes)" : "\(path) is on \(nodes)\(mounted)"
        }
        let advice =
            limits.allSatisfy(\.isDevice)
            ? "connect the device there"
            : "copy the data there and set \"node\" (x-stellar.node in a Compose file) on each service that mounts it"
        let problem = (locations.sorted() + causes).joined(separator: "; ")
        self.init(app: app, service: service, .hostPathsElsewhere, "\(problem). To use another node, \(advice)")
    }

    /// Creates an error for a service that could run only outside its app's group.
    init(app: String, service: Service, group: String, limits: [HostPathLimit], reasons: [String]) {
        let paths = limits.isEmpty ? "" : " with " + Set(limits.map(\.path)).sorted().joined(separator: " and ")
        let problem = "the app runs in the group \(group), which has no available node\(paths)"
        // A node that joins the group gets all of its apps, which is too much for an outage or a missing path.
        let label =
            ", or move a node from its own group into this one: \(Remedy("node", "label", "NODE", "\(NodeGroups.label)=\(group)"))"
        let text =
            ([problem] + reasons).joined(separator: "; ")
            + ". To use another node, set \"node\" (x-stellar.node in a Compose file)"
            + (reasons.isEmpty && limits.isEmpty ? label : "")
        self.init(app: app, service: service, .preferenceUnmet, text)
    }

    /// Creates an error for the first replica that does not fit on any node.
    ///
    /// - Parameter ports: The conflicting ports of other apps, by node ID.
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
        if !ports.isEmpty { needs.append("the published ports free") }
        if let memory = service.reservations.memory { needs.append("\(HumanSize.format(memory)) of unreserved memory") }
        let available = nodes.map { node in
            let has = load[node.id] ?? NodeLoad()
            var parts = ["\(replicas[node.id] ?? 0) replicas of \(service.name)"]
            if let taken = ports[node.id] { parts.append("\(taken.service) uses \(taken.port)") }
            if let capacity = node.capacity {
                let free = capacity.memory - min(has.memory, capacity.memory)
                parts.append("\(HumanSize.format(free)) of \(HumanSize.format(capacity.memory)) unreserved")
            }
            return "\(node.id) (\(parts.joined(separator: ", ")))"
        }
        description =
            "cannot place \(slot): no eligible node has \(needs.joined(separator: " and ")); eligible nodes: "
            + available.joined(separator: ", ")
    }

    private static func text(of labels: Labels) -> String {
        labels.isEmpty ? "" : " (\(labels.list.joined(separator: ", ")))"
    }
}

/// The errors for all services of an app that cannot be placed.
public struct PlacementErrors: Error, Sendable, Hashable, CustomStringConvertible {
    /// One error for each service that failed, in the app's service order. This array is never empty.
    ///
    /// Services that must share a node get a single error about their host paths.
    public let errors: [PlacementError]

    init(_ errors: [PlacementError]) {
        self.errors = errors
    }

    /// The error messages, one per line.
    public var description: String { errors.map(\.description).joined(separator: "\n") }
}
