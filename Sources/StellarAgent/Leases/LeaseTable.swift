package import StellarCore
package import StellarSystem
import Synchronization

/// What this node has granted, for all who ask it: the other nodes and itself.
///
/// It is kept where it survives the daemon, and not the machine: its times are those of the machine's run.
package final class LeaseTable: Sendable {
    private let grants: Mutex<LeaseGrants>
    private let clock: HostClock
    private let save: @Sendable (LeaseGrants) -> Void

    /// - Parameters:
    ///   - grants: What an earlier daemon left. Without it, this machine has granted nothing since it started.
    ///   - save: keeps them for the next daemon.
    package init(
        _ grants: LeaseGrants? = nil,
        clock: HostClock = .system,
        save: @escaping @Sendable (LeaseGrants) -> Void
    ) {
        self.grants = Mutex(grants ?? LeaseGrants(since: MonotonicTime(nanoseconds: 0)))
        self.clock = clock
        self.save = save
    }

    /// - Returns: What is refused: see ``LeaseGrants/claim(_:by:sent:now:)``.
    package func claim(_ claims: [LeaseClaim], by node: String, sent: MonotonicTime) -> [ContainerID: String] {
        grants.withLock { grants in
            let before = grants
            let refused = grants.claim(claims, by: node, sent: sent, now: clock.monotonic)
            // Before anyone relies on it.
            if grants != before { save(grants) }
            return refused
        }
    }

    /// Until when a node has a slot.
    package func grant(of slot: ContainerID, to node: String) -> MonotonicTime? {
        grants.withLock { $0.grants[slot].flatMap { $0.holder == node ? $0.until : nil } }
    }
}
