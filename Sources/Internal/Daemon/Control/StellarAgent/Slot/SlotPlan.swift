package import StellarCore
package import StellarState

/// The action for one replica, derived from its desired state, its observed state and the journal.
package enum SlotPlan: Sendable, Hashable {
    /// The container is running and up to date, so keep it as it is.
    case adopt
    /// No container exists, so create and start one.
    case bringUp
    /// The container is complete and up to date, but its process is not running.
    case restart
    /// The container may be incomplete or outdated, so remove and recreate it.
    case replace
    /// The replica does not belong on this node.
    case remove
    case nothing

    /// - Parameters:
    ///   - wanted: The hash of the desired spec; nil if the replica should not run on this node.
    ///   - observed: The container, if it exists.
    ///   - isAttached: Whether the network namespace exists and is connected.
    ///   - journal: The unfinished operation, if any.
    package static func plan(
        wanted: SpecificationHash?,
        observed: ObservedContainer?,
        isAttached: Bool,
        journal: SlotOperation?
    ) -> SlotPlan {
        guard let wanted else { return observed == nil && journal == nil && !isAttached ? .nothing : .remove }
        guard let observed else {
            // No container exists, but a daemon crash may have left its network namespace behind. The create steps are
            // idempotent, so they can simply run again.
            return journal == .replace ? .replace : .bringUp
        }
        guard observed.isMade(from: wanted) else { return .replace }
        let isAlive = observed.task?.isAlive ?? false
        switch journal {
        case .replace?, .delete?: return .replace
        // The journal shows an interrupted create. Starting the process is its last step, so keep the container if the process
        // is alive and its network is connected. Otherwise the container may be incomplete.
        case .create?: return isAlive && isAttached ? .adopt : .replace
        case nil: return isAlive ? .adopt : .restart
        }
    }
}

extension ObservedContainer {
    /// Whether the container was created from this spec. A container without a spec hash is assumed to be up to date.
    func isMade(from wanted: SpecificationHash) -> Bool { specification.map { $0 == wanted } ?? true }
}
