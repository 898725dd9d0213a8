import Logging
import StellarCore
import StellarHost
import StellarPeers
import StellarPlanning
import StellarState
import StellarSystem
import StellarVolumes

/// The configuration and shared dependencies of all daemon components.
struct DaemonContext: Sendable {
    /// The longest pause of the containers while the disk reserve is in use. The daemon normally starts well within it.
    private static let fullDiskPause = Duration.seconds(2)

    var configuration: DaemonConfiguration
    var problems = Problems()
    /// Conditions that are probably unintended, but leave the node healthy.
    var warnings = Problems()
    var resources = OpenResources()
    let clock = HostClock.system
    /// Wake it to restart the daemon. Containers keep running.
    let restart = Alarm()
    let reserve: DiskReserve
    let freezer: ContainerFreezer
    let identity: NodeIdentity

    init(_ configuration: DaemonConfiguration, identity: NodeIdentity) {
        self.identity = identity
        self.configuration = configuration
        let freezer = ContainerFreezer(
            namespace: configuration.namespace,
            directory: "\(configuration.stateDirectory)/frozen",
            clock: .system,
            logger: configuration.logger("volumes")
        )
        self.freezer = freezer
        reserve = DiskReserve(in: configuration.dataDirectory) { await freezer.freezeAll(atMost: Self.fullDiskPause) }
    }

    var volumesDirectory: String { "\(configuration.dataDirectory)/volumes" }

    /// This node.
    var node: Node {
        Node(
            id: configuration.nodeID,
            address: configuration.announcedAddress,
            labels: Labels(configuration.nodeLabels)
        )
    }

    /// Returns a logger with the label `stellar.AREA`.
    func logger(_ area: String) -> Logger { configuration.logger(area) }

    /// Creates a controller whose failures are reported as problems of this node.
    func controller(failure: String, interval: Duration? = nil, area: String) -> Controller {
        let controller = Controller(failure: failure, interval: interval, clock: clock, logger: logger(area))
        problems.register(.node) { controller.problems }
        return controller
    }

    var privilegePolicy: PrivilegePolicy {
        PrivilegePolicy(allowedMounts: configuration.allowedMounts, gatewayPort: configuration.gatewayPort)
    }

    var helperPrograms: HelperBinaries { HelperBinaries(dataDirectory: configuration.dataDirectory) }
}

extension DaemonConfiguration {
    func logger(_ area: String) -> Logger {
        Logger(label: "stellar.\(area)") { StandardErrorLog(label: $0, self) }
    }

    /// nil if the HTTP gateway is off.
    var gatewayPort: UInt16? { HostPort(self.gatewayAddress).map { UInt16(clamping: $0.port) } }
}
