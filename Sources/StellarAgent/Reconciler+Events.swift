import Logging
package import StellarCore
package import StellarState

/// What people read of the work of this node: see ``EventLog``.
extension Reconciler {
    /// A slot is in another state.
    package func report(_ id: ContainerID, _ before: SlotStatus, _ after: SlotStatus) {
        if after.state != before.state, let words = words(after) {
            events.add("\(id)", words)
            // The log has a line with more details where a process ends or does not start.
            if [.running, .pulling, .deleting].contains(after.state) {
                logger.info("replica changed", metadata: ["slot": "\(id)", "state": "\(after.state.rawValue)"])
            }
        }
        guard after.health != before.health, let health = after.health, health != .starting else { return }
        let reason = after.healthReason.isEmpty ? "" : ": \(after.healthReason)"
        events.add("\(id)", "is \(health.rawValue)\(reason)")
    }

    private func words(_ status: SlotStatus) -> String? {
        switch status.state {
        case .running: "runs\(status.address.map { " at \($0)" } ?? "")"
        case .pulling: "pulls its image"
        case .deleting: "is removed"
        case .stopped, .failed, .restarting:
            "\(status.state.rawValue)\(status.reason.isEmpty ? "" : ": \(status.reason)")"
        case .waiting, .creating, .starting, .removed: nil
        }
    }

    /// This node wrote what should run of an app.
    ///
    /// - Parameter isTurn: no person said so.
    package func report(_ name: String, from previous: DesiredApp?, to desired: DesiredApp?, isTurn: Bool) {
        guard let desired else { return events.add(name, "delete") }
        if !isTurn { events.add(name, desired.commandText) }
        for (id, node) in desired.assignment.entries {
            guard let from = previous?.assignment[id], from != node else { continue }
            let reason =
                switch desired.moves[id]?.reason {
                case .lost: ", as \(from) is lost"
                case .drained: ", as \(from) is to be emptied"
                case .rebalanced: ", as \(from) has more to do"
                case .requested: ", with its volumes"
                case nil: ""
                }
            events.add("\(id)", "goes from \(from) to \(node)\(reason)")
        }
        guard let before = previous?.rollout, before != desired.rollout else { return }
        if desired.rollbackReason != previous?.rollbackReason, !desired.rollbackReason.isEmpty {
            events.add(name, "goes back to the version before: \(desired.rollbackReason)")
        } else if desired.rollout == nil {
            events.add(name, "all replicas have the new version")
        } else if let rollout = desired.rollout, rollout.state != before.state {
            events.add(
                name,
                "the rollout is \(rollout.state.rawValue)\(rollout.reason.isEmpty ? "" : ": \(rollout.reason)")"
            )
        }
    }
}
