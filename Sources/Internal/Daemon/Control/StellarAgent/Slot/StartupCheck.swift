/// Decides when a newly started process counts as running.
///
/// A misconfigured process usually exits at once, and the user should see that error, but a working process should not
/// delay the deploy. No fixed timeout achieves both, so this check samples the process and its descendants:
///
/// - If the process has exited, it failed or was a short job.
/// - If the process or a descendant is using the CPU, the replica is still starting.
/// - If any of these processes is in a sleep shorter than ``limit`` (`sleep 0.3; exit 1`), the replica is still starting.
/// - If all of these processes have been blocked on something else for ``quietPeriod``, the replica is running.
/// - After ``limit`` it is running in any case. Time spent waiting for a CPU, or with the machine paused, does not
///   count.
struct StartupCheck: Sendable {
    /// How long all of a replica's processes must be idle before the replica counts as running. A process that is still
    /// starting rarely blocks for longer than this, except on disk I/O.
    static let quietPeriod = Duration.milliseconds(12)
    /// The longest that a busy or briefly sleeping process can delay a deploy.
    static let limit = Duration.seconds(1)
    /// Time that a process spends waiting for a CPU does not count towards ``limit``, up to this maximum.
    static let maximumDelay = Duration.seconds(10)
    /// The most time that one gap between samples can add to the elapsed time. A longer gap probably means that the machine was
    /// paused.
    static let maximumStep = Duration.milliseconds(100)
    /// The sampling interval. Each sample reads a few files in /proc.
    static let interval = Duration.milliseconds(3)

    enum Verdict: Sendable, Hashable {
        case wait
        case running
        case ended
    }

    private var lastSample: ContinuousClock.Instant
    private var elapsed = Duration.zero
    private var quietSince: ContinuousClock.Instant?
    private var last: (processes: Int, ticks: UInt64)?

    init(now: ContinuousClock.Instant) {
        lastSample = now
    }

    /// - Parameter tree: The process followed by its descendants; empty if the process is gone.
    mutating func verdict(_ tree: [ProcessSample], now: ContinuousClock.Instant) -> Verdict {
        guard let process = tree.first, !process.hasEnded else { return .ended }
        elapsed += min(now - lastSample, Self.maximumStep)
        lastSample = now
        // Ignore zombie processes, which would otherwise keep the process tree from ever counting as idle.
        let living = tree.filter { !$0.hasEnded }
        let present = (processes: living.count, ticks: living.reduce(0) { $0 + $1.cpuTicks })
        let endsSoon = living.contains { $0.sleep.map { $0 <= Self.limit } ?? false }
        let isQuiet = living.allSatisfy(\.isWaiting) && !endsSoon
        if isQuiet, let last, last == present, let quietSince {
            if now - quietSince >= Self.quietPeriod { return .running }
        } else {
            quietSince = isQuiet ? now : nil
        }
        last = present
        let delay = min(living.map(\.delay).max() ?? .zero, Self.maximumDelay)
        return elapsed - delay >= Self.limit ? .running : .wait
    }
}
