import StellarCore
package import StellarPlanning

/// The events that drive the state machine: user requests, resyncs, timers and process exits.
extension SlotMachine {
    /// Whether a resync would have nothing to do if it found this container.
    func isSettled(with container: ObservedContainer) -> Bool {
        guard let desired, journal == nil, container.isMade(from: desired.specification), case .idle(let rest) = state
        else { return false }
        guard let task = container.task, task.isAlive else { return rest == .ended }
        return rest == .running(pid: task.pid)
    }

    /// Requests that the replica be running and up to date. `occasion` says why, and `token` identifies a caller that waits for
    /// the result. If the state machine is busy, the request is queued.
    package mutating func request(_ occasion: Occasion, _ token: Token? = nil) -> [SlotEffect] {
        let tokens = token.map { [$0] } ?? []
        guard desired != nil else { return resolve(tokens, nil) }
        switch state {
        case .busy(var activity):
            activity.next.occasion = max(activity.next.occasion ?? occasion, occasion)
            activity.next.tokens += tokens
            state = .busy(activity)
            return []
        case .idle(let rest): return run(occasion, rest, tokens)
        }
    }

    /// Requests a restart of the replica's process.
    mutating func requestRestart(_ token: Token? = nil) -> [SlotEffect] {
        let tokens = token.map { [$0] } ?? []
        guard desired != nil else { return resolve(tokens, nil) }
        switch state {
        case .busy(var activity):
            activity.next.isRestart = true
            activity.next.tokens += tokens
            state = .busy(activity)
            return []
        case .idle(let rest): return restart(rest, tokens)
        }
    }

    /// Stops the replica's process, if it has one, and shows `reason` in its status. The state machine then tries to start the
    /// replica again, which succeeds only once its lease and volumes are available.
    mutating func requestStop(because reason: String) -> [SlotEffect] {
        switch state {
        case .busy: requestRestart()
        case .idle(.running(let pid)): stop(pid, because: reason)
        case .idle: []
        }
    }

    /// Requests the removal of a replica that is no longer assigned to this node.
    mutating func requestRemoval(_ token: Token? = nil) -> [SlotEffect] {
        let tokens = token.map { [$0] } ?? []
        guard desired == nil else { return resolve(tokens, nil) }
        if isShown { show(.deleting) }
        switch state {
        case .busy(var activity):
            if case .removal = activity.work {
                activity.tokens += tokens
                state = .busy(activity)
                return []
            }
            activity.next.isRemoval = true
            activity.next.removalTokens += tokens
            state = .busy(activity)
            return []
        case .idle(.removalFailed(_, let delay)): return remove(tokens, delay: delay)
        case .idle: return remove(tokens)
        }
    }

    /// Handles a resync, the periodic comparison with containerd. `container` is the replica's container, or nil if none
    /// exists.
    ///
    /// - Parameters:
    ///   - ending: How the process exited; nil if it has not exited, or if ``needsExitStatus`` is false.
    ///   - past: The replica's last status in the store, used to restore restart counts after a daemon restart.
    package mutating func passed(
        _ container: ObservedContainer?,
        _ ending: SlotExit?,
        past: PreviousSlotStatus? = nil,
        now: SlotTime
    ) -> [SlotEffect] {
        guard case .idle(let rest) = state else { return [] }
        guard let desired else {
            if case .removalFailed = rest { return [] }
            return requestRemoval()
        }
        if case .backingOff = rest { return [] }
        if let container, !container.isMade(from: desired.specification) { return request(.noticed) }
        if journal == nil {
            if let task = container?.task, task.isAlive {
                return rest == .running(pid: task.pid) ? [] : request(.noticed)
            }
            // The process was believed to be running, but containerd has no live task. The exit event was missed, so handle the
            // exit now.
            if case .running(let pid) = rest {
                return [.probe(pid: pid, ending ?? SlotExit(status: nil, words: Self.unknownExit))]
            }
        }
        if rest == .ended { return [] }
        if journal == nil, rest == .waiting, !wasStopped, let container {
            status.endedPID = container.task?.pid ?? 0
            if let past, tracker == nil {
                (status.restarts, status.restartsInARow) = (past.restarts, past.restartsInARow)
                // A replica that had stopped permanently stays stopped. After a host reboot (the container then has no task), it
                // starts again if its policy is `always`, or if it is a server that may have exited because of the shutdown.
                let service = desired.slot.service
                let returns = service.restart.condition == .always || service.isRestartedServer && !past.hasFailed
                if past.isOver, container.task != nil || !returns {
                    show(past.hasFailed ? .failed : .stopped, past.reason, isOver: true)
                    status.output = past.output
                    state = .idle(.ended)
                    return []
                }
                tracker = past.tracker(desired.slot.service.restart)
                // Resume the restart delay only after a daemon restart. After a host reboot, the container has no task and
                // starts without a delay.
                if container.task != nil, let effects = resume(from: past, ending, now) { return effects }
            }
            if isOver(desired.slot, container, ending, now) { return [] }
        }
        // A journal entry means that a daemon crash interrupted the replica's start. Restore the restart counts from the last
        // reported status, so that the crash does not reset them.
        if journal != nil, rest == .waiting, tracker == nil, let past, past.specification == desired.specification {
            tracker = past.tracker(desired.slot.service.restart)
        }
        return request(.noticed)
    }

    /// After a daemon restart, continues a restart delay that was in progress, or applies the restart policy to a process that
    /// exited while the daemon was down. Returns nil if neither applies.
    private mutating func resume(from past: PreviousSlotStatus, _ ending: SlotExit?, _ now: SlotTime) -> [SlotEffect]? {
        let (wait, didOverflow) = past.nextTry.subtractingReportingOverflow(now.seconds)
        if !didOverflow, wait > 0, let limit = desired?.slot.service.restart.maxDelay {
            let timer = newTimer()
            state = .idle(.backingOff(timer: timer))
            show(.restarting, past.reason)
            status.exitStatus = ending?.status
            (status.output, status.nextTry) = (past.output, past.nextTry)
            return [.startTimer(timer, at: now.instant + min(.seconds(wait), limit))]
        }
        guard let run = past.run, let ending else { return nil }
        tracker?.started(at: now.instant - run)
        let (rest, effects) = decide(ending, now)
        state = .idle(rest)
        return effects
    }

    static let unknownExit = "with an unknown status"

    /// Returns true, and marks the replica as ended, if its process exited before this daemon started and the restart policy
    /// forbids a restart.
    private mutating func isOver(
        _ slot: Slot,
        _ container: ObservedContainer,
        _ ending: SlotExit?,
        _ now: SlotTime
    ) -> Bool {
        guard let task = container.task else {
            guard slot.service.restart.condition == .never else { return false }
            let reason: String = "its node went down before it had finished; to run it again: \(Remedy("restart", id))"
            show(.failed, reason, isOver: true)
            state = .idle(.ended)
            return true
        }
        var tracker = RestartTracker<Instant>(policy: slot.service.restart)
        guard case .leave(let why) = tracker.exited(.init(status: task.exitStatus), at: now.instant) else {
            return false
        }
        let reason = "exited \(ending?.words ?? Self.unknownExit); \(why)"
        show(task.exitStatus == 0 ? .stopped : .failed, reason, isOver: true)
        state = .idle(.ended)
        return true
    }

    /// Handles an exit event from containerd.
    package mutating func exited(_ ending: SlotExit) -> [SlotEffect] {
        switch state {
        case .idle(.running(let pid)): return [.probe(pid: pid, ending)]
        case .idle: return []
        case .busy(var activity):
            guard case .up(let run, let step) = activity.work else { return [] }
            switch step {
            case .observing:
                if case .running(let pid) = run.rest { return [.probe(pid: pid, ending)] }
            // The exit event may be about the process that is being started. Save the event, and check it once the start has
            // finished.
            case .starting(let isNew, _): activity.work = .up(run, .starting(isNew: isNew, exit: ending))
            case .finishing(let running, let isAdopted, _):
                activity.work = .up(run, .finishing(running, isAdopted: isAdopted, exit: ending))
            default: break
            }
            state = .busy(activity)
            return []
        }
    }

    /// Handles the exit of the process `pid`, after the reconciler has confirmed that the process is gone.
    mutating func processEnded(pid: UInt32, _ ending: SlotExit, now: SlotTime) -> [SlotEffect] {
        switch state {
        case .idle(.running(pid)):
            let (rest, effects) = decide(ending, now)
            state = .idle(rest)
            return effects
        case .busy(var activity):
            guard case .up(var run, .observing) = activity.work, run.rest == .running(pid: pid) else { return [] }
            let (rest, effects) = decide(ending, now)
            run.rest = rest
            activity.work = .up(run, .observing)
            state = .busy(activity)
            return effects
        default: return []
        }
    }

    mutating func timerFired(_ timer: Int, now: SlotTime) -> [SlotEffect] {
        if checks?.restart?.timer == timer { return restartUnhealthy(now) }
        switch state {
        case .idle(.backingOff(timer)): return request(.due)
        case .idle(.removalFailed(timer, _)): return requestRemoval()
        case .busy(var activity):
            // The restart timer fired while the state machine was busy. Record that: the timer fires only once, so a replica
            // that goes back to waiting for it would never restart.
            guard case .up(let run, _) = activity.work, run.rest == .backingOff(timer: timer) else { return [] }
            activity.next.firedTimer = timer
            state = .busy(activity)
            return []
        default: return []
        }
    }

    /// Applies the restart policy after the process has exited. Returns the replica's next idle state (waiting to restart, or
    /// ended) and the effects to execute.
    mutating func decide(_ ending: SlotExit, _ now: SlotTime) -> (Rest, [SlotEffect]) {
        var effects: [SlotEffect] = [.withdraw]
        endChecks()
        guard let policy = desired?.slot.service.restart else { return (.waiting, effects) }
        let reason = "exited \(ending.words)"
        var tracker = tracker ?? RestartTracker(policy: policy)
        // An unknown exit status counts as a failure.
        let decision = tracker.exited(.init(status: ending.status ?? Self.unknownStatus), at: now.instant)
        self.tracker = tracker
        if status.pid > 0 { status.endedPID = status.pid }
        (status.pid, status.restarts, status.restartsInARow) = (0, tracker.restarts, tracker.restartsInARow)
        effects.append(.log(.processEnded(reason, decision)))
        switch decision {
        case .leave(let why):
            show(ending.status == 0 ? .stopped : .failed, "\(reason); \(why)", isOver: true)
            status.output = ending.output
            return (.ended, effects)
        case .restart(let moment):
            show(.restarting, reason)
            status.exitStatus = ending.status
            status.output = ending.output
            status.nextTry = now.seconds + (moment - now.instant).components.seconds
            let timer = newTimer()
            return (.backingOff(timer: timer), effects + [.startTimer(timer, at: moment)])
        }
    }

    static let unknownStatus: UInt32 = 255
}

extension PreviousSlotStatus {
    /// A tracker that continues from the reported restart counts.
    fileprivate func tracker(_ policy: RestartPolicy) -> RestartTracker<ContinuousClock.Instant> {
        RestartTracker(policy: policy, restartsInARow: restartsInARow, restarts: restarts)
    }
}
