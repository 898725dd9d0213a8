import Synchronization

/// The state of this node's Caddy process, and the decisions that follow from it. ``CaddySupervisor`` drives it.
struct CaddyState: Sendable {
    enum Intervention { case terminate, kill }

    /// The number of consecutive unanswered checks before Caddy is terminated.
    private static let maximumSilence = 5
    /// The number of extra checks that a Caddy without an admin socket gets to finish its requests before it is killed.
    private static let lastRequests = 6
    /// How long to wait before loading a rejected configuration again.
    private static let refusalPause = Duration.seconds(30)

    private(set) var status = NodeProxy.Status.unused
    var backoff = CaddyBackoff()
    /// The apps' settings in the running Caddy; nil if it is not running.
    private(set) var loaded: CaddyConfiguration.Apps?
    /// The last configuration that failed to load, the error, and the time of the next attempt.
    private(set) var refused: (apps: CaddyConfiguration.Apps, reason: String, next: ContinuousClock.Instant)?
    /// The number of consecutive checks that Caddy did not answer.
    private var silence = 0

    var isRunning: Bool { if case .running = status { true } else { false } }
    var failure: String? { if case .failed(let reason) = status { "the proxy is not running: \(reason)" } else { nil } }
    var refusal: String? { refused.map { "the proxy still uses its previous configuration: \($0.reason)" } }

    mutating func started(pid: Int32, with apps: CaddyConfiguration.Apps, now: ContinuousClock.Instant) {
        status = .running(pid: pid)
        silence = 0
        backoff.running(now: now)
        accepted(apps)
    }

    /// Records a planned stop, which does not delay the next start.
    mutating func stopping(_ reason: String) {
        status = .failed(reason)
        loaded = nil
    }

    mutating func failed(_ reason: String, now: ContinuousClock.Instant) {
        stopping(reason)
        backoff.failed(reason, now: now)
    }

    mutating func accepted(_ apps: CaddyConfiguration.Apps) {
        loaded = apps
        refused = nil
    }

    mutating func rejected(_ apps: CaddyConfiguration.Apps, reason: String, now: ContinuousClock.Instant) {
        refused = (apps, reason, now + Self.refusalPause)
    }

    /// Records a check of the admin API, and returns what to do if Caddy hangs or has lost its socket.
    mutating func checked(hasAnswered: Bool, hasSocket: Bool) -> Intervention? {
        silence = hasAnswered ? 0 : silence + 1
        if silence == Self.maximumSilence { return .terminate }
        return silence > Self.maximumSilence + (hasSocket ? 0 : Self.lastRequests) ? .kill : nil
    }
}

/// The latest ``CaddyState``, which can be read without waiting for the supervisor. Only the supervisor sets it.
final class PublishedCaddyState: Sendable {
    private let state: Mutex<CaddyState> = Mutex(CaddyState())

    var current: CaddyState { state.withLock { $0 } }

    func set(_ new: CaddyState) { state.withLock { $0 = new } }
}
