import Logging
package import StellarCore
import StellarInvariants
import StellarPlanning
import StellarState
import StellarSystem

/// Executes the effects that the ``SlotMachine``s return.
extension Reconciler {
    /// A step to execute, and the requests that receive its progress.
    private struct PendingStep {
        var step: SlotStep
        var tokens: [SlotMachine.Token]
    }

    /// Delivers an event to a slot's state machine and executes the resulting effects.
    package func send(_ id: ContainerID, _ event: (inout SlotMachine) -> [SlotEffect]) {
        guard let first = advance(id, event) else { return }
        queue.submit { [weak self] in await self?.perform(first, id) }
    }

    /// Performs a step and those that follow it, until the slot is idle.
    private func perform(_ first: PendingStep, _ id: ContainerID) async {
        var next: PendingStep? = first
        while let current = next {
            let result = await result(of: current, id)
            next = advance(id) { $0.stepped(result, now: now) }
        }
    }

    /// Delivers an event to a replica's state machine, reports any status change, and executes the effects that are not steps.
    ///
    /// - Returns: The asynchronous step that the caller must execute next, if any.
    private func advance(_ id: ContainerID, _ event: (inout SlotMachine) -> [SlotEffect]) -> PendingStep? {
        ensureMachine(id)
        let before = machines[id]?.status
        let wasIdle: Bool = machines[id]?.isIdle == true
        let effects = event(&machines[id, default: SlotMachine(id: id)])
        if let status = machines[id]?.status, status != before {
            statusSignal.yield()
            report(id, before ?? SlotStatus(), status)
        }
        if !wasIdle || machines[id]?.status != before { announceChange(of: id) }
        volumes.setCompletion(of: id, to: machines[id]?.completionOnVolumes)
        return interpret(effects, id)
    }

    private func interpret(_ effects: [SlotEffect], _ id: ContainerID) -> PendingStep? {
        var pendingStep: PendingStep?
        for effect in effects {
            switch effect {
            case .perform(let step, let tokens):
                invariant(pendingStep == nil, "\(id): two steps at once")
                pendingStep = PendingStep(step: step, tokens: tokens)
            case .endPull: pulls.end(id)
            case .publish(let slot, let address, let since):
                let endpoints = slot.service.endpoints.map(ReplicaStatus.Port.init)
                let pid = machines[id]?.status.pid ?? 0
                var replica = Replica(address: address, endpoints: endpoints, startedAt: since, pid: pid)
                replica.isPublished = !slot.service.ports.isEmpty
                replica.drainTimeout = slot.service.drainTimeout
                replica.hasVisibleConnections = slot.service.hasVisibleConnections
                replica.specification = SpecificationHash(of: slot.service)
                replica.accessHash = slot.service.endpoints.accessHash
                replica.isServing = machines[id]?.status.isServing ?? true
                replica.setReadiness(from: machines[id]?.status)
                directory.set(id, on: node.id, replica)
                wakeSidecars(of: id)
            case .serve(let isServing):
                guard var replica = directory.replica(id, on: node.id) else { break }
                replica.isServing = isServing
                replica.setReadiness(from: machines[id]?.status)
                directory.set(id, on: node.id, replica)
            case .check(let number, let check, let address, let moment):
                plan(PlannedCheck(id: id, number: number, check: check, address: address), at: moment)
            case .withdraw:
                // Remember the endpoint, so that its requests can be drained before the process is stopped. Just after a
                // daemon restart, a replica gets traffic although its state machine does not know its process yet.
                let replica = directory.replica(id, on: node.id)
                let isAlive = replica.map { runner.processes.isAlive($0.pid) } ?? false
                if isAlive || machines[id]?.hasProcess == true { machines[id]?.withdrawn = replica }
                directory.set(id, on: node.id, nil)
            case .startTimer(let timer, let moment):
                queue.submit { [weak self, clock] in
                    guard (try? await clock.sleep(until: moment)) != nil else { return }
                    await self?.send(id) { $0.timerFired(timer, now: SlotTime(clock)) }
                }
            case .probe(let pid, let ending):
                if runner.processes.isAlive(pid) { break }
                send(id) { $0.processEnded(pid: pid, ending, now: now) }
            case .report(let tokens, var line):
                if stopped[id] != nil { line.describeAsStop() }
                watchers.report(tokens, line)
            case .resolve(let tokens, let failure): watchers.resolve(tokens, failure)
            case .log(let what): log(what, id)
            case .forget:
                machines[id] = nil
                hostPathErrors[id] = nil
                statusSignal.yield()
            }
        }
        return pendingStep
    }

    private func log(_ what: SlotLog, _ id: ContainerID) {
        switch what {
        case .healthChanged(.unhealthy, let reason):
            logger.warning("unhealthy", metadata: ["replica": "\(id)", "reason": "\(reason)"])
        case .healthChanged(let health, _): logger.info("\(health.rawValue)", metadata: ["replica": "\(id)"])
        case .processEnded(let reason, .leave(let why)):
            logger.info(
                "process exited",
                metadata: ["replica": "\(id)", "reason": "\(reason)", "restart": "no: \(why)"]
            )
        case .processEnded(let reason, .restart(let moment)):
            // Round the restart delay up for the log, because some time has passed since it was set: 15.9998 s should read as
            // 16 s.
            let tenths = (max(moment - clock.now, .zero) / .milliseconds(100)).rounded(.up)
            let delay = GoDuration.format(.milliseconds(100) * Int(tenths))
            logger.info(
                "process exited",
                metadata: ["replica": "\(id)", "reason": "\(reason)", "restart": "in \(delay)"]
            )
        case .didNotRun(let failure) where failure.isWaiting:
            logger.info("replica is waiting", metadata: ["replica": "\(id)", "reason": "\(failure.reason)"])
        case .didNotRun(let failure):
            logger.warning("replica failed to start", metadata: ["replica": "\(id)", "reason": "\(failure.reason)"])
        case .notRemoved(let failure):
            logger.warning(
                "cannot remove a replica; retrying",
                metadata: ["replica": "\(id)", "reason": "\(failure.reason)"]
            )
        case .notUndone(let failure):
            logger.warning(
                "cannot undo a failed start; retrying",
                metadata: ["replica": "\(id)", "reason": "\(failure.reason)"]
            )
        }
    }

    // MARK: Steps

    private func result(of pendingStep: PendingStep, _ id: ContainerID) async -> SlotStepResult {
        do {
            return try await perform(pendingStep.step, pendingStep.tokens, id)
        } catch {
            let failure = SlotFailure(id, error)
            return Task.isCancelled ? .stopping(failure) : .failed(failure)
        }
    }

    private func perform(
        _ step: SlotStep,
        _ tokens: [SlotMachine.Token],
        _ id: ContainerID
    ) async throws -> SlotStepResult {
        switch step {
        case .observe(let slot, let isBegun): return .observed(try await observe(slot, isBegun: isBegun))
        case .checkImage(let service): return .image(isPresent: try await runner.hasImage(service))
        case .pull(let service): try await pull(service, id, tokens)
        case .begin(let operation): try await slotJournal.begin(id, operation)
        case .finish: try await slotJournal.finish(id)
        case .stop(let grace):
            await drain(id)
            try await runner.stop(id, grace: grace)
        case .tearDown(let grace):
            await drain(id)
            try await runner.tearDown(id.description, grace: grace)
        case .remove(let grace): try await remove(id, grace: grace)
        case .start(let slot, let isNew):
            return try await starts.withLock(id) { try await start(slot, isNew: isNew, tokens) }
        }
        return .done
    }

    /// Ends a replica's presence on this node. If `stop` keeps its container, only the process ends.
    private func remove(_ id: ContainerID, grace stated: Duration?) async throws {
        await drain(id)
        let container: ObservedContainer? = stated == nil || isKept(id) ? try await runner.runtime.container(id) : nil
        let grace: Duration = stated ?? container?.grace ?? Service.defaultStopGracePeriod
        if let container, isKept(id), stopped[id].map(container.isMade) != false {
            try await runner.stop(id, grace: grace)
            await leases.release(id)
            // Another command may have arrived meanwhile.
            if isKept(id) { return }
        }
        try await runner.tearDown(id.description, grace: grace)
        try await addresses.release(id.description, node: node.id)
        await leases.release(id)
    }

    /// Whether a replica's container is complete, and is kept for its next start.
    func isKept(_ id: ContainerID) -> Bool {
        machines[id]?.journal == nil && (stopped[id] != nil || machines[id]?.wasStopped == true)
    }

    /// Waits until the proxies have finished their requests to a replica that is about to stop.
    private func drain(_ id: ContainerID) async {
        guard let replica = machines[id]?.withdrawn.take() else { return }
        await cluster.drain(id, replica: replica)
    }

    private func inspect(_ slot: Slot) async throws -> (SharedNetwork?, ObservedContainer?) {
        do {
            return try await (sharedNetwork(for: slot), runner.runtime.container(slot.id))
        } catch {
            var failure = SlotFailure(slot.id, error)
            failure.isInconclusive = machines[slot.id].map { runner.processes.isAlive($0.status.pid) } ?? false
            throw failure
        }
    }

    private func observe(_ slot: Slot, isBegun: Bool) async throws -> SlotObservation {
        var (shared, container) = try await inspect(slot)
        if container?.task?.isAlive != true, machines[slot.id]?.status.isOver != true {
            try checkNotShuttingDown(slot.id)
        }
        try await claim(slot, isRunning: container?.task?.isAlive == true)
        // Check that the replica's volumes are available now, before a later step removes its old container. Skip the check if
        // the container is up to date and is running or has stopped permanently, because it will not be started.
        let isSettled = container?.task?.isAlive == true || machines[slot.id]?.status.isOver == true
        if !isSettled || container?.specification != SpecificationHash(of: slot.service) {
            try await waitForPredecessors(of: slot)
            try await withVolumes(of: slot, starts: false) {}
            // Creating a volume removes the stopped containers that mounted its predecessor.
            if container != nil, !isSettled, !slot.service.volumes.isEmpty {
                (shared, container) = try await inspect(slot)
            }
            try await checkHostPaths(of: slot)
            _ = try slot.joining(shared)
        }
        if container?.task?.isAlive == true, container?.specification != SpecificationHash(of: slot.service),
            cache.current.apps[slot.id.app]?.canRollBack == true
        {
            try await runner.checkRoom(toReplace: slot.id, on: node.id)
        }
        if let old = container?.labels, old.dictionary != slot.service.labels.dictionary,
            container?.specification == SpecificationHash(of: slot.service)
        {
            do { try await runner.runtime.relabel(slot, replacing: old) } catch {
                logger.warning("cannot change labels", cause: error, metadata: ["replica": "\(slot.id)"])
            }
        }
        var observation = SlotObservation(container: container)
        if container == nil { observation.hasCompleted = try await hasCompletedBeforeMove(slot) }
        if let container, let shared {
            observation.hasStaleNetwork = container.networkOwner != shared.instance
            observation.isInOldNamespace = isInOldNamespace(container, owner: shared.owner)
        }
        let report = store.report(of: slot.id, on: node.id)
        if let (status, time) = report, let task = container?.task,
            status.pid == task.pid && status.startedAt > 0
                || status.isOlder(than: task) && status.specification == container?.specification
        {
            observation.startedAt = status.pid == task.pid ? status.startedAt : time
            let past = PreviousSlotStatus(status, at: time, task)
            (observation.restarts, observation.restartsInARow) = (past.restarts, past.restartsInARow)
            if case .known(let health) = status.newCheck ?? status.health { observation.health = health }
        }
        if container?.task?.isAlive == true { observation.check = await runner.healthCheck(slot.service) }
        if observation.startedAt != nil, let status = report?.status {
            observation.pastCheck = PastCheck(status, check: observation.check)
        }
        // `isAttached` is only used to decide whether an interrupted create had completed. So the network namespace is
        // inspected only if the journal has an unfinished create and the process is alive.
        observation.isAttached = isBegun && container?.task?.isAlive == true
        guard slot.service.network else {
            try await releaseUnusedAddress(slot.id, hasContainer: container != nil)
            return observation
        }
        if observation.isAttached { observation.isAttached = try await runner.network.isAttached(slot.id) }
        observation.address = await addresses.address(of: slot.id.description, node: node.id)
        // A deploy can add or change the port of a running replica. Probe the new port now, to avoid a gap in its traffic.
        let hasNewCheck = machines[slot.id]?.checks.map { $0.tracker.check != observation.check }
        if hasNewCheck ?? (observation.health != .healthy) {
            let health = await runner.readiness(of: slot.id, check: observation.check, address: observation.address)
            observation.health = health ?? observation.health
        }
        return observation
    }

    /// Whether a replica completed on another node. Once the move has ended, only this node's status says so, without a pid.
    private func hasCompletedBeforeMove(_ slot: Slot) async throws -> Bool {
        guard slot.service.restart.condition != .always, !slot.service.isRestartedServer else { return false }
        if try await volumes.hasCompleted(slot) { return true }
        let source = cache.current.apps[slot.id.app]?.moves[slot.id].flatMap { store.status(of: slot.id, on: $0.from) }
        let own = store.status(of: slot.id, on: node.id).flatMap { $0.pid == 0 && $0.endedPID == nil ? $0 : nil }
        return [source, own].contains {
            $0?.hasCompleted == true && $0?.specification == SpecificationHash(of: slot.service)
        }
    }

    /// Releases an address left over from a revision of the service that had a network.
    ///
    /// - Parameter hasContainer: Whether the replica's container exists. If so, and its network namespace is connected, the
    ///   address is still in use and is kept. If not, any connected namespace is left from an interrupted removal and is
    ///   deleted.
    private func releaseUnusedAddress(_ id: ContainerID, hasContainer: Bool) async throws {
        guard await addresses.address(of: id.description, node: node.id) != nil else { return }
        if try await runner.network.address(id.description) != nil {
            guard !hasContainer else { return }
            try await runner.network.detach(id.description)
        }
        try await addresses.release(id.description, node: node.id)
    }

    private func pull(_ service: Service, _ id: ContainerID, _ tokens: [SlotMachine.Token]) async throws {
        let (runner, watchers) = (runner, watchers)
        try await pulls.run(id, isEndedAs: "pull cancelled: the app changed") {
            try await runner.ensureImage(service) { step in
                watchers.report(tokens, SlotProgress(id: id, state: .pulling, pull: step))
            }
        }
    }

    private func start(_ slot: Slot, isNew: Bool, _ tokens: [SlotMachine.Token]) async throws -> SlotStepResult {
        let slot = try await slot.joining(sharedNetwork(for: slot))
        let (id, watchers) = (slot.id, watchers)
        let report: SlotRunner.Report = { state, pull in
            watchers.report(tokens, SlotProgress(id: id, state: state, pull: pull))
        }
        try await waitForPredecessors(of: slot)
        try await checkHostPaths(of: slot)
        let permit: SlotRunner.Permit = { slot in
            await self.recordHostPaths(of: slot)
            try await self.permit(slot)
        }
        if !isNew, slot.service.needsFreshNetwork { try await runner.discardNetwork(of: id) }
        var address: IPv4Address?
        if slot.service.network {
            address = try await addresses.allocate([id.description], node: node.id)[id.description]
        } else {
            try await releaseUnusedAddress(id, hasContainer: !isNew)
        }
        do {
            // Look up the health check configuration while the container starts, so that the lookup adds no delay.
            async let check = runner.healthCheck(slot.service)
            var running = try await withVolumes(of: slot) { [address] in
                isNew
                    ? try await runner.bringUp(slot, address, report: report, permit: permit)
                    : try await runner.restart(slot, address, report: report, permit: permit)
            }
            running.check = await check
            if let check = running.check, hasNeverPassed(check, in: slot) { running.pastCheck.standing = .waived }
            running.health = await runner.readiness(of: id, check: running.check, address: running.address)
            return .started(running)
        } catch let failure as SlotFailure where failure.hasRun {
            var ending = ending(failure.exitStatus, id)
            ending.output = failure.log
            return .ended(failure, ending)
        }
    }

    func ending(_ status: UInt32?, _ id: ContainerID) -> SlotExit {
        SlotExit(status: status, words: runner.describe(status, id))
    }
}

extension Service {
    /// Another runtime may have its own network stack, and a container that configures its network may forward packets.
    fileprivate var hasVisibleConnections: Bool {
        runtime == Self.defaultRuntime && networkMode == .cluster && !needsFreshNetwork
    }
}

extension Replica {
    fileprivate mutating func setReadiness(from status: SlotStatus?) {
        isAnswering = status?.isAnswering == true
        isStarting = status?.health == .starting && !isAnswering
    }
}

extension SlotProgress {
    /// Rewords the progress of a removal, for a replica whose container stays.
    fileprivate mutating func describeAsStop() {
        if state == .deleting { (state, message) = (.running, "stopping") }
        if state == .removed { (state, restingState) = (.stopped, SlotState.stopped.rawValue) }
    }
}
