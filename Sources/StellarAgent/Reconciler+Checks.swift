package import StellarCore
import StellarState
import StellarSystem

/// A health check scheduled by a ``SlotMachine``.
package struct PlannedCheck: Sendable {
    package var id: ContainerID
    /// Identifies the check, so that the state machine can ignore stale results.
    package var number: Int
    package var check: HealthCheck
    package var address: IPv4Address?
}

/// Runs the replicas' health checks. Checks that are due at about the same time run together, because waking the daemon uses
/// more CPU than running a check.
extension Reconciler {
    /// Health check times are rounded to a multiple of this duration, so that checks run in batches. It equals the shortest
    /// check interval that an app file allows.
    private static let checkTick = Duration.milliseconds(100)

    package func plan(_ check: PlannedCheck, at wanted: ContinuousClock.Instant) {
        let tick = start + Self.checkTick * Int(((wanted - start) / Self.checkTick).rounded())
        let moment = wanted - clock.now > Self.checkTick / 2 ? tick : wanted
        plannedChecks[moment, default: []].append(check)
        guard plannedChecks[moment]?.count == 1 else { return }
        queue.submit { [weak self, clock] in
            guard (try? await clock.sleep(until: moment)) != nil else { return }
            await self?.runChecks(of: moment)
        }
    }

    private func runChecks(of moment: ContinuousClock.Instant) async {
        // Skip checks whose process has been replaced since they were scheduled.
        let due = plannedChecks.removeValue(forKey: moment)?.filter { machines[$0.id]?.checks?.number == $0.number }
        await withDiscardingTaskGroup { [probes = runner.probes] group in
            for planned in due ?? [] {
                group.addTask {
                    let finding = await probes.run(planned.check, planned.id, at: planned.address)
                    await self.send(planned.id) { $0.checked(planned.number, finding, now: self.now) }
                }
            }
        }
    }
}
