package import StellarCore

/// One replica of a service, as this node should run it.
package struct Slot: Sendable, Hashable {
    package var id: ContainerID
    package var service: Service
    /// For a `sctl run` container: the replica whose volumes it mounts.
    package var volumeOwner: ContainerID?
    /// For a sidecar that is being created: the container whose network it joins.
    package var sharedNetwork: SharedNetwork?

    package init(id: ContainerID, service: Service) {
        self.id = id
        self.service = service
    }
}

/// The lifecycle state of a replica.
package enum SlotState: String, Sendable, Hashable, CaseIterable {
    case waiting, pulling, creating, starting, running, restarting, stopped, failed, deleting, removed
}

/// The current status of a replica on this node.
package struct SlotStatus: Sendable, Hashable {
    package var state: SlotState = .waiting
    package var address: IPv4Address?
    package var pid: UInt32 = 0
    /// When the replica's process started, in seconds since 1970.
    package var startedAt: Int64 = 0
    package var restarts = 0
    /// The id of the process that exited most recently.
    package var endedPID: UInt32 = 0
    /// The status with which the container's previous process exited, if it is known.
    package var exitStatus: UInt32?
    /// The number of consecutive restarts. It is reset once the process has run for a while without exiting.
    package var restartsInARow = 0
    /// Whether the replica's process has exited and will not be restarted.
    package var isOver = false
    /// Explains to the user why the replica is not running.
    package var reason = ""
    /// The last lines of output before the process exited.
    package var output: [String] = []
    /// When the next restart is due, in seconds since 1970; 0 if none is scheduled.
    package var nextTry: Int64 = 0
    /// The result of the health checks; nil if the replica has none.
    package var health: Health?
    /// The output of the failing health check.
    package var healthReason = ""
    /// Whether the container has ever passed its current health check, in this or an earlier run of its process.
    package var hasBeenHealthy = false
    /// Whether the last check failed for a reason that waiting does not cure: a missing program, or the wrong address.
    package var hasUnusableCheck = false
    package var checkStanding = CheckStanding.enforced
    /// The fingerprint of the health check, if the service has given up on it without ever passing it.
    package var failingCheck: String?
    /// Whether the process may get requests although its check does not pass: it accepts connections, and has had its time.
    package var isAnswering = false
    /// Set only for a job that is between runs.
    package var restingState: RestingState?

    package init(state: SlotState = .waiting, startedAt: Int64 = 0, isOver: Bool = false, reason: String = "") {
        self.state = state
        self.startedAt = startedAt
        self.isOver = isOver
        self.reason = reason
    }

    /// Whether the replica is ready for requests.
    package var isServing: Bool {
        health ?? .healthy == .healthy || checkStanding == .onTrial || checkStanding == .waived && isAnswering
    }
}

/// Whether a failing health check keeps traffic from a replica. It always does after the check has passed once.
package enum CheckStanding: Sendable, Hashable {
    /// The replica is not ready.
    case enforced
    /// The process was serving when its check changed. It stays in service.
    case onTrial
    /// Earlier processes never passed this check either; see ``SlotStatus/failingCheck``. The replica is ready once it answers.
    case waived
}

/// A progress update about one replica, sent to the client of a command.
package struct SlotProgress: Sendable, Hashable {
    package var id: ContainerID
    /// The replica's node; empty means this node.
    package var node = ""
    package var state: SlotState
    /// The `RestingState` of a stopped job.
    package var restingState = ""
    package var version: ReplicaVersion?
    package var pull: PullStep?
    package var message = ""
    /// The last lines of the container's output, when the state is failed.
    package var log: [String] = []

    package init(
        id: ContainerID,
        node: String = "",
        state: SlotState,
        pull: PullStep? = nil,
        message: String = "",
        log: [String] = []
    ) {
        self.id = id
        self.node = node
        self.state = state
        self.pull = pull
        self.message = message
        self.log = log
    }
}

/// A progress update of an image pull.
package struct PullStep: Sendable, Hashable {
    package enum State: String, Sendable, Hashable, CaseIterable {
        case resolving, resolved, waiting, downloading, exists, downloaded, unpacking, done
    }

    /// The layer's digest; empty for the whole image.
    package var layer: String
    package var status: Reported<State>
    /// The number of bytes processed so far, out of ``total``.
    package var offset: Int64 = 0
    package var total: Int64 = 0
    /// The image reference.
    package var image = ""

    package init(layer: String, status: Reported<State>, offset: Int64 = 0, total: Int64 = 0, image: String = "") {
        self.layer = layer
        self.status = status
        self.offset = offset
        self.total = total
        self.image = image
    }
}
