package import StellarCore
package import StellarPlanning

/// The containerd operations that the agent uses. The daemon implements it in `ContainerdBackend`.
///
/// All methods are idempotent: creating something that exists, or deleting something that does not, succeeds.
package protocol RuntimeBackend: Sendable {
    /// Waits until containerd has finished any requests left over from the previous run of the daemon.
    func waitForPendingWork() async throws
    /// Throws if containerd does not respond. Its cost does not depend on the number of containers.
    func checkConnection() async throws
    /// All containers that are labelled as belonging to an app.
    func containers() async throws -> [ObservedContainer]
    func container(_ id: ContainerID) async throws -> ObservedContainer?

    /// Asks the registry for the image's current digest.
    func registryDigest(_ reference: String) async throws -> String
    /// The digest of the local image with this name, if there is one.
    func localDigest(_ reference: String) async throws -> String?
    /// Whether the image is fully downloaded and unpacked.
    func hasImage(_ reference: String, snapshotter: String) async throws -> Bool
    /// The paths that a local image declares as volumes.
    func declaredVolumes(_ reference: String) async throws -> [String]
    /// The nodes' platforms on which a local image can run, such as `linux/arm64`.
    func platforms(of reference: String) async throws -> [String]
    func pull(
        _ reference: String,
        snapshotter: String,
        progress: @escaping @Sendable (PullStep) -> Void
    ) async throws
    /// An error message if the disk with the images and snapshots is full; otherwise nil.
    func imageDiskShortage() async -> String?

    /// Creates the snapshot and the container.
    func create(_ slot: Slot, files: SlotFiles, namespace: String) async throws
    /// Sets the container's labels to those of the slot's service. `old` holds the previous service labels, to be removed.
    func relabel(_ slot: Slot, replacing old: Labels) async throws
    /// Creates the task without starting it, and returns its process id.
    func createTask(for slot: Slot, log: String) async throws -> UInt32
    func startTask(_ id: ContainerID) async throws
    /// Sends the stop signal, then SIGKILL after the grace period. Returns the exit status, if known, once the task is
    /// gone.
    func stop(_ id: ContainerID, grace: Duration) async throws -> UInt32?
    /// Removes task, container and snapshot.
    func delete(_ id: String) async throws
    /// Removes Stellar's snapshots and containerd leases that belong to none of the containers in `keeping`.
    ///
    /// - Returns: Descriptions of the removed objects, for the log.
    func sweep(keeping: Set<String>) async throws -> [String]
}

/// A container as reported by containerd.
package struct ObservedContainer: Sendable, Hashable {
    package var id: String
    package var task: ObservedTask?
    /// The hash of the spec that the container was created from.
    package var specification: SpecificationHash?
    /// How long the process gets to exit after the stop signal, before it is killed.
    package var grace: Duration?
    /// The service's labels; nil if the container does not record them.
    package var labels: Labels?
    /// Distinguishes this container from earlier and later ones with the same id.
    package var instance: String
    /// For a sidecar: the ``instance`` of the container whose network it has joined.
    package var networkOwner: String?

    package init(
        id: String,
        task: ObservedTask? = nil,
        specification: SpecificationHash? = nil,
        grace: Duration? = nil,
        labels: Labels? = nil,
        instance: String = "",
        networkOwner: String? = nil
    ) {
        self.id = id
        self.task = task
        self.specification = specification
        self.grace = grace
        self.labels = labels
        self.instance = instance
        self.networkOwner = networkOwner
    }
}

/// A container's task as reported by containerd.
package struct ObservedTask: Sendable, Hashable {
    package enum Status: Sendable, Hashable {
        case created, running, stopped, paused, unknown
    }

    package var pid: UInt32
    package var status: Status
    package var exitStatus: UInt32
    /// When the process exited, in seconds since 1970; nil if unknown.
    package var exitedAt: Int64?

    package init(pid: UInt32, status: Status, exitStatus: UInt32, exitedAt: Int64? = nil) {
        self.pid = pid
        self.status = status
        self.exitStatus = exitStatus
        self.exitedAt = exitedAt
    }

    /// Whether the process exists. A paused process counts as alive, so it is not restarted.
    package var isAlive: Bool { status == .running || status == .paused }
}
