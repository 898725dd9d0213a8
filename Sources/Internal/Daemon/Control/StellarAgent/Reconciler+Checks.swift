package import StellarCore
import StellarPlanning
import StellarState
import StellarStore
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
        await withDiscardingTaskGroup { group in
            for planned in due ?? [] { group.addTask { await self.run(planned) } }
        }
    }

    private func run(_ planned: PlannedCheck) async {
        let id = planned.id
        var result = await runner.probes.run(planned.check, id, at: planned.address)
        // Listing sockets walks the kernel's whole connection table, so skip it during the first, frequent probes.
        if case .unhealthy = result, let port = planned.check.probe.port, let checks = machines[id]?.checks,
            checks.tracker.health != .healthy, checks.tracker.pause >= Self.checkTick
        {
            var listeners = await runner.probes.listeningSockets(ofProcess: checks.pid)
            // On the host network, the list includes the sockets of all other processes on the node.
            if machines[id]?.desired?.slot.service.networkMode == .host { listeners.removeAll { $0.port != port } }
            let cause = ProbeResult.notReady(port: port, address: planned.address, listeners: listeners)
            if planned.check.isReadinessOnly {
                let isDue = checks.tracker.acceptsOtherPort(now: clock.now)
                result = cause
                if isDue, await servesOtherPort(planned, among: listeners) { result = .healthy }
            } else if case .wrongAddress(let text) = cause, !listeners.contains(Listener(host: "[::]", port: port)) {
                // A socket on [::] usually accepts IPv4 too, so the check's own output is then the better explanation.
                result = .unhealthy(text)
            }
        }
        if result != .healthy, let limit = runner.processes.reachedProcessLimit(id) {
            result = .unhealthy(
                "it has reached its limit of \(limit) processes and threads. If zombies pile up, set \"init: true\"; "
                    + "otherwise raise pids_limit"
            )
        }
        if case .missingProgram(let text, _) = result, let machine = machines[id], machine.status.health == .starting,
            machine.desired?.slot.service.networkMode != .host
        {
            let listeners = await runner.probes.listeningSockets(ofProcess: machine.status.pid)
            result = .missingProgram(text, isListening: listeners.contains { !$0.host.hasPrefix("127.") })
        }
        let isAnswering = result == .healthy ? false : await isAnswering(planned)
        let wasStarting = machines[id]?.status.health == .starting
        send(id) { $0.checked(planned.number, result, isAnswering: isAnswering, now: now) }
        // A deploy may be waiting for this replica, so report it without the usual delay. If this write fails, the delayed
        // one retries it.
        if wasStarting, machines[id]?.status.health == .healthy { _ = try? await writeStatus() }
    }

    /// See ``SlotStatus/isAnswering``. A replica without a port has nothing to answer, but a waived check must not hold it up.
    private func isAnswering(_ planned: PlannedCheck) async -> Bool {
        guard let machine = machines[planned.id], machine.mayAnswer(now) else { return false }
        guard let port = machine.desired?.slot.service.readinessPort else {
            return machine.status.checkStanding == .waived
        }
        return await runner.probes.run(.readiness(port: port), planned.id, at: planned.address) == .healthy
    }

    /// Whether the replicas that a service has had so far show that it runs without ever passing `check`.
    func hasNeverPassed(_ check: HealthCheck, in slot: Slot) -> Bool {
        guard !check.isReadinessOnly else { return false }
        let statuses = store.keys(in: Tables.replicas).filter {
            $0.child.app == slot.id.app && $0.child.service == slot.id.service
        }.compactMap { store.get($0, from: Tables.replicas) }
        let fingerprint = check.fingerprint
        return statuses.contains { $0.failingCheck == fingerprint }
            && statuses.allSatisfy { $0.failingCheck == fingerprint || [nil, .known(.starting)].contains($0.health) }
    }

    /// Whether a replica whose first port is closed is ready all the same, because another port of its service is open.
    private func servesOtherPort(_ planned: PlannedCheck, among listeners: [Listener]) async -> Bool {
        let id = planned.id
        guard let service = machines[id]?.desired?.slot.service,
            let other = listeners.first(where: {
                service.isAlternativePort($0.port)
                    && ["0.0.0.0", "[::]", planned.address?.description].contains($0.host)
            })
        else { return false }
        // If another replica serves the first port, this one would refuse its share of those connections.
        if let sibling = directory.serving(["\(id.app).\(id.service)"]).values.joined().first(where: \.isServing),
            await runner.probes.run(planned.check, id, at: sibling.address) == .healthy
        {
            return false
        }
        return await runner.probes.run(.readiness(port: other.port), id, at: planned.address) == .healthy
    }
}
