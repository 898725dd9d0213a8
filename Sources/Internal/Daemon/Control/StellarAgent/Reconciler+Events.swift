import Logging
package import StellarCore
package import StellarPlanning
import StellarState

/// Writes the entries of `sctl events`; see ``EventLog``.
extension Reconciler {
    /// Records a change in a replica's state or health.
    package func report(_ id: ContainerID, _ before: SlotStatus, _ after: SlotStatus) {
        if after.state != before.state, let words = words(after, of: id) {
            events.add(
                .replicaState,
                of: "\(id)",
                words,
                fields: ["state": after.state.rawValue, "reason": after.reason]
            )
            // Log only these three states. Process exits and failed starts are logged in more detail through `SlotLog`.
            if [.running, .pulling, .deleting].contains(after.state) {
                logger.info(
                    "replica state changed",
                    metadata: ["replica": "\(id)", "state": "\(after.state.rawValue)"]
                )
            }
        }
        guard after.health != before.health, let health = after.health, health != .starting else { return }
        let reason = after.healthReason.isEmpty ? "" : ": \(after.healthReason)"
        events.add(
            .replicaHealth,
            of: "\(id)",
            "is \(health.rawValue)\(reason)",
            fields: ["health": health.rawValue, "reason": after.healthReason]
        )
    }

    private func words(_ status: SlotStatus, of id: ContainerID) -> String? {
        switch status.state {
        case .running: "is running\(status.address.map { " at \($0)" } ?? "")"
        case .pulling: "is pulling its image"
        case .deleting: stopped[id] == nil ? "is being removed" : "is being stopped"
        case .stopped, .failed, .restarting:
            "\(status.state.rawValue)\(status.reason.isEmpty ? "" : ": \(status.reason)")"
        case .waiting, .creating, .starting, .removed: nil
        }
    }
}
