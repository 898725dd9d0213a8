import StellarCore
import StellarInvariants
package import StellarPlanning
package import StellarState
import StellarSystem

/// The transitions between the steps of an activity.
extension SlotMachine {
    // MARK: Starting an activity

    package mutating func run(_ occasion: Occasion, _ rest: Rest, _ tokens: [Token]) -> [SlotEffect] {
        guard let desired else { return resolve(tokens, nil) }
        let run = Run(desired: desired, occasion: occasion, rest: rest, journal: journal)
        return observe(run, Activity(work: .up(run, .observing), tokens: tokens))
    }

    package mutating func restart(_ rest: Rest, _ tokens: [Token], because reason: String? = nil) -> [SlotEffect] {
        guard let desired else { return resolve(tokens, nil) }
        var run = Run(desired: desired, occasion: .requested, rest: rest, journal: journal, isRestart: true)
        run.reason = reason
        return beginRestart(run, Activity(work: .up(run, .beginningRestart), tokens: tokens))
    }

    private mutating func beginRestart(_ run: Run, _ activity: Activity) -> [SlotEffect] {
        // Journal the restart before stopping the process. If the journal cannot be written (on a full disk, for example), the
        // restart fails and the process keeps running.
        if journal == nil { return perform(.begin(.create), .up(run, .beginningRestart), activity) }
        return stop(run, activity)
    }

    /// Stops the process without writing a journal entry first, so that a full disk cannot prevent the stop. The state machine
    /// then tries to start the replica again.
    package mutating func stop(_ pid: UInt32, because reason: String) -> [SlotEffect] {
        guard let desired else { return [] }
        var run = Run(desired: desired, occasion: .due, rest: .running(pid: pid), journal: journal, isRestart: true)
        run.reason = reason
        return stop(run, Activity(work: .up(run, .stopping), tokens: []))
    }

    /// Begins removing the replica from this node. `tokens` identify the callers that wait for the result.
    ///
    /// - Parameter delay: How long the state machine waited before this retry; zero for the first attempt.
    package mutating func remove(_ tokens: [Token], delay: Duration = .zero) -> [SlotEffect] {
        endChecks()
        let work = Work.removal(.removing(delay: delay))
        return [.withdraw] + report(tokens, .deleting)
            + perform(.remove(grace: former?.stopGracePeriod), work, Activity(work: work, tokens: tokens))
    }

    // MARK: Results

    /// Handles the result of the current step.
    mutating func stepped(_ result: SlotStepResult, now: SlotTime) -> [SlotEffect] {
        guard case .busy(let activity) = state else {
            invariantFailure("\(id): a result without a step")
            return []
        }
        if case .stopping(let failure) = result { return halt(failure, activity) }
        switch activity.work {
        case .removal(let step): return stepped(result, step, activity, now)
        case .up(let run, let step):
            if case .failed(let failure) = result { return failed(failure, run, step, activity) }
            return stepped(result, run, step, activity, now)
        }
    }

    private mutating func stepped(
        _ result: SlotStepResult,
        _ run: Run,
        _ step: UpStep,
        _ activity: Activity,
        _ now: SlotTime
    ) -> [SlotEffect] {
        switch (step, result) {
        case (.beginningRestart, .done):
            journal = .create
            return stop(run, activity)
        case (.stopping, .done):
            // The process was stopped on purpose, so clear its pid and continue without applying the restart policy.
            var run = run
            (run.rest, status.pid) = (.waiting, 0)
            return observe(run, activity)
        case (.abandoningRestart(let failure), .done):
            journal = nil
            return notUp(failure, run, activity)
        case (.observing, .observed(let observation)): return observed(observation, run, activity, now)
        case (.checkingImage(let plan), .image(isPresent: true)), (.pulling(let plan), .done):
            return hasImage(plan, run, activity)
        case (.checkingImage(let plan), .image(isPresent: false)):
            show(.pulling)
            return perform(.pull(run.desired.slot.service), .up(run, .pulling(plan)), activity)
        case (.clearing, .done) where desired?.specification != run.desired.specification:
            // The old process may take minutes to stop. A version that was cancelled meanwhile must not start.
            status.pid = 0
            return end(.waiting, run, activity, nil)
        case (.clearing, .done): return begin(run, isNew: true, activity)
        case (.beginning(let isNew), .done):
            journal = .create
            return start(run, isNew: isNew, activity)
        case (.starting(_, let exit), .started(let running)):
            return finish(run, running, isAdopted: false, exit, activity, now)
        case (.starting(_, let exit), .ended(let failure, let ending)):
            // The process exited right after it started. Only clear the journal entry: the container is kept, so that its log
            // stays readable and the next start can reuse it.
            return perform(.finish, .up(run, .finishingEnded(failure, exit ?? ending)), activity)
        case (.finishing(let running, let isAdopted, let exit), .done):
            journal = nil
            return isRunning(run, running, isAdopted: isAdopted, exit, activity, now)
        case (.finishingEnded(let failure, let ending), .done):
            journal = nil
            let (rest, effects) = decide(ending, now)
            let isNormal = ending.status == 0 && run.desired.slot.service.mayRecycle
            return effects + end(rest, run, activity, isNormal ? nil : failure)
        case (.undoing(let failure), .done):
            if journal == nil { return undone(failure, run, activity) }
            return perform(.finish, .up(run, .finishingUndone(failure)), activity)
        case (.finishingUndone(let failure), .done):
            journal = nil
            return undone(failure, run, activity)
        default:
            invariantFailure("\(id): \(result) is not a valid result of \(step)")
            return []
        }
    }

    private mutating func failed(
        _ failure: SlotFailure,
        _ run: Run,
        _ step: UpStep,
        _ activity: Activity
    ) -> [SlotEffect] {
        switch step {
        case .beginningRestart: return end(run.rest, run, activity, failure)
        case .stopping:
            // The stop failed, so abandon the restart, and clear the journal entry if this restart created it. The next resync
            // finds out whether the process is still running.
            if run.journal == nil { return perform(.finish, .up(run, .abandoningRestart(failure)), activity) }
            return notUp(failure, run, activity)
        case .abandoningRestart(let first): return notUp(first, run, activity)
        case .observing where failure.isInconclusive && status.state == .running:
            // A failed status would take a working replica out of routing. The next resync inspects it again.
            guard run.occasion == .noticed else { return end(.failed, run, activity, failure) }
            // The command does not need anything from this replica, so it does not fail either.
            let note = "left as it is, because its state is unknown: \(failure.reason)"
            return report(activity.tokens, .waiting, note) + end(.failed, run, activity, nil)
        case .observing, .checkingImage, .pulling, .clearing, .beginning, .finishingEnded,
            .finishing(_, isAdopted: true, _):
            return notUp(failure, run, activity)
        case .starting, .finishing:
            show(failure.isWaiting ? .waiting : .failed, failure.reason)
            endChecks()
            return [.withdraw] + perform(.remove(grace: .zero), .up(run, .undoing(failure)), activity)
        case .undoing(let first), .finishingUndone(let first):
            return [.log(.notUndone(failure))] + end(.failed, run, activity, first)
        }
    }

    private mutating func stepped(
        _ result: SlotStepResult,
        _ step: RemovalStep,
        _ activity: Activity,
        _ now: SlotTime
    ) -> [SlotEffect] {
        switch (step, result) {
        case (.removing(let delay), .done):
            if journal == nil { return removed(activity) }
            return perform(.finish, .removal(.finishing(delay: delay)), activity)
        case (.finishing, .done):
            journal = nil
            return removed(activity)
        case (.removing(let delay), .failed(let failure)), (.finishing(let delay), .failed(let failure)):
            return notRemoved(failure, activity, after: delay, now)
        default:
            invariantFailure("\(id): \(result) is not a valid result of \(step)")
            return []
        }
    }

    // MARK: Starting a replica

    private mutating func observe(_ run: Run, _ activity: Activity) -> [SlotEffect] {
        perform(.observe(run.desired.slot, isBegun: run.journal == .create), .up(run, .observing), activity)
    }

    /// Chooses the next step from the observed state.
    private mutating func observed(
        _ observation: SlotObservation,
        _ run: Run,
        _ activity: Activity,
        _ now: SlotTime
    ) -> [SlotEffect] {
        let service = run.desired.slot.service
        var plan = SlotPlan.plan(
            wanted: run.desired.specification,
            observed: observation.container,
            isAttached: observation.isAttached,
            journal: run.journal
        )
        if plan == .restart || plan == .bringUp, run.occasion == .noticed, run.rest.staysDown {
            return end(run.rest, run, activity, nil)
        }
        // The process has completed, but the event of its exit has not arrived yet.
        if plan == .restart, run.occasion == .noticed, service.restart.condition != .always,
            let task = observation.container?.task, task.status == .stopped, task.exitStatus == 0,
            run.rest == .running(pid: task.pid)
        {
            return end(run.rest, run, activity, nil) + [
                .probe(pid: task.pid, SlotExit(status: 0, words: "with status 0"))
            ]
        }
        if plan == .bringUp, run.occasion == .noticed, observation.hasCompleted {
            return finish(run, SlotRunner.Running(pid: 0, isDone: true), isAdopted: false, nil, activity, now)
        }
        // Recreate a networked container that has no allocated IP address. That happens if its old address is outside the
        // node's current subnet, or now belongs to another container.
        if plan == .adopt || plan == .restart, service.network, observation.address == nil { plan = .replace }
        if observation.hasStaleNetwork { plan = .replace }
        switch plan {
        case .nothing, .remove: return end(run.rest, run, activity, nil)
        case .adopt where observation.isInOldNamespace:
            var run = run
            run.isRestart = true
            return beginRestart(run, activity)
        case .adopt:
            let pid = observation.container?.task?.pid ?? 0
            let running = SlotRunner.Running(
                pid: pid,
                address: observation.address,
                startedAt: observation.startedAt,
                restarts: observation.restarts,
                restartsInARow: observation.restartsInARow,
                check: observation.check,
                health: observation.health,
                pastCheck: observation.pastCheck
            )
            return finish(run, running, isAdopted: true, nil, activity, now)
        case .bringUp, .replace: return perform(.checkImage(service), .up(run, .checkingImage(plan)), activity)
        case .restart: return begin(run, isNew: false, activity)
        }
    }

    private mutating func hasImage(_ plan: SlotPlan, _ run: Run, _ activity: Activity) -> [SlotEffect] {
        status.hasBeenHealthy = false
        forgetExit()
        guard plan == .replace else { return begin(run, isNew: true, activity) }
        show(.creating)
        endChecks()
        let grace = run.desired.slot.service.stopGracePeriod
        return [.withdraw] + perform(.tearDown(grace: grace), .up(run, .clearing), activity)
    }

    private mutating func begin(_ run: Run, isNew: Bool, _ activity: Activity) -> [SlotEffect] {
        // Each resync retries a blocked start. The status must still say what the replica is waiting for.
        let isBlocked = run.occasion == .noticed && status.state == .waiting && !status.reason.isEmpty
        if !isBlocked { show(.creating) }
        // The journal tells the next daemon to finish an interrupted start. No new entry is needed if it already says `create`, or if
        // a replacement is journaled and this is the new container.
        if journal == .create || (isNew && journal != nil) { return start(run, isNew: isNew, activity) }
        return perform(.begin(.create), .up(run, .beginning(isNew: isNew)), activity)
    }

    private mutating func start(_ run: Run, isNew: Bool, _ activity: Activity) -> [SlotEffect] {
        perform(.start(run.desired.slot, isNew: isNew), .up(run, .starting(isNew: isNew, exit: nil)), activity)
    }

    private mutating func finish(
        _ run: Run,
        _ running: SlotRunner.Running,
        isAdopted: Bool,
        _ exit: SlotExit?,
        _ activity: Activity,
        _ now: SlotTime
    ) -> [SlotEffect] {
        if journal == nil { return isRunning(run, running, isAdopted: isAdopted, exit, activity, now) }
        return perform(.finish, .up(run, .finishing(running, isAdopted: isAdopted, exit: exit)), activity)
    }

    private mutating func isRunning(
        _ run: Run,
        _ running: SlotRunner.Running,
        isAdopted: Bool,
        _ exit: SlotExit?,
        _ activity: Activity,
        _ now: SlotTime
    ) -> [SlotEffect] {
        let since = running.startedAt ?? now.seconds
        let wasServing = isAdopted && status.pid == running.pid && status.isServing
        var tracker =
            tracker
            ?? RestartTracker(
                policy: run.desired.slot.service.restart,
                restartsInARow: running.restartsInARow,
                restarts: running.restarts
            )
        let (age, didOverflow) = now.seconds.subtractingReportingOverflow(since)
        tracker.started(at: now.instant - .seconds(didOverflow ? 0 : min(max(age, 0), Self.longestAge)))
        self.tracker = tracker
        (status.restarts, status.restartsInARow) = (tracker.restarts, tracker.restartsInARow)
        if running.isDone { show(.stopped, "completed successfully", isOver: true) } else { show(.running) }
        (status.address, status.pid, status.startedAt) = (running.address, running.pid, since)
        let reported = isAdopted ? report(activity.tokens, .running) : []
        guard !running.isDone else { return reported + end(.ended, run, activity, nil) }
        let checks = check(running, wasServing: wasServing, now)
        let published = running.address.map { SlotEffect.publish(run.desired.slot, $0, since: since) }
        let ended = exit.map { SlotEffect.probe(pid: running.pid, $0) }
        return reported + [published].compactMap { $0 } + checks + end(.running(pid: running.pid), run, activity, nil)
            + [ended].compactMap { $0 }
    }

    /// The maximum process uptime passed to the restart tracker, in seconds. Every restart policy treats a process as stable
    /// after a day, so longer uptimes make no difference.
    private static let longestAge: Int64 = 86_400

    // MARK: Failed starts and stops

    private mutating func notUp(_ failure: SlotFailure, _ run: Run, _ activity: Activity) -> [SlotEffect] {
        show(failure.isWaiting ? .waiting : .failed, failure.reason)
        return end(.failed, run, activity, failure)
    }

    private mutating func undone(_ failure: SlotFailure, _ run: Run, _ activity: Activity) -> [SlotEffect] {
        tracker = nil
        return end(.failed, run, activity, failure)
    }

    private mutating func stop(_ run: Run, _ activity: Activity) -> [SlotEffect] {
        // A restart without a `reason` was requested by a user, and resets the restart counts.
        if run.reason == nil { tracker = nil }
        forgetExit()
        if status.pid > 0 { status.endedPID = status.pid }
        // Change the status from running before the process is stopped, so that its exit does not look like a crash.
        if let reason = run.reason { show(.restarting, reason) } else { show(.starting) }
        endChecks()
        let grace = run.desired.slot.service.stopGracePeriod
        return [.withdraw] + report(activity.tokens, .restarting)
            + perform(.stop(grace: grace), .up(run, .stopping), activity)
    }

    // MARK: Removal

    private mutating func removed(_ activity: Activity) -> [SlotEffect] {
        tracker = nil
        state = .idle(.waiting)
        let effects =
            report(activity.tokens, .removed) + resolve(activity.tokens, nil) + begin(activity.next, .waiting)
        return desired == nil && isIdle ? effects + [.forget] : effects
    }

    /// The retry delays after a failed removal, up to the resync period.
    static let backoff = Backoff(from: .milliseconds(500), to: Reconciler.period)

    private mutating func notRemoved(
        _ failure: SlotFailure,
        _ activity: Activity,
        after delay: Duration,
        _ now: SlotTime
    ) -> [SlotEffect] {
        guard desired == nil else {
            state = .idle(.failed)
            return resolve(activity.tokens, nil) + begin(activity.next, .failed)
        }
        let longer = Self.backoff.delay(after: delay)
        let timer = newTimer()
        state = .idle(.removalFailed(timer: timer, delay: longer))
        return [.log(.notRemoved(failure))] + report(activity.tokens, .deleting, failure.reason)
            + [.startTimer(timer, at: now.instant + longer)] + resolve(activity.tokens, failure)
            + resolve(activity.next.tokens, nil)
    }

    // MARK: Finishing an activity

    /// Ends a start attempt, successful or not, and begins the requests that were queued meanwhile.
    private mutating func end(
        _ rest: Rest,
        _ run: Run,
        _ activity: Activity,
        _ failure: SlotFailure?
    ) -> [SlotEffect] {
        // A deploy may have changed the replica's spec during this start attempt. If so, go back to waiting: that deploy sends
        // its own request to start the new spec.
        let isCurrent = desired?.specification == run.desired.specification
        if !isCurrent, desired != nil { show(.waiting) }
        state = .idle(isCurrent ? rest : .waiting)
        var effects: [SlotEffect] = []
        if let failure, run.isRestart || desired?.slot == run.desired.slot {
            effects += report(activity.tokens, .failed, failure.reason, log: failure.log)
            effects += resolve(activity.tokens, failure)
            if activity.tokens.isEmpty { effects.append(.log(.didNotRun(failure))) }
        } else {
            effects += resolve(activity.tokens, nil)
        }
        return effects + begin(activity.next, isCurrent ? rest : .waiting)
    }

    /// Abandons the current activity and fails all waiting requests, because the daemon is shutting down. The journaled
    /// operation is finished when the daemon starts again.
    private mutating func halt(_ failure: SlotFailure, _ activity: Activity) -> [SlotEffect] {
        // A status of `failed` would outlast this daemon, and roll back a deploy.
        if desired != nil { show(.waiting) }
        state = .idle(.failed)
        return resolve(activity.tokens + activity.next.tokens + activity.next.removalTokens, failure)
    }

    private mutating func begin(_ requests: Requests, _ rest: Rest) -> [SlotEffect] {
        guard desired != nil else {
            let effects = resolve(requests.tokens, nil)
            return requests.isRemoval ? effects + remove(requests.removalTokens) : effects
        }
        let effects = resolve(requests.removalTokens, nil)
        if requests.isRestart { return effects + restart(rest, requests.tokens) }
        let isDue = requests.firedTimer.map { rest == .backingOff(timer: $0) } ?? false
        let occasion = isDue ? max(requests.occasion ?? .due, .due) : requests.occasion
        return occasion.map { effects + run($0, rest, requests.tokens) } ?? effects
    }

    private mutating func perform(_ step: SlotStep, _ work: Work, _ activity: Activity) -> [SlotEffect] {
        var activity = activity
        activity.work = work
        state = .busy(activity)
        return [.perform(step, activity.tokens)]
    }

    package func resolve(_ tokens: [Token], _ failure: SlotFailure?) -> [SlotEffect] {
        tokens.isEmpty ? [] : [.resolve(tokens, failure)]
    }

    private func report(
        _ tokens: [Token],
        _ state: SlotState,
        _ message: String = "",
        log: [String] = []
    ) -> [SlotEffect] {
        tokens.isEmpty ? [] : [.report(tokens, SlotProgress(id: id, state: state, message: message, log: log))]
    }
}

extension SlotMachine.Rest {
    /// Whether the process has exited and must not be started now, either permanently or until its backoff ends.
    var staysDown: Bool {
        switch self {
        case .ended, .backingOff: true
        case .waiting, .running, .failed, .removalFailed: false
        }
    }
}
