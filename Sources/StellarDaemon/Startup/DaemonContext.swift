import Logging
import StellarCore
import StellarState
import StellarSystem

/// What every area of the daemon is built with.
struct DaemonContext: Sendable {
    var configuration: DaemonConfiguration
    var problems = Problems()
    /// What is probably not intended, but leaves the node healthy.
    var warnings = Problems()
    var resources = OpenResources()
    let clock = HostClock.system
    let restart = Restart()
    /// Who this node is in a secured cluster; nil in any other.
    var identity: NodeIdentity?
    private let logger: Logger

    init(_ configuration: DaemonConfiguration, logger: Logger) {
        self.configuration = configuration
        self.logger = logger
    }

    /// This node.
    var node: Node {
        Node(
            id: configuration.nodeID,
            address: configuration.announcedAddress,
            labels: Labels(configuration.nodeLabels)
        )
    }

    /// A logger like the daemon's for one area: `stellar.AREA`.
    func logger(_ area: String) -> Logger {
        Logger(label: "stellar.\(area)") { [configuration] in StandardErrorLog(label: $0, configuration) }
    }

    /// Creates a controller whose failures are reported as problems of this node.
    func controller(failure: String, interval: Duration? = nil, area: String) -> Controller {
        let controller = Controller(failure: failure, interval: interval, clock: clock, logger: logger(area))
        problems.register(.node) { controller.problems }
        return controller
    }

    var privilegePolicy: PrivilegePolicy { PrivilegePolicy(allowedMounts: configuration.allowedMounts) }

    var helperPrograms: HelperPrograms { HelperPrograms(dataDirectory: configuration.dataDirectory) }
}
