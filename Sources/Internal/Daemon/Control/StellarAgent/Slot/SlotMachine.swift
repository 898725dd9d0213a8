package import StellarCore
package import StellarPlanning
package import StellarState
import StellarSystem

/// A pure state machine that manages one replica (a "slot") on this node.
///
/// Its events are spec changes, observations, step results and user requests. It returns ``SlotEffect``s, which
/// ``Reconciler`` executes. Only one step runs at a time, and requests that arrive meanwhile are queued, so no locking
/// is needed.
///
///     idle(waiting) ──request──▶ observing ─▶ image ─▶ pull ─▶ clear ─▶ journal ─▶ start ─▶ finish ─▶ idle(running)
///                                    │ already up to date                                                   │ exit
///                                    └──────────────────────────▶ finish ─▶ idle(running)                   ▼
///     idle(ended) ◀── the restart policy gives up ───────────────────────────────────────────────── idle(backingOff)
///
/// ``status`` is derived from the state and shown to users. Only its process id is used for decisions.
package struct SlotMachine: Sendable {
    package typealias Instant = ContinuousClock.Instant
    /// Identifies a request whose caller is waiting for the result.
    package typealias Token = Int

    package let id: ContainerID
    /// The spec that this replica should run with; nil if the replica should not be on this node.
    package private(set) var desired: DesiredSlot?
    /// The unfinished operation recorded in the journal.
    package var journal: SlotOperation?
    package var state = State.idle(.waiting)
    package var status = SlotStatus() {
        didSet { isShown = true }
    }
    /// Whether the replica's status is published to users. False for a leftover container that is only being cleaned up.
    package private(set) var isShown = false
    /// The service that the replica belonged to before it was unassigned from this node. Used during removal, for example for
    /// the stop grace period. nil if the replica was unassigned before the daemon started.
    package private(set) var former: Service?
    var tracker: RestartTracker<Instant>?
    /// The health check state; nil if the replica has no health check or is not running.
    var checks: Checks?
    /// The endpoint that was removed from DNS and must be drained before the process is stopped.
    var withdrawn: Replica?
    /// The command that gave the replica its current container spec.
    var introducedBy: AppVersion.Write?
    /// Whether `stop` has kept a container for the replica, whose process has therefore not ended by itself.
    var wasStopped: Bool = false
    private var lastTimer: Int

    /// - Parameter generation: Must differ for each state machine of the same replica, so that their timer ids do not
    ///   collide.
    package init(id: ContainerID, generation: Int = 0) {
        self.id = id
        lastTimer = generation << 32
    }

    /// Whether the replica is believed to have a running process.
    var hasProcess: Bool { status.pid > 0 }

    /// Whether the replica is still waiting for its first start attempt with the current spec, and has no journal entry
    /// and no stopped container.
    package var isNew: Bool {
        if case .idle(.waiting) = state { journal == nil && !wasStopped } else { false }
    }

    package enum State: Sendable {
        case idle(Rest)
        case busy(Activity)
    }

    /// The state of a replica while its state machine is idle, with no step in progress.
    package enum Rest: Sendable, Hashable {
        /// The container has not been inspected yet, or is out of date.
        case waiting
        case running(pid: UInt32)
        /// The process exited, and restarts when the timer fires.
        case backingOff(timer: Int)
        /// The process exited permanently: it completed, or used up its restarts.
        case ended
        /// The replica could not be started. The next resync tries again.
        case failed
        /// The removal failed, and is retried when the timer fires. The delay grows with each attempt.
        case removalFailed(timer: Int, delay: Duration)
    }

    /// A sequence of steps that ends with the replica being idle again.
    package struct Activity: Sendable {
        package var work: Work
        /// The requests waiting for this activity's result.
        package var tokens: [Token]
        /// The requests that arrived during this activity.
        package var next = Requests()
    }

    package enum Work: Sendable {
        case up(Run, UpStep)
        case removal(RemovalStep)
    }

    /// The current step of starting a replica, with the data that later steps need.
    package enum UpStep: Sendable, Hashable {
        /// Journaling a restart, before the process is stopped.
        case beginningRestart
        case stopping
        case abandoningRestart(SlotFailure)
        case observing
        case checkingImage(SlotPlan)
        case pulling(SlotPlan)
        /// Removing the outdated or incomplete container.
        case clearing
        case beginning(isNew: Bool)
        case starting(isNew: Bool, exit: SlotExit?)
        case finishing(SlotRunner.Running, isAdopted: Bool, exit: SlotExit?)
        /// Clearing the journal after the process exited during its startup check.
        case finishingEnded(SlotFailure, SlotExit)
        /// Removing a partly created container.
        case undoing(SlotFailure)
        case finishingUndone(SlotFailure)
    }

    package enum RemovalStep: Sendable, Hashable {
        /// Removing the container. `delay` is the wait that preceded this attempt; zero for the first attempt.
        case removing(delay: Duration)
        case finishing(delay: Duration)
    }

    /// One attempt to start the replica.
    package struct Run: Sendable, Hashable {
        /// The replica's spec when this start attempt began. If the spec changes meanwhile, a later attempt applies the change.
        package var desired: DesiredSlot
        package var occasion: Occasion
        /// The replica's state before this start attempt, such as running or waiting out a restart delay.
        var rest: Rest
        /// The replica's unfinished operation in the journal when this start attempt began, if any.
        package var journal: SlotOperation?
        /// Whether this attempt is a restart, which first stops the running process even if that process is healthy.
        var isRestart = false
        /// For a restart, the reason shown in the replica's status; nil if a user requested the restart.
        package var reason: String?
    }

    /// Requests queued until the current activity ends.
    package struct Requests: Sendable {
        /// The highest-priority reason among the queued requests to start the replica; nil if no start is queued.
        package var occasion: Occasion?
        /// The id of a restart timer that fired while the state machine was busy. The restart happens afterwards, if the
        /// replica is still waiting for that timer.
        var firedTimer: Int?
        var isRestart = false
        package var tokens: [Token] = []
        var isRemoval = false
        var removalTokens: [Token] = []
    }
}

/// A replica and the hash of the spec that its container should be created from.
package struct DesiredSlot: Sendable, Hashable {
    package var slot: Slot
    package var specification: SpecificationHash

    init(_ slot: Slot, specification: SpecificationHash? = nil) {
        self.slot = slot
        self.specification = specification ?? SpecificationHash(of: slot.service)
    }
}

/// The status that this node reported for a replica before the daemon restarted.
package struct PreviousSlotStatus: Sendable, Hashable {
    /// Whether the process had exited and was not going to be restarted.
    package var isOver: Bool
    var hasFailed: Bool
    var restartsInARow: Int
    package var restarts: Int
    package var reason: String
    /// The last lines of the process's output.
    package var output: [String]
    /// When the next restart was due, in seconds since 1970; 0 if none was scheduled.
    package var nextTry: Int64
    /// How long the process ran, if it exited after this status was reported. nil if it did not, or if the duration is unknown.
    package var run: Duration?
    /// The hash of the container's spec, if known.
    package var specification: SpecificationHash?
}

/// How a process exited.
package struct SlotExit: Sendable, Hashable {
    /// The exit status, if known.
    package var status: UInt32?
    /// A phrase for messages, such as `with status 1`.
    package var words: String
    /// The last lines of the process's output.
    package var output: [String] = []
}

/// The current time, passed to the state machine with each event.
package struct SlotTime: Sendable {
    var instant: ContinuousClock.Instant
    /// Wall clock time in seconds since 1970, for status reports.
    package var seconds: Int64
}

extension SlotTime {
    init(_ clock: HostClock) {
        self.init(instant: clock.now, seconds: clock.unixSeconds)
    }
}

extension SlotMachine {
    var isIdle: Bool { if case .idle = state { true } else { false } }

    /// Whether an operation is in progress, or the replica is waiting for its first one.
    var isChanging: Bool { if case .idle(let rest) = state { rest == .waiting } else { true } }

    /// Whether the replica is no longer assigned to this node, or a removal waits for its current activity.
    var isLeaving: Bool {
        if case .busy(let activity) = state, activity.next.isRemoval { true } else { desired == nil }
    }

    /// Whether the process has exited permanently.
    var isAtRest: Bool { if case .idle(.ended) = state { true } else { false } }

    /// The spec with which a replica that has volumes has exited with status 0; nil if it has not, or will run again.
    var completionOnVolumes: SpecificationHash? {
        guard isAtRest, status.state == .stopped, desired?.slot.service.volumes.isEmpty == false else { return nil }
        return desired?.specification
    }

    /// Whether the next resync should supply the exit status of a stopped process, because the state machine has not handled
    /// that exit yet.
    var needsExitStatus: Bool {
        switch state {
        case .idle(.waiting), .idle(.running): true
        default: false
        }
    }

    /// Returns a unique timer id.
    mutating func newTimer() -> Int {
        lastTimer += 1
        return lastTimer
    }

    mutating func show(_ state: SlotState, _ reason: String = "", isOver: Bool = false) {
        (status.state, status.reason, status.isOver) = (state, reason, isOver)
        status.nextTry = 0
        // The last exit stays on record while the same container starts and runs again.
        if ![.creating, .starting, .running].contains(state) { forgetExit() }
    }

    mutating func forgetExit() {
        status.output = []
        status.exitStatus = nil
    }

    /// Sets the desired state after the app has changed.
    ///
    /// - Parameter new: nil if the replica is no longer assigned to this node.
    package mutating func apply(_ new: DesiredSlot?) -> [SlotEffect] {
        let old = desired
        desired = new
        switch (old, new) {
        case (nil, nil): return []
        case (nil, .some):
            status = SlotStatus()
            if isIdle { state = .idle(.waiting) }
            return []
        case (.some(let old), nil):
            former = old.slot.service
            wasStopped = false
            endChecks()
            return endPull
        case (.some(let old), .some(let new)):
            // A new version of the app was applied, so the replica's restart counts start again from zero.
            tracker = RestartTracker(policy: new.slot.service.restart)
            guard old.specification != new.specification else { return [] }
            // The spec changed, so show the replica as waiting until its container has been replaced.
            show(.waiting)
            if isIdle { state = .idle(.waiting) }
            return endPull
        }
    }

    /// The effect that cancels the image pull in progress, for use when the spec has changed. Empty if no pull is in progress.
    private var endPull: [SlotEffect] {
        if case .busy(let activity) = state, case .up(_, .pulling) = activity.work { [.endPull] } else { [] }
    }
}
