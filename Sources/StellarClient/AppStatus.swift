package import StellarAPI
public import StellarCore
public import StellarPlatform
import SwiftProtobuf

/// An app and the states of its replicas.
public struct AppStatus: Sendable, Hashable, Codable {
    /// One copy of a service, as its node last reported it.
    public struct Replica: Sendable, Hashable, Codable {
        /// The app, the service and the number of the replica.
        public var id: ContainerID
        /// The node's name.
        public var node: String
        /// The image's reference.
        public var image: String
        /// The state; nil if it is unknown, because the node is unavailable or cannot report it.
        public var state: ReplicaState?
        /// The result of its health check; nil if it has none.
        public var health: Health?
        /// Why it is not running, or the output of its last failed check.
        public var reason: String?
        /// Its address in the cluster's network, if it has one.
        public var address: IPv4Address?
        /// When its process started, to the second.
        public var startTime: Date?
        /// The number of automatic restarts on its current node.
        public var restarts: Int
        /// The digest that the image's tag was resolved to.
        public var imageDigest: String?
        /// The ID of its process on the node.
        public var processID: Int?
        /// Its URLs, without the port. See ``ClusterClient/proxyPorts()``.
        public var urls: [String] = []
        /// When its node was last known to be alive, if the node is unavailable.
        public var nodeLastSeen: Date?
        /// Warnings about its volumes.
        public var volumeProblems: [String] = []
        /// Whether it still runs the previous version during a rolling update.
        public var isOutdated = false
        /// The node that it last moved from.
        public var previousNode: String?
        /// Why it last moved.
        public var moveReason: String?
        /// When it last moved.
        public var moveTime: Date?
        /// Whether it is running, and passes its health check if it has one.
        public var isReady: Bool { state == .running && health ?? .healthy == .healthy }

        fileprivate init?(_ service: RuntimeService) {
            guard let id = ContainerID(service.name) else { return nil }
            self.id = id
            node = service.node
            image = service.image
            state = service.status.isNodeUnavailable ? nil : service.status.replicaState
            health = service.status.replicaHealth
            reason = service.status.reason.nonEmpty ?? service.status.healthReason.nonEmpty
            address = IPv4Address(service.status.address)
            startTime = service.status.hasStartedAt ? service.status.startedAt.date : nil
            restarts = Int(service.status.restarts)
            imageDigest = service.imageDigest.nonEmpty
            processID = service.status.pid == 0 ? nil : Int(service.status.pid)
            urls = service.endpoints.compactMap { $0.url(at: nil) }
            nodeLastSeen = service.status.hasNodeLastSeen ? service.status.nodeLastSeen.date : nil
            volumeProblems = service.status.volumeProblems
            isOutdated = service.status.former
            previousNode = service.status.movedFrom.nonEmpty
            moveReason = service.status.movedBecause.nonEmpty
            moveTime = service.status.hasMovedAt ? service.status.movedAt.date : nil
        }

        /// Creates a value, as for a test.
        public init(
            id: ContainerID,
            node: String,
            image: String,
            state: ReplicaState? = nil,
            health: Health? = nil,
            reason: String? = nil,
            address: IPv4Address? = nil,
            startTime: Date? = nil,
            restarts: Int
        ) {
            self.id = id
            self.node = node
            self.image = image
            self.state = state
            self.health = health
            self.reason = reason
            self.address = address
            self.startTime = startTime
            self.restarts = restarts
        }
    }

    /// How and why a deploy or a rollback failed.
    public struct Failure: Sendable, Hashable, Codable {
        /// ``DeployError/Outcome/rolledBack`` or ``DeployError/Outcome/stopped``.
        public var outcome: DeployError.Outcome
        /// An explanation for the user.
        public var reason: String

        /// Creates a value, as for a test.
        public init(outcome: DeployError.Outcome, reason: String) {
            self.outcome = outcome
            self.reason = reason
        }
    }

    /// The app's name.
    public var name: String
    /// The status in one line, such as `running` or `2 of 3 running, 1 unhealthy`.
    public var summary: String
    /// The replicas, sorted by ID. A stopped app has none.
    public var replicas: [Replica]
    /// The state of the whole app.
    public var state: AppState
    /// The failure of the latest deploy or rollback. While the app is still updating, the outcome is not final.
    public var failure: Failure?
    /// Whether the app's update continues when a node is back.
    public var isWaitingForNode = false
    /// When the app was first deployed.
    public var creationTime: Date?
    /// The services whose tags now name another image than the one that they run.
    public var imageUpdates: [String] = []
    /// The share of requests that got a server error (5xx) in the last five minutes, from 0 to 1.
    public var errorRate = 0.0
    package var source = SourceMessage(ApplicationApp())

    private enum CodingKeys: CodingKey {
        case name, summary, replicas, state, failure, isWaitingForNode, creationTime, imageUpdates, errorRate
    }

    init(_ app: ApplicationApp) {
        name = app.name
        summary = app.statusSummary
        replicas = app.services.compactMap(Replica.init).sorted { $0.id < $1.id }
        state = app.state
        failure = app.hasFailure ? Failure(outcome: .init(app.failure.outcome), reason: app.failure.reason) : nil
        isWaitingForNode = app.waitingForNode
        creationTime = app.hasCreatedAt ? app.createdAt.date : nil
        imageUpdates = app.imageUpdates
        errorRate = app.errorRate
        source = SourceMessage(app)
    }

    /// Creates a value, as for a test.
    public init(
        name: String,
        summary: String,
        replicas: [Replica] = [],
        state: AppState,
        failure: Failure? = nil
    ) {
        self.name = name
        self.summary = summary
        self.replicas = replicas
        self.state = state
        self.failure = failure
    }
}

/// A version in an app's history.
public struct AppRevision: Sendable, Hashable, Codable {
    /// Counts the app's versions from 1.
    public var number: Int
    /// When the version was created.
    public var time: Date
    /// The command that created it, such as `deploy by alice`.
    public var command: String
    /// The differences from the version that it replaced, one line for each service.
    public var changes: [String]
    /// Whether this is the version that should be running now.
    public var isCurrent: Bool
    /// Why it was rolled back or abandoned; nil if it was not.
    public var failure: String?
    /// A hash of the settings and images. A rollback has the ID of the version that it returned to.
    public var id = ""
    /// The node that ran the command.
    public var node = ""
    /// The settings that differ from the version that it replaced.
    public var changedFields: [DeployPlan.Change] = []
    /// Whether one of its images has been removed, which prevents a rollback to it.
    public var isImageMissing = false
    /// Whether a concurrent command displaced it, for example during a network partition.
    public var isLost = false
    /// The hash of its Git commit, followed by `-dirty` if tracked files had uncommitted changes; nil if unknown.
    public var commit: String?
    /// The first line of the commit's message; nil if unknown, or for the view role.
    public var subject: String?
    /// The name of the commit's author; nil if unknown, or for the view role.
    public var author: String?
    package var source = SourceMessage(ApplicationVersion())

    private enum CodingKeys: CodingKey {
        case number, time, command, changes, isCurrent, failure, id, node, changedFields, isImageMissing, isLost
        case commit, subject, author
    }

    init(_ version: ApplicationVersion) {
        number = Int(version.number)
        time = version.createdAt.date
        command = version.command
        changes = version.changes
        isCurrent = version.current
        failure = version.failure.nonEmpty
        id = version.id
        node = version.node
        changedFields = version.diff.map { DeployPlan.Change($0) }
        isImageMissing = version.imageMissing
        isLost = version.lost
        commit = version.commit.nonEmpty
        subject = version.subject.nonEmpty
        author = version.author.nonEmpty
        source = SourceMessage(version)
    }

    /// Creates a value, as for a test.
    public init(
        number: Int,
        time: Date,
        command: String,
        changes: [String] = [],
        isCurrent: Bool,
        failure: String? = nil
    ) {
        self.number = number
        self.time = time
        self.command = command
        self.changes = changes
        self.isCurrent = isCurrent
        self.failure = failure
    }
}

/// A node and its status.
public struct NodeSummary: Sendable, Hashable, Codable {
    /// The node's name, API address and labels. Its capacity is nil.
    public var node: Node
    /// The status, as the connected node sees it.
    public var status: NodeStatus

    /// Creates a value, as for a test.
    public init(node: Node, status: NodeStatus) {
        self.node = node
        self.status = status
    }
}

/// A volume's data on one node.
public struct VolumeSummary: Sendable, Hashable, Codable {
    /// The state of a node's data.
    public enum Role: String, Sendable, Codable {
        /// The data that replicas use.
        case primary
        /// An earlier state of the primary.
        case copy
        /// Data that may contain writes that the primary lacks.
        case diverged
        /// The node should have the primary, but the data is not on its disk.
        case missing
        /// The primary is on a node that is down or cut off.
        case unreachable
        /// One of several primaries, after a network partition.
        case conflict
        /// The node creates the volume when its first replica starts.
        case new
    }

    /// The volume's full name.
    public var id: VolumeID
    /// The node's name.
    public var node: String
    /// The state of this node's data.
    public var role: Role
    /// The time of the newest data in a copy; nil for a primary.
    public var copyTime: Date?

    init?(_ volume: VolumeVolume) {
        guard let id = VolumeID(volume.id) else { return nil }
        self.id = id
        node = volume.node
        role =
            switch volume.role {
            case .primary: .primary
            case .copy: .copy
            case .diverged: .diverged
            case .missing: .missing
            case .conflict: .conflict
            case .new: .new
            case .unreachable, .UNRECOGNIZED: .unreachable
            }
        copyTime = volume.hasUpdatedAt ? volume.updatedAt.date : nil
    }

    /// Creates a value, as for a test.
    public init(id: VolumeID, node: String, role: Role, copyTime: Date? = nil) {
        self.id = id
        self.node = node
        self.role = role
        self.copyTime = copyTime
    }
}

/// What a running replica uses. Subtract two measurements of a counter to get a rate; a restart resets the counters.
public struct ReplicaResourceUsage: Sendable, Hashable, Codable {
    /// The replica.
    public var id: ContainerID
    /// The node's name.
    public var node: String
    /// The time of the measurement on the node's monotonic clock.
    public var clock: Duration
    /// The CPU time since the container started.
    public var cpuTime: Duration
    /// The memory in use, not counting inactive file cache.
    public var memoryBytes: UInt64
    /// The network traffic that the container has received since it started.
    public var receivedBytes: UInt64
    /// The network traffic that the container has sent since it started.
    public var sentBytes: UInt64
    /// The memory limit; nil if there is none.
    public var memoryLimitBytes: UInt64?
    /// The number of processes and threads.
    public var processes = 0
    /// The number of automatic restarts on this node.
    public var restarts = 0
    package var source = SourceMessage(ReplicaUsage())

    private enum CodingKeys: CodingKey {
        case id, node, clock, cpuTime, memoryBytes, receivedBytes, sentBytes, memoryLimitBytes, processes, restarts
    }

    init?(_ usage: ReplicaUsage) {
        guard let id = ContainerID(usage.replica) else { return nil }
        self.id = id
        node = usage.node
        clock = .nanoseconds(usage.time)
        cpuTime = .nanoseconds(usage.cpu)
        memoryBytes = usage.memory
        receivedBytes = usage.received
        sentBytes = usage.sent
        memoryLimitBytes = usage.memoryLimit == 0 ? nil : usage.memoryLimit
        processes = Int(clamping: usage.processes)
        restarts = Int(usage.restarts)
        source = SourceMessage(usage)
    }

    /// Creates a value, as for a test.
    public init(
        id: ContainerID,
        node: String,
        clock: Duration,
        cpuTime: Duration,
        memoryBytes: UInt64,
        receivedBytes: UInt64,
        sentBytes: UInt64
    ) {
        self.id = id
        self.node = node
        self.clock = clock
        self.cpuTime = cpuTime
        self.memoryBytes = memoryBytes
        self.receivedBytes = receivedBytes
        self.sentBytes = sentBytes
    }
}
