package import StellarCore
package import StellarStore

/// Receives the progress of a command, one replica at a time.
package typealias ProgressHandler = @Sendable (SlotProgress) -> Void

/// The calls that the orchestrator makes to the agent of a node. Every call is idempotent.
///
/// A call throws ``NodeUnreachable`` if the node does not respond. Failures of single replicas are part of the result.
package protocol AppNode: Sendable {
    /// Whether the node answers a small request quickly.
    func responds() async -> Bool
    /// The node's records of an app; nil if they have version `known`, are older, or the node is slow to answer.
    func records(of app: String, newerThan known: AppVersion?) async -> AppRecords?
    /// The digest that the node would run for an image name.
    func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage
    /// Pulls the images of these replicas.
    func prepare(_ images: [Slot], _ progress: @escaping ProgressHandler) async throws -> AppOutcome
    /// Stores the records, and returns when the node's replicas of the app match them or have failed.
    ///
    /// - Parameter occasion: `requested` also starts replicas that have exited or are backing off.
    func apply(
        _ records: AppRecords,
        _ occasion: Occasion,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome
    /// Restarts the processes of these replicas.
    func restart(_ ids: [ContainerID], _ progress: @escaping ProgressHandler) async throws -> AppOutcome
}

/// The agent in the same process as the orchestrator.
package protocol LocalAppNode: AppNode {
    /// Waits briefly for the other nodes' records if the daemon has just started.
    func waitForInitialSync() async
    /// Finishes crash recovery.
    ///
    /// - Throws: if containerd is unavailable.
    func recover() async throws
    /// Throws if this node's subnet has no addresses left for these replicas.
    func checkAddresses(for slots: [Slot]) async throws
    /// Runs `body` while the agent does not reconcile the app in the background, so that a command sees every step and failure.
    func holding<Result: Sendable>(_ app: String, _ body: @Sendable () async throws -> Result) async rethrows -> Result
    /// Replaces the container of a replica with a new one.
    func replaceContainer(_ id: ContainerID) async throws
}

/// Why a replica is being reconciled.
package enum Occasion: Int, Sendable, Hashable, Comparable {
    /// The desired state changed, or a periodic check ran. Replicas that have exited or are backing off stay as they are.
    case noticed
    /// The restart delay is over.
    case due
    /// A user asked for it. Replicas that have exited or are backing off start at once.
    case requested

    package static func < (left: Occasion, right: Occasion) -> Bool { left.rawValue < right.rawValue }
}

/// The digest that an image name resolves to.
package struct ResolvedImage: Sendable, Hashable {
    /// `sha256:…`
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
    /// Set if the node has a later command than the one it was asked to apply.
    package var superseded: AppVersion.Write?
    /// The node's latest status records for the app's replicas.
    package var statuses: [StoreEntry]
    /// The pulled images that declare volumes.
    package var imagesWithVolumes: Set<String> = []

    package init(failures: [SlotFailure] = [], statuses: [StoreEntry] = []) {
        self.failures = failures
        self.statuses = statuses
    }
}
