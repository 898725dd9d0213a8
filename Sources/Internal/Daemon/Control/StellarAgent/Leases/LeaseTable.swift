package import StellarCore
package import StellarSystem
import Synchronization

/// Thread-safe storage for the leases that this node has granted, to itself and to other nodes.
///
/// The grants survive a daemon restart but not a reboot, because their times are relative to boot.
package final class LeaseTable: Sendable {
    private let grants: Mutex<LeaseGrants>
    private let clock: HostClock
    private let save: @Sendable (LeaseGrants) -> Void

    /// - Parameters:
    ///   - grants: The grants saved by the previous daemon; nil if there were none since boot.
    ///   - save: Persists the grants for the next daemon.
    package init(
        _ grants: LeaseGrants? = nil,
        clock: HostClock = .system,
        save: @escaping @Sendable (LeaseGrants) -> Void
    ) {
        self.grants = Mutex(grants ?? LeaseGrants(since: MonotonicTime(nanoseconds: 0)))
        self.clock = clock
        self.save = save
    }

    /// Grants, renews or releases leases for `node`, and saves the result.
    ///
    /// - Returns: The replicas whose lease was refused; see ``LeaseGrants/claim(_:by:sent:now:)``.
    package func claim(_ claims: [LeaseClaim], by node: String, sent: MonotonicTime) -> [ContainerID: String] {
        grants.withLock { grants in
            let before = grants
            let refused = grants.claim(claims, by: node, sent: sent, now: clock.monotonic)
            // Save before responding, so that a crash cannot lose a grant that a node relies on.
            if grants != before { save(grants) }
            return refused
        }
    }

    /// When the lease on the replica `slot` that was granted to `node` expires; nil if there is no such grant.
    package func grant(of slot: ContainerID, to node: String) -> MonotonicTime? {
        grants.withLock { $0.grants[slot].flatMap { $0.holder == node ? $0.until : nil } }
    }
}
