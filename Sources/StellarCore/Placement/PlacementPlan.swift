/// An app together with the assignment of its replicas to nodes.
public struct PlacedApp: Sendable, Hashable {
    /// The app's spec.
    public var app: App
    /// The node of each replica.
    public var assignment: Assignment
    /// The previous service spec of each replica that a rolling update has not reached yet.
    package var former: [ContainerID: Service] = [:]

    /// Creates a placed app from an app and the assignment that ``Placement`` computed for it.
    public init(_ app: App, on assignment: Assignment) {
        self.app = app
        self.assignment = assignment
    }

    /// Returns the service spec that a replica currently uses.
    package func service(of replica: ContainerID) -> Service? { former[replica] ?? app.service(named: replica.service) }
}

/// The steps that the nodes must take to change one placed app into another.
///
/// The plan is a pure function of the two placed apps. The daemon computes one for each deploy, scale and delete, and
/// `--dry-run` prints it.
public struct PlacementPlan: Sendable, Hashable {
    /// The action that a node takes for a replica. The raw values appear in `--dry-run` output.
    public enum Action: String, Sendable, Hashable, CaseIterable {
        /// Creates the container.
        case create
        /// Recreates the container, because a field that requires a new container has changed.
        case replace
        /// Keeps the container. Either nothing changed, or only fields such as ``Service/replicas`` and
        /// ``Service/restart`` that do not require a new container.
        case keep
        /// Removes the container.
        case remove
    }

    /// An action for one replica on one node.
    public struct Step: Sendable, Hashable, CustomStringConvertible {
        /// The replica's ID.
        public let replica: ContainerID
        /// The replica's service: the old spec for ``Action/remove``, and the new spec otherwise.
        public let service: Service
        /// The ID of the node that performs the action.
        public let node: String
        /// The action to perform.
        public let action: Action
        /// The ID of the previous node if this step creates a replica that is moving, and `nil` otherwise.
        public let source: String?

        init(_ action: Action, _ replica: ContainerID, _ service: Service, on node: String, from source: String? = nil)
        {
            self.replica = replica
            self.service = service
            self.node = node
            self.action = action
            self.source = source
        }

        /// A summary of the step, such as `create shop.web.2 on ctr-01 (moves from ctr-00)`.
        public var description: String {
            "\(action.rawValue) \(replica) on \(node)" + (source.map { " (moves from \($0))" } ?? "")
        }
    }

    /// The steps, sorted by replica. For a replica that moves, the removal comes before the creation.
    public let steps: [Step]

    /// Computes the steps from one placed app to another.
    ///
    /// - Parameters:
    ///   - old: The current app, or `nil` if it is not deployed yet.
    ///   - new: The desired app, or `nil` to delete the app.
    public init(from old: PlacedApp?, to new: PlacedApp?) {
        var before: [ContainerID: (node: String, service: Service)] = [:]
        for (replica, node) in old?.assignment.entries ?? [] {
            before[replica] = old?.service(of: replica).map { (node, $0) }
        }
        var hashes: [Service: SpecificationHash] = [:]
        func hash(_ service: Service) -> SpecificationHash {
            if let known = hashes[service] { return known }
            let made = SpecificationHash(of: service)
            hashes[service] = made
            return made
        }
        var steps: [Step] = []
        for (replica, node) in new?.assignment.entries ?? [] {
            guard let service = new?.service(of: replica) else { continue }
            guard let was = before.removeValue(forKey: replica) else {
                steps.append(Step(.create, replica, service, on: node))
                continue
            }
            if was.node != node {
                steps.append(Step(.remove, replica, was.service, on: was.node))
                steps.append(Step(.create, replica, service, on: node, from: was.node))
            } else {
                let isSame = was.service == service || hash(was.service) == hash(service)
                steps.append(Step(isSame ? .keep : .replace, replica, service, on: node))
            }
        }
        for (replica, was) in before { steps.append(Step(.remove, replica, was.service, on: was.node)) }
        self.steps = steps.sorted {
            ($0.replica, $0.action == .remove ? 0 : 1) < ($1.replica, $1.action == .remove ? 0 : 1)
        }
    }
}
