/// Chooses a node for each replica of an app.
///
/// Placement is a pure function of the app, the nodes and the previous assignment. Any node that has the same inputs
/// computes the same result.
public enum Placement {
    /// The app label that names the node on which Docker ran the app. The app prefers it, because DNS records point there.
    package static let dockerNodeLabel = "stellar.docker-node"

    /// Returns the nodes that are eligible to run a service, in their original order.
    ///
    /// If ``Service/node`` is set, only that node is eligible. Otherwise, ``Service/placementPreference`` decides.
    /// Capacity and platform are not considered.
    public static func candidates(for service: Service, among nodes: [Node]) -> [Node] {
        if let pinned = service.node { return nodes.filter { $0.id == pinned } }
        guard let preference = service.placementPreference, !preference.allowsEveryNode else { return nodes }
        return nodes.filter { node in
            preference.nodeIDs.contains(node.id) || (!preference.labels.isEmpty && meets(preference.labels, node))
        }
    }

    private static func meets(_ wanted: Labels, _ node: Node) -> Bool {
        wanted.allSatisfy { key, value in
            guard let has = key == NodeGroups.label ? node.group : node.labels[key] else { return false }
            return has.isEmpty || has == value
        }
    }

    /// Returns a node for each replica, in replica order, or an empty array if no node is eligible.
    ///
    /// If there are enough eligible nodes, the first ones are used, sorted by ID. Otherwise, replicas are assigned
    /// round-robin.
    package static func schedule(_ service: Service, on nodes: [Node]) -> [Node] {
        let candidates = candidates(for: service, among: nodes)
        let replicas = max(0, service.replicas)
        guard !candidates.isEmpty else { return [] }
        if replicas <= candidates.count { return candidates.prefix(replicas).sorted { $0.id < $1.id } }
        return (0..<replicas).map { candidates[$0 % candidates.count] }
    }

    /// Places every replica of an app, assuming that no other apps run on the nodes.
    ///
    /// To account for other apps, unavailable nodes and image platforms, use
    /// ``assign(_:to:keeping:)-(_,PlacementInput,_)``.
    ///
    /// - Parameters:
    ///   - app: A valid app. See ``App/validate()``.
    ///   - nodes: The nodes that accept new replicas, in order of preference.
    ///   - previous: The current assignment. Existing replicas stay on their nodes as long as those nodes are eligible.
    ///     New replicas go to the nodes with the fewest replicas of the same service.
    /// - Returns: The node of each replica.
    /// - Throws: ``PlacementErrors``, with one error for each service that cannot be placed.
    public static func assign(
        _ app: App,
        to nodes: [Node],
        keeping previous: Assignment = Assignment()
    ) throws(PlacementErrors) -> Assignment {
        try assign(app, to: PlacementInput(nodes: nodes, load: nil), keeping: previous)
    }

    /// Places every replica of an app, taking capacity, platforms, volumes and other apps into account.
    ///
    /// Existing replicas keep their numbers, and stay on their nodes as long as those nodes are eligible, even if they
    /// are unavailable. If a service's memory reservation has grown since ``PlacementInput/before`` and a replica no longer
    /// fits, the replica moves. If it has volumes or mounts node-specific host paths, placement fails instead.
    ///
    /// A replica with volumes runs on the node that has them (``PlacementInput/homes``). Replicas that share a new
    /// volume are placed together, and so are services that mount a host path to which one of them writes.
    ///
    /// New replicas get the lowest free numbers. Each needs an available, eligible node that supports the image's
    /// platform, has enough unreserved memory and no port conflict, and is below
    /// ``PlacementPreference/maxReplicasPerNode``. These nodes are ranked by the following criteria, in order:
    ///
    /// 1. Has enough unreserved CPUs.
    /// 2. For a service with one replica, or a job: has the most such services of the app, and then has room for the most.
    /// 3. Has the fewest replicas of the service, for each label in ``PlacementPreference/spread`` and then per node.
    /// 4. Has the fewest replicas of all apps.
    /// 5. Comes first in ``PlacementInput/nodes``.
    ///
    /// A global service (``Service/isGlobal``) gets one replica on each eligible node.
    ///
    /// - Parameters:
    ///   - app: A valid app. See ``App/validate()``.
    ///   - input: The nodes, with their capacity and current load.
    ///   - previous: The current assignment.
    /// - Returns: The node of each replica.
    /// - Throws: ``PlacementErrors``, with one error for each service that cannot be placed.
    public static func assign(
        _ app: App,
        to input: PlacementInput,
        keeping previous: Assignment = Assignment()
    ) throws(PlacementErrors) -> Assignment {
        var total = 0
        for service in app.services where !service.isGlobal {
            total = total.addingClamped(max(0, service.replicas))
            guard total <= AppFile.maximumReplicas else {
                throw PlacementErrors([PlacementError(app: app.name, tooManyReplicasOf: service)])
            }
        }
        return try assign(app, to: input, keeping: previous, replicas: [:])
    }

    /// Places an app, using the given replica numbers for the services that are listed in `replicas`.
    ///
    /// - Parameter whole: The complete app, if `app` has only some of its services.
    package static func assign(
        _ app: App,
        to input: PlacementInput,
        keeping previous: Assignment,
        replicas: [String: [Int]],
        partOf whole: App? = nil
    ) throws(PlacementErrors) -> Assignment {
        let input = input.including(previous)
        var affinity: AppAffinity?
        var assignment = Assignment()
        var load = input.load ?? [:]
        let present = previous.numbers(in: app.name)
        var errors: [PlacementError] = []
        // For a part of an app, each service looks up its own.
        let ties: [String: [Service]] = whole == nil ? app.servicesSharingNodes : [:]
        for service in app.services {
            var placing = ServicePlacement(service, of: whole ?? app, ties: ties, input: input, load: load)
            placing.joinTiedServices(placed: assignment, previous: previous)
            var known = present[service.name] ?? []
            if placing.isOnOneNode {
                let current = affinity ?? AppAffinity(of: input.wholeApp ?? app, input: input)
                affinity = current
                placing.affinity = current
                func companions(_ number: Int) -> Int {
                    let node = previous[ContainerID(app: app.name, service: service.name, replica: number)]
                    return current.companions(of: service.name, on: node ?? "")
                }
                // Scaling down to one replica keeps the one beside the rest of the app.
                if !service.hasDataOnNodes { known.sort { (companions($1), $0) < (companions($0), $1) } }
            }
            let returning = placing.replicasWithVolumes.filter { !known.contains($0) }
            let numbers =
                replicas[service.name] ?? numbers(service.isGlobal ? 0 : service.replicas, keeping: known + returning)
            let slots = (service.isGlobal ? known : numbers).map {
                ContainerID(app: app.name, service: service.name, replica: $0)
            }
            switch service.isGlobal
                ? placing.placeOnAll(slots, keeping: previous) : placing.place(slots, keeping: previous)
            {
            case .success(let chosen):
                for (slot, node) in chosen { assignment[slot] = node }
                if placing.isOnOneNode { affinity?.settle(service.name, on: chosen.map { $0.1 }) }
                load = placing.load
            case .failure(let error):
                let partners = placing.tied.map(\.name)
                let isReported = errors.contains { $0.reason == .hostPathsElsewhere && partners.contains($0.service) }
                if !isReported { errors.append(error) }
            }
        }
        guard errors.isEmpty else { throw PlacementErrors(errors) }
        return assignment
    }

    /// Chooses replica numbers, reusing those in `present` first and then taking the lowest free ones.
    private static func numbers(_ replicas: Int, keeping present: [Int]) -> [Int] {
        let count = max(0, replicas)
        var numbers = Array(present.prefix(count))
        var (next, taken) = (0, Set(numbers))
        while numbers.count < count {
            if taken.insert(next).inserted { numbers.append(next) }
            next += 1
        }
        return numbers.sorted()
    }
}

/// The cluster state that ``Placement`` uses to choose nodes.
public struct PlacementInput: Sendable, Hashable {
    /// The nodes that accept new replicas, in order of preference.
    public var nodes: [Node]
    /// The nodes that currently accept no new replicas, such as unreachable or cordoned nodes. They keep their existing
    /// replicas.
    public var unavailable: [Node]
    /// The reason that each node is unavailable, by node ID, such as `ctr-02 is dead`. It is used in error messages.
    public var reasons: [String: String] = [:]
    /// A node port that another app's service has published.
    public struct TakenPort: Sendable, Hashable {
        /// The published port.
        public var port: PublishedPort
        /// The service that published the port, as `app.service`.
        public var service: String

        /// Creates a record of a port that `service` has published.
        public init(port: PublishedPort, service: String) {
            self.port = port
            self.service = service
        }
    }

    /// The ports that other apps have published on individual nodes, by node ID.
    ///
    /// A service that publishes a conflicting port in ``PublishedPort/Mode/host`` mode is not placed on that node.
    public var takenPorts: [String: [TakenPort]] = [:]
    /// The node of each existing volume. Replicas that mount the volume run there, even if the node is unavailable.
    public var homes: [VolumeID: String] = [:]
    /// The names of the app's volumes that hold only the files of their ``Volume/source``, and therefore no data.
    package var unchangedVolumes: Set<String> = []
    package var hostPaths = HostPaths()
    /// The app's group of nodes; nil if it has none yet, which allows every group.
    package var group: String?
    /// Lets replicas use the nodes of every group.
    package var ignoresGroups = false
    /// The IDs of the ``nodes`` whose disks have just filled up. They get a replica only if no other node can take it.
    package var fullDisks: Set<String> = []
    /// The complete app, if only some of its services are being placed.
    package var wholeApp: App?
    /// The current nodes of each of the app's services.
    package var occupied: [String: Set<String>] = [:]
    /// The paths that each image declares as volumes, for the images that have been pulled.
    package var imageVolumes: [String: [String]] = [:]
    /// The IDs of the ``unavailable`` nodes that an operator has cordoned. Their replicas keep running.
    package var cordoned: Set<String> = []
    /// The IDs of the ``unavailable`` nodes that are reachable.
    package var responding: Set<String> = []
    /// The IDs of the ``unavailable`` nodes that would accept replicas if they responded.
    package var offline: Set<String> = []
    /// Whether no command asked for this placement. A global service then skips nodes that have no room, instead of
    /// failing, and stays on nodes that have lost its device.
    package var isAutomatic = false
    /// The previous version of the app, if any.
    ///
    /// If a service's memory reservation has grown since that version, its replicas stay only on nodes with enough memory.
    public var before: App?
    /// The load from other apps on each node, by node ID. A node without an entry is empty.
    ///
    /// If `nil`, other apps are ignored, as in ``Placement/assign(_:to:keeping:)-(_,[Node],_)``.
    public var load: [String: NodeLoad]?
    /// The platforms that each image supports, keyed by ``Service/image``, in the format of ``NodeCapacity/platform``.
    ///
    /// An image without an entry is assumed to support every platform.
    public var platforms: [String: Set<String>]

    /// Creates a placement input. Set the less common properties after initialization.
    public init(
        nodes: [Node],
        unavailable: [Node] = [],
        load: [String: NodeLoad]? = [:],
        platforms: [String: Set<String>] = [:]
    ) {
        self.nodes = nodes
        self.unavailable = unavailable
        self.load = load
        self.platforms = platforms
    }

    /// Whether the services' images all support a node's platform. An unknown platform counts as supported.
    package func canRun(imagesOf services: [Service], on node: Node) -> Bool {
        guard let own = node.capacity?.platform else { return true }
        return services.allSatisfy { platforms[$0.image]?.contains(own) ?? true }
    }
}
