/// A state machine that decides whether and when to restart a replica after its process exits.
///
/// Use one tracker for each replica. It has no clock or timer; the caller passes in the current time.
///
/// The delay starts at ``RestartPolicy/delay`` and doubles with each restart, up to ``RestartPolicy/maxDelay``. A
/// stable run resets it. A run is stable if it lasts at least ``stableRun`` and at least as long as the preceding
/// delay. Delays are limited to the range from zero to 100 years.
public struct RestartTracker<Moment: InstantProtocol>: Sendable where Moment.Duration == Duration {
    /// The way in which a process exited.
    public struct Exit: Sendable, Hashable {
        /// The exit status, or 128 plus the signal number if the process was killed by a signal.
        public var status: UInt32
        /// Whether the exit was caused by a stop, delete or restart request. The tracker never restarts after such an
        /// exit.
        public var requested: Bool

        /// Creates an exit with the given status.
        public init(status: UInt32, requested: Bool = false) {
            self.status = status
            self.requested = requested
        }
    }

    /// The action to take after an exit.
    public enum Decision: Sendable, Hashable {
        /// Restart the container at the given time.
        case restart(at: Moment)
        /// Leave the container stopped, for the given reason.
        case leave(Reason)
    }

    /// The reason that a container is not restarted.
    public enum Reason: Sendable, Hashable, CustomStringConvertible {
        /// The stop was requested.
        case requested
        /// The policy is `never`.
        case policy
        /// The policy is `on-failure`, and the process exited with status 0.
        case succeeded
        /// ``RestartPolicy/maxRetries`` was reached. The associated value is the number of consecutive restarts.
        case tooManyRestarts(Int)

        /// The reason as a message for users, such as `the restart policy is never`.
        public var description: String {
            switch self {
            case .requested: "stopped on request"
            case .policy: "the restart policy is never"
            case .succeeded: "the restart policy is on-failure"
            case .tooManyRestarts(let count): "gave up after \(count) restarts in a row"
            }
        }
    }

    /// The minimum duration of a stable run: 10 seconds, as in Docker.
    public static var stableRun: Duration { .seconds(10) }

    /// The restart policy. A change takes effect at the next exit.
    public var policy: RestartPolicy
    /// The number of restarts since the last stable run.
    public private(set) var restartsInARow = 0
    /// The total number of restarts.
    public private(set) var restarts = 0
    /// The start time of the current run, or `nil` if the process is not known to be running.
    public private(set) var runningSince: Moment?

    /// Creates a tracker for a replica.
    ///
    /// To continue from an earlier tracker, such as after a daemon restart, pass its counts.
    ///
    /// - Parameters:
    ///   - policy: The service's restart policy.
    ///   - restartsInARow: The number of restarts since the last stable run. It determines the next delay.
    ///   - restarts: The total number of restarts so far.
    public init(policy: RestartPolicy, restartsInARow: Int = 0, restarts: Int = 0) {
        self.policy = policy
        self.restartsInARow = restartsInARow
        self.restarts = restarts
    }

    /// Records that the process started, or was found to be running.
    public mutating func started(at now: Moment) {
        runningSince = now
    }

    /// Records that the process exited, and returns whether and when to restart it. Call this once for each run.
    public mutating func exited(_ exit: Exit, at now: Moment) -> Decision {
        let run = runningSince.map { $0.duration(to: now) }
        runningSince = nil
        if let run, run >= max(Self.stableRun, delay) { restartsInARow = 0 }
        if exit.requested { return .leave(.requested) }
        switch policy.condition {
        case .never: return .leave(.policy)
        case .onFailure where exit.status == 0: return .leave(.succeeded)
        case .always, .onFailure: break
        }
        if let limit = policy.maxRetries, restartsInARow >= limit { return .leave(.tooManyRestarts(restartsInARow)) }
        restartsInARow = restartsInARow.addingClamped(1)
        restarts = restarts.addingClamped(1)
        return .restart(at: now.advanced(by: delay))
    }

    /// The delay before the most recent restart, or zero if there has been none.
    private var delay: Duration {
        guard restartsInARow > 0 else { return .zero }
        let maxDelay = policy.maxDelay.clampedToCentury
        var delay = policy.delay.clampedToCentury
        var doublings = restartsInARow - 1
        while doublings > 0, delay > .zero, delay < maxDelay {
            delay += delay
            doublings -= 1
        }
        return min(delay, maxDelay)
    }

    /// Resets the backoff, so that the next delay is ``RestartPolicy/delay``. Call this when a user requests a restart.
    public mutating func reset() { restartsInARow = 0 }
}
