import StellarCore
import StellarSystem

/// Lets a task wait for this node's replicas.
extension Reconciler {
    /// Returns when one of this node's replicas has finished an operation, has been removed, or has changed its status while
    /// idle.
    ///
    /// - Parameter deadline: When to return in any case, for conditions that also depend on other nodes.
    /// - Throws: `CancellationError`.
    func waitForSlotChange(until deadline: ContinuousClock.Instant) async throws {
        let alarm: Alarm = Alarm(clock: clock)
        alarm.set(deadline)
        slotAlarms.append(alarm)
        await alarm.wait()
        slotAlarms.removeAll { $0 === alarm }
        try Task.checkCancellation()
    }

    /// Ends the calls of ``waitForSlotChange(until:)``, unless the replica is in the middle of an operation.
    func announceChange(of id: ContainerID) {
        guard machines[id]?.isIdle != false else { return }
        for alarm in exchange(&slotAlarms, with: []) { alarm.wake() }
    }
}
