import StellarCore

/// One replica of a service, as this node should run it.
struct Slot: Sendable, Hashable {
    var id: ContainerID
    var service: Service
}

/// What a slot is doing.
enum SlotState: String, Sendable, Hashable, CaseIterable {
    case waiting, pulling, creating, starting, running, restarting, stopped, failed, deleting, removed
}

/// What a slot is doing, and since when and why.
struct SlotStatus: Sendable, Hashable {
    var state: SlotState = .waiting
    var address: IPv4Address?
    var pid: UInt32 = 0
    /// Seconds since 1970.
    var startedAt: Int64 = 0
    var restarts = 0
    /// The process that ended last.
    var endedPID: UInt32 = 0
    /// Restarts since it last ran for a while.
    var restartsInARow = 0
    /// Its process ended for good.
    var isOver = false
    /// Why it is not running, for people.
    var reason = ""
    /// The last lines that its process printed before it ended.
    var output: [String] = []
    /// When it is started again, in seconds since 1970; 0 if that is not planned.
    var nextTry: Int64 = 0
    /// What checks show of its process; nil where nothing checks it.
    var health: Health?
    /// What the checks say that failed.
    var healthReason = ""

    /// Whether its process may get requests.
    var isServing: Bool { health ?? .healthy == .healthy }
}

/// A line of a command's progress.
struct SlotProgress: Sendable, Hashable {
    var id: ContainerID
    /// Where it happens; empty is this node.
    var node = ""
    var state: SlotState
    var pull: PullStep?
    var message = ""
    /// The last lines of the container's output, when the state is failed.
    var log: [String] = []
}

/// One line of a pull's progress.
struct PullStep: Sendable, Hashable {
    enum State: String, Sendable, Hashable, CaseIterable {
        case resolving, resolved, waiting, downloading, exists, downloaded, unpacking, done
    }

    /// The layer's digest; empty for the whole image.
    var layer: String
    var status: Reported<State>
    /// Bytes so far, of ``total``.
    var offset: Int64 = 0
    var total: Int64 = 0
    /// The image's reference; empty from a node of an earlier version.
    var image = ""
}

/// The files of one container on the host.
struct SlotFiles: Sendable, Hashable {
    /// Standard output and error.
    var log: String
    var hosts: String
    var hostname: String
    var resolvConf: String

    /// - Parameter directory: the container's own.
    init(directory: String) {
        log = "\(directory)/log"
        hosts = "\(directory)/hosts"
        hostname = "\(directory)/hostname"
        resolvConf = "\(directory)/resolv.conf"
    }
}
