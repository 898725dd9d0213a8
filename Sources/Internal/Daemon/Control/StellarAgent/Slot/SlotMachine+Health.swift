import StellarCore
import StellarPlanning
import StellarSystem

/// The state of a replica's health check that survives restarts of the replica and of the daemon.
struct PastCheck: Sendable, Hashable {
    var standing = CheckStanding.enforced
    /// Whether the replica was reported as unhealthy without ever having passed the check.
    var wasNeverHealthy = false
    /// See ``SlotStatus/isAnswering``.
    var isAnswering = false
}

extension PastCheck {
    /// - Parameter check: The replica's current check. A waiver applies only to the check that it was given for.
    init(_ status: ReplicaStatus, check: HealthCheck?) {
        let isWaived = status.isCheckWaived && status.failingCheck == check?.fingerprint
        standing = isWaived ? .waived : status.newCheck == nil ? .enforced : .onTrial
        wasNeverHealthy = status.wasNeverHealthy
        isAnswering = status.isAnswering
    }
}

/// Health checking. ``HealthTracker`` decides when a replica counts as healthy or unhealthy.
extension SlotMachine {
    /// The health check state of one process.
    struct Checks: Sendable {
        var pid: UInt32
        var tracker: HealthTracker<Instant>
        /// The id of the health check run that is scheduled or in progress. Results with any other id are stale.
        var number: Int
        /// The restart that is scheduled for an unhealthy replica: the id of its timer, and the restart counts to use once the
        /// restart happens. nil if no restart is scheduled.
        var restart: (timer: Int, tracker: RestartTracker<Instant>)?
        /// Says more about a check that fails, such as why the replica is not restarted.
        var note = ""
        /// The most recently reported check output.
        var output = ""

        var reason: String { [output, note].filter { !$0.isEmpty }.joined(separator: "; ") }
    }

    /// Starts health checks for a running process, unless the same checks are already running. The process keeps its last known
    /// health until a check result changes it.
    ///
    /// - Parameter wasServing: Whether this process has been getting requests. A new check does not end that, because it may
    ///   be the check that is wrong.
    package mutating func check(_ running: SlotRunner.Running, wasServing: Bool, _ now: SlotTime) -> [SlotEffect] {
        guard let check = running.check else {
            endChecks()
            status.failingCheck = nil
            return []
        }
        var previous = checks?.pid == running.pid ? checks : nil
        if previous?.tracker.check == check { return [] }
        // A result says nothing about another probe, so a deploy must wait for the new one.
        let wasNotReady = previous.map { $0.tracker.check.isReadinessOnly && !$0.tracker.isFinished } ?? false
        let startsOver =
            previous.map { $0.tracker.check.probe != check.probe || check.isReadinessOnly || wasNotReady } ?? false
        if startsOver {
            previous = nil
            status.healthReason = ""
            status.hasBeenHealthy = false
        }
        let known = previous?.tracker.health ?? (startsOver && !check.isReadinessOnly ? nil : running.health)
        if previous == nil, known == .healthy || known == .unhealthy && !running.pastCheck.wasNeverHealthy {
            status.hasBeenHealthy = true
        }
        let isWaived = (previous == nil ? running.pastCheck.standing : status.checkStanding) == .waived
        if previous == nil {
            status.isAnswering = running.pastCheck.isAnswering
            if isWaived { status.failingCheck = check.fingerprint }
            if status.failingCheck != check.fingerprint { status.failingCheck = nil }
        }
        let tracker = HealthTracker(check, start: now.instant, health: known ?? .starting)
        let number = newTimer()
        checks = Checks(pid: running.pid, tracker: tracker, number: number, output: previous?.output ?? "")
        status.health = tracker.health
        let isOnTrial =
            (wasServing || running.pastCheck.standing == .onTrial) && tracker.health != .healthy
            && !check.isReadinessOnly
        status.checkStanding = isWaived ? .waived : isOnTrial ? .onTrial : .enforced
        if status.checkStanding == .onTrial { status.hasBeenHealthy = false }
        guard !tracker.isFinished else { return [] }
        return [.check(number, check, running.address, at: now.instant)]
    }

    /// Stops the replica's health checks and clears its health. Called when the process has exited or is about to be stopped.
    mutating func endChecks() {
        guard checks != nil else { return }
        checks = nil
        status.checkStanding = .enforced
        status.isAnswering = false
        (status.health, status.healthReason) = (nil, "")
    }

    /// Whether the replica's port should be tried if its check fails. A new process first gets time to pass the check.
    func mayAnswer(_ now: SlotTime) -> Bool {
        guard let tracker = checks?.tracker, !tracker.check.isReadinessOnly else { return false }
        return status.checkStanding == .waived || status.isAnswering || tracker.health != .starting
            || tracker.isOverdue(now: now.instant)
    }

    /// Handles the result of a health check.
    ///
    /// - Parameter isAnswering: Whether the process accepts connections although the check has failed; see ``mayAnswer(_:)``.
    package mutating func checked(
        _ number: Int,
        _ finding: ProbeResult,
        isAnswering: Bool = false,
        now: SlotTime
    ) -> [SlotEffect] {
        guard var checks, checks.number == number else { return [] }
        let before = checks.tracker.health
        let wasAnswering = status.isAnswering
        var reason = ""
        if finding != .unknown { status.hasUnusableCheck = false }
        switch finding {
        case .healthy:
            checks.tracker.checked(isHealthy: true, now: now.instant)
            status.hasBeenHealthy = true
            status.checkStanding = .enforced
            status.failingCheck = nil
        case .unhealthy(let words):
            checks.tracker.checked(isHealthy: false, now: now.instant)
            reason = words
        case .wrongAddress(let words):
            checks.tracker.foundWrongAddress(now: now.instant)
            status.hasUnusableCheck = true
            reason = words
        case .missingProgram(let words, let isListening):
            checks.tracker.foundMissingProgram(isListening: isListening, now: now.instant)
            status.hasUnusableCheck = true
            reason =
                "the image lacks a program that the check calls (\(words)). Install it, or change or disable the check"
        case .unknown: break
        }
        checks.number = newTimer()
        let health = checks.tracker.health
        if health == .healthy { (checks.restart, checks.note) = (nil, "") }
        if finding != .unknown { status.isAnswering = isAnswering && health != .healthy }
        if !status.hasBeenHealthy, !checks.tracker.check.isReadinessOnly {
            if health == .unhealthy { status.failingCheck = checks.tracker.check.fingerprint }
            if desired?.slot.service.healthCheck == nil { checks.note = Self.imageCheckNote }
        }
        // A failing check's output may differ on every run, and each status change is replicated to all nodes. To limit that
        // traffic, update the reported output only after 1, 2, 4, 8 … failures. A readiness check's output rarely changes.
        let isDue = checks.tracker.check.isReadinessOnly || checks.tracker.failures.nonzeroBitCount == 1
        let isNews = health != .healthy && !reason.isEmpty && isDue
        if health != before || isNews {
            checks.output = reason
            status.healthReason = checks.reason
        }
        self.checks = checks
        let next = now.instant + checks.tracker.pause
        let probe = SlotEffect.check(checks.number, checks.tracker.check, status.address, at: next)
        let again = checks.tracker.isFinished ? [] : [probe]
        status.health = health
        var effects: [SlotEffect] = health == before ? [] : [.log(.healthChanged(health, reason))]
        if health != before || status.isAnswering != wasAnswering { effects.append(.serve(status.isServing)) }
        return effects + again + (health == .unhealthy ? planRestart(now) : [])
    }

    private static let imageCheckNote =
        "this check is the image's HEALTHCHECK. To turn it off, set \"healthcheck: {disable: true}\" "
        + "(\"health_check: {type: none}\" in an app file)"

    /// Schedules the restart of an unhealthy replica, if its service asks for that. The delay, during which the replica may still
    /// recover, doubles with each restart.
    ///
    /// If the check has never passed, it is wrong, or the process is still starting or waits for its peers. A restart helps with
    /// none of these.
    private mutating func planRestart(_ now: SlotTime) -> [SlotEffect] {
        guard let service = desired?.slot.service, service.restartsUnhealthy, status.hasBeenHealthy,
            checks?.restart == nil, checks?.tracker.check.isReadinessOnly != true
        else { return [] }
        var tracker = tracker ?? RestartTracker(policy: service.restart)
        switch tracker.exited(.init(status: Self.unknownStatus), at: now.instant) {
        case .leave(let why):
            checks?.note = "it will not be restarted: \(why)"
            status.healthReason = checks?.reason ?? ""
            return []
        case .restart(let moment):
            let timer = newTimer()
            checks?.restart = (timer, tracker)
            return [.startTimer(timer, at: moment)]
        }
    }

    /// Restarts a replica that did not recover in time.
    mutating func restartUnhealthy(_ now: SlotTime) -> [SlotEffect] {
        guard let (timer, tracker) = checks?.restart, desired?.slot.service.restartsUnhealthy == true else {
            checks?.restart = nil
            return []
        }
        guard case .idle(let rest) = state else {
            // The state machine is busy with another operation, which may stop the process anyway. Retry the restart shortly.
            return [.startTimer(timer, at: now.instant + Self.backoff.first)]
        }
        self.tracker = tracker
        (status.restarts, status.restartsInARow) = (tracker.restarts, tracker.restartsInARow)
        return restart(rest, [], because: "it was unhealthy: \(status.healthReason)")
    }
}
