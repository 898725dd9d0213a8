package import StellarCore
package import StellarState

/// What the reconcile driver needs of containerd. ``ContainerdPort`` is the real one; tests fail any call of a fake.
///
/// Every call is safe to repeat: what is already so is fine, and what is already gone too.
package protocol RuntimePort: Sendable {
    /// Waits until containerd has finished what an earlier run of this daemon asked of it and did not see the end of.
    func waitForPendingWork() async throws
    /// The containers that carry the labels of an app.
    func containers() async throws -> [ObservedContainer]
    func container(_ id: ContainerID) async throws -> ObservedContainer?

    /// The digest that the registry has for an image's name now.
    func registryDigest(_ reference: String) async throws -> String
    /// The digest of this node's image of that name; nil without one.
    func localDigest(_ reference: String) async throws -> String?
    /// The image is here, complete and unpacked.
    func hasImage(_ reference: String, snapshotter: String) async throws -> Bool
    /// Whether an image, which is here, declares volumes.
    func declaresVolumes(_ reference: String) async throws -> Bool
    func pull(
        _ reference: String,
        snapshotter: String,
        progress: @escaping @Sendable (PullStep) -> Void
    ) async throws

    /// Makes the snapshot and the container.
    func create(_ slot: Slot, files: SlotFiles, namespace: String) async throws
    /// Gives a container the labels of its slot, in place of those that its service had.
    func relabel(_ slot: Slot, replacing old: Labels) async throws
    /// Makes the task, ready to run, and returns its process id.
    ///
    /// - Parameter limits: how much of what it prints is kept.
    func createTask(_ id: ContainerID, log: String, _ limits: LogLimits) async throws -> UInt32
    func startTask(_ id: ContainerID) async throws
    /// The stop signal, the grace period, SIGKILL; returns when the task is gone, with its exit status if it was known.
    func stop(_ id: ContainerID, grace: Duration) async throws -> UInt32?
    /// Removes task, container and snapshot.
    func delete(_ id: String) async throws
    /// Removes what carries our labels but belongs to no container of `keeping`: snapshots and leases of broken work.
    ///
    /// - Returns: What was removed, for the log.
    func sweep(keeping: Set<String>) async throws -> [String]
}

extension RuntimePort {
    package func declaresVolumes(_ reference: String) async throws -> Bool { false }
}

/// A container as containerd has it.
package struct ObservedContainer: Sendable, Hashable {
    package var id: String
    package var task: ObservedTask?
    /// What it says it was made from.
    package var specification: SpecificationHash?
    /// How long its process has to end by itself.
    package var grace: Duration?
    /// Those of its service; nil where it does not say.
    package var labels: Labels?

    package init(
        id: String,
        task: ObservedTask? = nil,
        specification: SpecificationHash? = nil,
        grace: Duration? = nil,
        labels: Labels? = nil
    ) {
        self.id = id
        self.task = task
        self.specification = specification
        self.grace = grace
        self.labels = labels
    }
}

/// A container's task as containerd has it.
package struct ObservedTask: Sendable, Hashable {
    package enum Status: Sendable, Hashable {
        case created, running, stopped, paused, unknown
    }

    package var pid: UInt32
    package var status: Status
    package var exitStatus: UInt32
    /// When its process ended, in seconds since 1970; nil if that is not known.
    package var exitedAt: Int64?

    package init(pid: UInt32, status: Status, exitStatus: UInt32, exitedAt: Int64? = nil) {
        self.pid = pid
        self.status = status
        self.exitStatus = exitStatus
        self.exitedAt = exitedAt
    }

    /// A process is there and either works or was paused by someone: nothing for us to start.
    package var isAlive: Bool { status == .running || status == .paused }
}
