import Logging
import StellarCore
import StellarState

/// What every area of the daemon is built with.
struct DaemonContext: Sendable {
    var configuration: DaemonConfiguration
    var problems = Problems()
    var resources = OpenResources()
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

    var privilegePolicy: PrivilegePolicy { PrivilegePolicy(allowedMounts: configuration.allowedMounts) }
}
