package import StellarCore

/// A placement record, which overrides the node of one replica. The rescheduler and `sctl node rebalance` write these.
package struct ReplicaPlacement: StoredValue {
    /// The replica's node. nil removes the replica, which happens only for global services.
    package var node: String?
    package var move: Move?
    /// A hash of the service's settings when the node was chosen.
    var settingsHash: String
    /// The app's latest command when the node was chosen.
    package var command: AppVersion.Write

    /// Describes the placement of a replica in `desired`.
    package init(of id: ContainerID, in desired: DesiredApp, command: AppVersion.Write) {
        node = desired.assignment[id]
        move = desired.moves[id]
        settingsHash = desired.replica(id).map { Self.hash(of: $0.service) } ?? ""
        self.command = command
    }

    /// Whether the service's settings are unchanged since this placement was chosen. If not, the placement is ignored and
    /// the rescheduler decides again.
    package func applies(to current: Service) -> Bool { settingsHash == Self.hash(of: current) }

    static func hash(of service: Service) -> String {
        Release.hash(of: App(name: "", services: [service]), [:])
    }
}
