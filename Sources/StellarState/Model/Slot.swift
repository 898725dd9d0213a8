package import StellarCore

/// One replica of a service, as this node should run it.
package struct Slot: Sendable, Hashable {
    package var id: ContainerID
    package var service: Service

    package init(id: ContainerID, service: Service) {
        self.id = id
        self.service = service
    }
}

/// What a slot is doing.
package enum SlotState: String, Sendable, Hashable, CaseIterable {
    case waiting, pulling, creating, starting, running, restarting, stopped, failed, deleting, removed
}

/// What a slot is doing, and since when and why.
package struct SlotStatus: Sendable, Hashable {
    package var state: SlotState = .waiting
    package var address: IPv4Address?
    package var pid: UInt32 = 0
    /// Seconds since 1970.
    package var startedAt: Int64 = 0
    package var restarts = 0
    /// The process that ended last.
    package var endedPID: UInt32 = 0
    /// Restarts since it last ran for a while.
    package var restartsInARow = 0
    /// Its process ended for good.
    package var isOver = false
    /// Why it is not running, for people.
    package var reason = ""
    /// The last lines that its process printed before it ended.
    package var output: [String] = []
    /// When it is started again, in seconds since 1970; 0 if that is not planned.
    package var nextTry: Int64 = 0
    /// What checks show of its process; nil where nothing checks it.
    package var health: Health?
    /// What the checks say that failed.
    package var healthReason = ""

    package init(
        state: SlotState = .waiting,
        address: IPv4Address? = nil,
        pid: UInt32 = 0,
        startedAt: Int64 = 0,
        restarts: Int = 0,
        endedPID: UInt32 = 0,
        restartsInARow: Int = 0,
        isOver: Bool = false,
        reason: String = "",
        output: [String] = [],
        nextTry: Int64 = 0,
        health: Health? = nil,
        healthReason: String = ""
    ) {
        self.state = state
        self.address = address
        self.pid = pid
        self.startedAt = startedAt
        self.restarts = restarts
        self.endedPID = endedPID
        self.restartsInARow = restartsInARow
        self.isOver = isOver
        self.reason = reason
        self.output = output
        self.nextTry = nextTry
        self.health = health
        self.healthReason = healthReason
    }

    /// Whether its process may get requests.
    package var isServing: Bool { health ?? .healthy == .healthy }
}

/// A line of a command's progress.
package struct SlotProgress: Sendable, Hashable {
    package var id: ContainerID
    /// Where it happens; empty is this node.
    package var node = ""
    package var state: SlotState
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

/// One line of a pull's progress.
package struct PullStep: Sendable, Hashable {
    package enum State: String, Sendable, Hashable, CaseIterable {
        case resolving, resolved, waiting, downloading, exists, downloaded, unpacking, done
    }

    /// The layer's digest; empty for the whole image.
    package var layer: String
    package var status: Reported<State>
    /// Bytes so far, of ``total``.
    package var offset: Int64 = 0
    package var total: Int64 = 0
    /// The image's reference; empty from a node of an earlier version.
    package var image = ""

    package init(layer: String, status: Reported<State>, offset: Int64 = 0, total: Int64 = 0, image: String = "") {
        self.layer = layer
        self.status = status
        self.offset = offset
        self.total = total
        self.image = image
    }
}

/// The files of one container on the host.
package struct SlotFiles: Sendable, Hashable {
    /// Standard output and error.
    package var log: String
    package var hosts: String
    package var hostname: String
    package var resolvConf: String

    /// - Parameter directory: the container's own.
    package init(directory: String) {
        log = "\(directory)/log"
        hosts = "\(directory)/hosts"
        hostname = "\(directory)/hostname"
        resolvConf = "\(directory)/resolv.conf"
    }
}
