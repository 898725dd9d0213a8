package import StellarCore
package import StellarState
import StellarSystem

/// What this node does about one slot: a pure machine.
///
/// Events say what should run, what containerd has, what a step came to, and what people request; effects say what to do
/// about it (``SlotEffect``). At most one step is under way, so nothing else has to keep two of them apart: what is
/// requested meanwhile waits in the activity, and begins when that is over. ``Reconciler`` interprets the effects.
///
///     idle(waiting) ──request──▶ observing ─▶ image ─▶ pull ─▶ clear ─▶ journal ─▶ start ─▶ finish ─▶ idle(running)
///                                    │ it runs as it should                                                 │ exit
///                                    └──────────────────────────▶ finish ─▶ idle(running)                   ▼
///     idle(ended) ◀── its policy says so ──────────────────────────────────────────────────────── idle(backingOff)
///
/// ``status`` is what people see. It follows the state; no decision depends on it, except on the process that it names.
package struct SlotMachine: Sendable {
    package typealias Instant = ContinuousClock.Instant
    /// A request whose caller waits for the outcome.
    package typealias Token = Int

    package let id: ContainerID
    /// nil: nothing of the slot should be on this node.
    package private(set) var desired: DesiredSlot?
    /// What the disk says is begun and not finished.
    package var journal: SlotOperation?
    package var state = State.idle(.waiting)
    package var status = SlotStatus() {
        didSet { isShown = true }
    }
    /// People know of this slot. One that is only cleaned up was never an app's, as far as this daemon knows.
    package private(set) var isShown = false
    /// The service of a slot that is not to be here any more; nil where this daemon never knew it.
    package private(set) var former: Service?
    var tracker: RestartTracker<Instant>?
    /// The checks of its process; nil where nothing checks it, or it does not run.
    var checks: Checks?
    /// What had its names until just now, while its process has not been stopped yet.
    var withdrawn: Replica?
    /// How many requests wait until others of its app are gone.
    var waitsForOthers = 0
    private var lastTimer: Int

    /// - Parameter generation: Another one for each machine that the same slot has had, so that a timer of an earlier one is
    ///   not taken for its own.
    package init(id: ContainerID, generation: Int = 0) {
        self.id = id
        lastTimer = generation << 32
    }

    /// Its process runs, as far as this node knows.
    var hasProcess: Bool { status.pid > 0 }

    /// Nothing was ever begun for it here.
    package var isNew: Bool {
        if case .idle(.waiting) = state { journal == nil } else { false }
    }

    /// What a slot is, or is about to become.
    package enum State: Sendable {
        case idle(Rest)
        case busy(Activity)
    }

    /// What a slot is between two activities.
    package enum Rest: Sendable, Hashable {
        /// Nothing is known of it, or what is there is not what should be.
        case waiting
        case running(pid: UInt32)
        /// Its process ended, and is started again when the timer fires.
        case backingOff(timer: Int)
        /// Its process ended for good: it did its work, or failed as often as it may.
        case ended
        /// It could not be brought up. The next pass tries again.
        case failed
        /// It could not be removed, and is tried again when the timer fires, each time after a longer delay.
        case removalFailed(timer: Int, delay: Duration)
    }

    /// Steps that follow each other, until the slot is idle again.
    package struct Activity: Sendable {
        package var work: Work
        /// The requests that get the outcome.
        package var tokens: [Token]
        /// What was requested meanwhile.
        package var next = Requests()
    }

    package enum Work: Sendable {
        case up(Run, UpStep)
        case removal(RemovalStep)
    }

    /// The step of bringing a slot to run that is under way, with what the steps after it need.
    package enum UpStep: Sendable, Hashable {
        /// A restart is written down, and then the process is stopped.
        case beginningRestart
        case stopping
        case abandoningRestart(SlotFailure)
        case observing
        case checkingImage(SlotPlan)
        case pulling(SlotPlan)
        /// What is there of an earlier form goes.
        case clearing
        case beginning(isNew: Bool)
        case starting(isNew: Bool, exit: SlotEnding?)
        case finishing(SlotRunner.Running, isAdopted: Bool, exit: SlotEnding?)
        /// Its process ended before it counted as started.
        case finishingEnded(SlotFailure, SlotEnding)
        /// What is half made goes.
        case undoing(SlotFailure)
        case finishingUndone(SlotFailure)
    }

    package enum RemovalStep: Sendable, Hashable {
        /// The delay before this attempt; zero for the first.
        case removing(delay: Duration)
        case finishing(delay: Duration)
    }

    /// An attempt to bring the slot to run.
    package struct Run: Sendable, Hashable {
        /// What it was to be when this began; newer records wait for the end of the activity.
        package var desired: DesiredSlot
        package var occasion: Occasion
        /// What the slot was before.
        var rest: Rest
        /// What was begun and not finished when this began.
        package var journal: SlotOperation?
        /// Its process is stopped first, whatever it does.
        var isRestart = false
        /// Why it is stopped, in words; nil where a person says so.
        package var reason: String?
    }

    /// What waits for the end of an activity.
    package struct Requests: Sendable {
        /// The strongest occasion that was given.
        package var occasion: Occasion?
        /// The back-off timer that fired during the activity. Ignored if the activity ends in another state than that back-off.
        var firedTimer: Int?
        var isRestart = false
        package var tokens: [Token] = []
        var isRemoval = false
        var removalTokens: [Token] = []
    }
}

/// A slot, and what its container is to be made from.
package struct DesiredSlot: Sendable, Hashable {
    package var slot: Slot
    package var specification: SpecificationHash

    init(_ slot: Slot, specification: SpecificationHash? = nil) {
        self.slot = slot
        self.specification = specification ?? SpecificationHash(of: slot.service)
    }
}

/// What this node reported of a slot before its daemon started.
package struct SlotPast: Sendable, Hashable {
    /// Its process had ended for good.
    package var isOver: Bool
    var hasFailed: Bool
    var restartsInARow: Int
    package var restarts: Int
    package var reason: String
    /// The last lines that it printed.
    package var output: [String]
    /// When its process was to start again, in seconds since 1970; 0 if that was not planned.
    package var nextTry: Int64
    /// How long its process ran that has ended since then; nil if it had ended before, or that is not known.
    package var run: Duration?
    /// What it was made from; nil where that is not known.
    package var specification: SpecificationHash?
}

/// How a process ended.
package struct SlotEnding: Sendable, Hashable {
    /// nil where it is not known.
    package var status: UInt32?
    /// `with status 1`
    package var words: String
    /// The last lines that it printed.
    package var output: [String] = []
}

/// The time, as a machine is given it.
package struct SlotTime: Sendable {
    var instant: ContinuousClock.Instant
    /// Seconds since 1970, for people.
    package var seconds: Int64
}

extension SlotTime {
    init(_ clock: HostClock) {
        self.init(instant: clock.now, seconds: clock.unixSeconds)
    }
}

extension SlotMachine {
    var isIdle: Bool { if case .idle = state { true } else { false } }

    /// Its process ended for good.
    var isAtRest: Bool { if case .idle(.ended) = state { true } else { false } }

    /// A pass needs to know how the process of its container ended.
    var needsEnding: Bool {
        switch state {
        case .idle(.waiting), .idle(.running): true
        default: false
        }
    }

    /// A timer that no earlier one can be taken for.
    mutating func newTimer() -> Int {
        lastTimer += 1
        return lastTimer
    }

    mutating func show(_ state: SlotState, _ reason: String = "", isOver: Bool = false) {
        (status.state, status.reason, status.isOver) = (state, reason, isOver)
        (status.output, status.nextTry) = ([], 0)
    }

    /// A newer record of its app.
    ///
    /// - Parameter desired: nil where the slot is no longer this node's.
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
            endChecks()
            return endPull
        case (.some(let old), .some(let new)):
            // A new command gives a slot all its restarts back.
            tracker = RestartTracker(policy: new.slot.service.restart)
            guard old.specification != new.specification else { return [] }
            // What runs is not what should, until it is replaced.
            show(.waiting)
            if isIdle { state = .idle(.waiting) }
            return endPull
        }
    }

    /// A pull for a form that is not wanted any more ends.
    private var endPull: [SlotEffect] {
        if case .busy(let activity) = state, case .up(_, .pulling) = activity.work { [.endPull] } else { [] }
    }
}
