/// Decides when a process that was just started counts as running.
///
/// A program that cannot work (a bad option, a missing file) ends within its first moments, and the caller of a create should
/// get the reason at once; a program that works should not delay the create. No clock separates the two, but the kernel
/// shows what the process and its descendants do:
///
/// - the process has ended: it failed, or was a job that is done;
/// - one of them works, or has worked since the last sample: it is still starting;
/// - all wait, one of them in a sleep that is over within ``limit`` (`sleep 0.3; exit 1`): what it does then shows more;
/// - all wait for something else (connections, events, a child that waits, a long timer), and have for ``quietPeriod``:
///   they have got over their start;
/// - ``limit`` is over: whatever it does, it has run that long. Time in which it waited for a CPU does not count, nor a pause
///   of the whole machine: even a program that ends at once needs longer then.
struct StartupCheck: Sendable {
    /// As long as a program that starts is likely to wait for anything but the disk.
    static let quietPeriod = Duration.milliseconds(12)
    /// The longest that a create is held back by a program that is busy from the start, or that sleeps in small steps.
    static let limit = Duration.seconds(1)
    /// The longest wait for a CPU that does not count.
    static let maximumDelay = Duration.seconds(10)
    /// The most time that counts between two samples.
    static let maximumStep = Duration.milliseconds(100)
    /// The time between two samples. Each costs a few reads of files of /proc.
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

    /// - Parameter tree: the process and its descendants, itself first; empty when it is gone.
    mutating func verdict(_ tree: [ProcessSample], now: ContinuousClock.Instant) -> Verdict {
        guard let process = tree.first, !process.hasEnded else { return .ended }
        elapsed += min(now - lastSample, Self.maximumStep)
        lastSample = now
        // A zombie does no work.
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
