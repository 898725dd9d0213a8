package import StellarCore
package import StellarPlanning
package import StellarStore

/// Receives the progress of the replicas on a node.
package typealias ProgressHandler = @Sendable (SlotProgress) -> Void

/// The calls that the orchestrator makes to the agent of a node. They are idempotent unless noted otherwise.
///
/// A call throws ``NodeUnreachable`` if the node does not respond. Failures of single replicas are part of the result.
package protocol AppNode: Sendable {
    /// Whether the node answers a small request quickly.
    func responds() async -> Bool
    /// Fetches the node's records of an app. Returns nil if they are at version `known`.
    func records(of app: String, differentFrom known: AppVersion?) async throws -> AppRecords?
    /// Stores an app's records on the node, without waiting for its replicas.
    func store(_ records: AppRecords) async throws
    /// Resolves an image name to the digest that the node would run. `policy` decides whether the node asks the registry.
    func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage
    /// Pulls the image of each replica in `images` onto the node, and reports the pulls to `progress`.
    func prepare(_ images: [Slot], _ progress: @escaping ProgressHandler) async throws -> AppOutcome
    /// Stores an app's records on the node, and returns once each of the app's replicas there is in its desired state or has
    /// failed.
    ///
    /// - Parameter occasion: `requested` also starts replicas that have exited or are waiting for their restart delay.
    /// - Parameter requester: decides how much a full node may do to make room for a delete.
    func apply(
        _ records: AppRecords,
        _ occasion: Occasion,
        by requester: Requester,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome
    /// Restarts the processes of these replicas.
    func restart(_ ids: [ContainerID], _ progress: @escaping ProgressHandler) async throws -> AppOutcome
    /// The last ``SlotFailure/logLines`` lines of a replica's output; empty if the node does not answer in time.
    ///
    /// - Parameter since: a time in milliseconds since 1970. The lines start with the process that started closest to it.
    func lastLines(of id: ContainerID, since: Int64) async -> [String]
    /// Performs a volume operation, such as a copy or move, on the node. This call is not idempotent, and can take hours.
    ///
    /// - Returns: the app's volume claims and the statuses that changed, for the caller's store.
    /// - Throws: the node's own error if it refuses or fails.
    func perform(
        _ request: VolumeRequest,
        by requester: Requester,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> [StoreEntry]
}

/// Finds the other nodes and their agents.
package protocol NodeDirectory: Sendable {
    /// All nodes in the gossip member list, with this node first.
    func nodes() async -> [NodeView]
    /// A client for another node's agent.
    func agent(of node: NodeView) -> any AppNode
}

/// The agent in the same process as the orchestrator.
package protocol LocalAppNode: AppNode {
    /// Waits briefly for the other nodes' records if the daemon has just started.
    func waitForInitialSync() async
    /// Finishes the container operations that a daemon crash interrupted, and withdraws an outdated ``NodeTrouble``.
    ///
    /// - Throws: if containerd is unavailable.
    func recover() async throws
    /// Throws if this node's subnet has no addresses left for these replicas.
    func checkAddresses(for slots: [Slot]) async throws
    /// Runs `body` with the agent's background reconciliation of `app` suspended. The command in `body` then triggers every
    /// replica change itself, and can report all progress and failures to the user.
    func holding<Result: Sendable>(_ app: String, _ body: @Sendable () async throws -> Result) async rethrows -> Result
}

/// The digest that an image name resolves to.
package struct ResolvedImage: Sendable, Hashable {
    /// The image's content digest, in the form `sha256:…`.
    package var digest: String
    /// Tells the user why the digest did not come from the registry.
    package var note: String?

    package init(digest: String, note: String? = nil) {
        self.digest = digest
        self.note = note
    }
}

/// The result of a call to an agent.
package struct AppOutcome: Sendable, Hashable {
    /// The replicas that could not be started or removed.
    package var failures: [SlotFailure]
    /// The store write of a newer command for the app, if the node has one that supersedes the command it was asked to
    /// apply.
    package var superseded: AppVersion.Write?
    /// The node's latest status records for the app's replicas.
    package var statuses: [StoreEntry]
    /// The replicas whose node could not be reached.
    package var unreachable: Set<ContainerID> = []
    /// The paths that each pulled image declares as volumes.
    package var imageVolumes: [String: [String]] = [:]
    /// The nodes' platforms on which each pulled image can run.
    package var imagePlatforms: [String: [String]] = [:]

    /// More than a node reports for an image.
    package static let maximumPlatforms = 8

    package init(failures: [SlotFailure] = [], statuses: [StoreEntry] = []) {
        self.failures = failures
        self.statuses = statuses
    }
}
