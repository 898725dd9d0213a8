import StellarAPI
public import StellarCore
public import StellarPlatform

/// An app and the states of its replicas, as in `sctl ls`.
public struct AppStatus: ClusterResult {
    /// One copy of a service, or a job, as its node last reported it.
    public struct Replica: ClusterResult {
        /// The app, the service and the number of the replica.
        public var id: ContainerID { document["name"].replica }
        /// Whether it belongs to a job. A job that has failed is run again, not restarted.
        public var isJob: Bool { document["kind"].text == "job" }
        /// The node's name.
        public var node: String { document["node"].text }
        /// The image's reference.
        public var image: String { document["image"].text }
        /// The state; nil if its node is unavailable or cannot report it. For `stopped`, see ``restingState``.
        public var state: ReplicaState? { restingState == nil ? status["state"].word() : .stopped }
        /// Whether a stopped replica has completed, is scheduled or is idle; nil in any other state.
        public var restingState: RestingState? { status["state"].word() }
        /// The result of its health check; nil if it has none.
        public var health: Health? { status["health"].word() }
        /// Why it is not running, or the output of its last failed check.
        public var reason: String? { status["reason"].string ?? status["health_reason"].string }
        /// Its address in the cluster's network, if it has one.
        public var address: IPv4Address? { IPv4Address(status["address"].text) }
        /// When its process started, to the second.
        public var startTime: Date? { status["started_at"].date }
        /// The number of automatic restarts on its current node.
        public var restarts: Int { status["restarts"].int ?? 0 }
        /// The digest that the image's tag was resolved to.
        public var imageDigest: String? { document["image_digest"].string }
        /// The ID of its process on the node.
        public var processID: Int? { status["pid"].int }
        /// Its URLs, without the port. See ``ClusterClient/proxyPorts()``.
        public var urls: [String] { document["endpoints"].elements.compactMap { $0["url"].string } }
        /// When its node was last known to be alive.
        public var nodeLastSeen: Date? { status["node_last_seen"].date }
        /// Warnings about its volumes.
        public var volumeProblems: [String] { status["volume_problems"].strings }
        /// Whether it still runs the previous version during a rolling update.
        public var isOutdated: Bool { status["outdated"].isTrue }
        /// The node that it last moved from.
        public var previousNode: String? { status["moved_from"].string }
        /// Why it last moved.
        public var moveReason: String? { status["moved_because"].string }
        /// When it last moved.
        public var moveTime: Date? { status["moved_at"].date }
        /// Whether it is running, and passes its health check if it has one.
        public var isReady: Bool { state == .running && health ?? .healthy == .healthy }
        private var status: ResultDocument { document["status"] }

        public let document: ResultDocument
        public init(document: ResultDocument) { self.document = document }
        public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "status") }
    }

    /// How and why a deploy or a rollback failed.
    public struct Failure: ClusterResult {
        /// ``DeployError/Outcome/rolledBack`` or ``DeployError/Outcome/stopped``.
        public var outcome: DeployError.Outcome { document["outcome"].word() ?? .failed }
        /// An explanation for the user.
        public var reason: String { document["reason"].text }

        public let document: ResultDocument
        public init(document: ResultDocument) { self.document = document }
        public static func accepts(_ document: ResultDocument) -> Bool { document.has("outcome") }
    }

    /// The app's name.
    public var name: String { document["name"].text }
    /// The number of its current version; nil while its first deploy is pulling images.
    public var version: Int? { document["version"].int }
    /// The app's labels. The `view` role sees only the values of those that describe its ``site``.
    public var labels: Labels { Labels(document["labels"].dictionary) }
    /// The app's site; nil if it was not deployed to one.
    public var site: Site? { Site(app: name, labels: labels) }
    /// The status in one line, such as `running` or `2 of 3 running, 1 unhealthy`.
    public var summary: String { document["status"].text }
    /// The replicas, sorted by ID. A stopped app has none.
    public var replicas: [Replica] { (document["replicas"].results() as [Replica]).sorted { $0.id < $1.id } }
    /// The sorted names of the services that have replicas.
    public var services: [String] { document["services"].strings }
    /// The number of replicas that are ready, as in the READY column of `sctl ls`.
    public var readyReplicas: Int { document["ready_replicas"].int ?? 0 }
    /// The number of replicas that should be ready.
    public var desiredReplicas: Int { document["desired_replicas"].int ?? 0 }
    /// The state of the whole app.
    public var state: AppState { document["state"].word() ?? .unready }
    /// The failure of the latest deploy or rollback. While the app is still updating, the outcome is not final.
    public var failure: Failure? { document.has("failure") ? Failure(document: document["failure"]) : nil }
    /// Whether the app's update continues when a node is back.
    public var isWaitingForNode: Bool { document["waiting_for_node"].isTrue }
    /// When the app was first deployed.
    public var creationTime: Date? { document["created_at"].date }
    /// The services whose tags now name another image than the one that they run.
    public var imageUpdates: [String] { document["image_updates"].strings }
    /// The share of requests that got a server error (5xx) in the last five minutes, from 0 to 1.
    public var errorRate: Double {
        min(Double(document["recent_errors"].int ?? 0) / Double(max(document["recent_requests"].int ?? 0, 1)), 1)
    }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "state", "replicas") }
}

/// A version in an app's history, as in `sctl history`.
public struct AppRevision: ClusterResult {
    /// Counts the app's versions from 1.
    public var number: Int { document["version"].int ?? 0 }
    /// When the version was created.
    public var time: Date { document["created_at"].time }
    /// The command that created it, such as `deploy by alice`.
    public var command: String { document["command"].text }
    /// The differences from the version that it replaced, one line for each service.
    public var changes: [String] { document["changes"].strings }
    /// Whether this is the version that should be running now.
    public var isCurrent: Bool { document["current"].isTrue }
    /// Why it was rolled back or abandoned; nil if it was not.
    public var failure: String? { document["failure"].string }
    /// A hash of the settings and images. A rollback has the ID of the version that it returned to.
    public var id: String { document["id"].text }
    /// The node that ran the command.
    public var node: String { document["node"].text }
    /// The settings that differ from the version that it replaced.
    public var changedFields: [DeployPlan.Change] { document["diff"].results() }
    /// Whether one of its images has been removed, which prevents a rollback to it.
    public var isImageMissing: Bool { document["image_missing"].isTrue }
    /// Whether a concurrent command displaced it, for example during a network partition.
    public var isLost: Bool { document["lost"].isTrue }
    /// The hash of its Git commit; nil if unknown.
    public var commitHash: String? { commit.flatMap { GitCommit($0) }?.hash }
    /// Whether tracked files had uncommitted changes.
    public var hasUncommittedChanges: Bool { commit.flatMap { GitCommit($0) }?.isDirty == true }
    /// The commit as `sctl history` names it: the ``commitHash``, followed by `-dirty` if it ``hasUncommittedChanges``.
    public var commit: String? { document["commit"].string }
    /// The first line of the commit's message; nil if unknown, or for the view role.
    public var subject: String? { document["subject"].string }
    /// The name of the commit's author; nil if unknown, or for the view role.
    public var author: String? { document["author"].string }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("version", "created_at") }
}

/// A running replica's resource usage, as in `sctl top`.
///
/// Subtract two measurements of a counter to get a rate. A restart resets the counters.
public struct ReplicaResourceUsage: ClusterResult {
    /// The replica.
    public var id: ContainerID { document["name"].replica }
    /// The number of the run, if the replica is a job or runs a `pre_start` step.
    public var run: Int? { document["run"].int }
    /// The node's name.
    public var node: String { document["node"].text }
    /// The time of the measurement, to the second.
    public var time: Date { document["time"].time }
    /// The time of the measurement on the node's monotonic clock.
    public var clock: Duration { document["clock_seconds"].seconds }
    /// The CPU time since the container started.
    public var cpuTime: Duration { document["cpu_seconds"].seconds }
    /// The memory in use, not counting inactive file cache.
    public var memoryBytes: UInt64 { document["memory"].bytes ?? 0 }
    /// The network traffic that the container has received since it started.
    public var receivedBytes: UInt64 { document["received"].bytes ?? 0 }
    /// The network traffic that the container has sent since it started.
    public var sentBytes: UInt64 { document["sent"].bytes ?? 0 }
    /// The memory limit; nil if there is none.
    public var memoryLimitBytes: UInt64? { document["memory_limit"].bytes }
    /// The number of processes and threads.
    public var processes: Int { document["processes"].int ?? 0 }
    /// The number of automatic restarts on this node.
    public var restarts: Int { document["restarts"].int ?? 0 }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "cpu_seconds") }
}
