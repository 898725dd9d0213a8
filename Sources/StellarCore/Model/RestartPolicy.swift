/// Controls whether and when a replica is restarted after its process exits.
///
/// ``RestartTracker`` applies the policy.
public struct RestartPolicy: Sendable, Hashable {
    /// The exits that cause a restart. The raw values are those used in app files.
    public enum Condition: String, Sendable, Hashable, CaseIterable {
        /// Restart after every exit.
        case always
        /// Restart if the process exits with a nonzero status or is killed by a signal.
        case onFailure = "on-failure"
        /// Never restart.
        case never
    }

    /// The exits that cause a restart.
    public var condition: Condition
    /// The maximum number of consecutive restarts, from 1 to 1,000,000. `nil` means no limit.
    ///
    /// A stable run resets the count. See ``RestartTracker``.
    public var maxRetries: Int?
    /// The delay before the first restart, from 100 ms to 24 hours. It doubles with each consecutive restart.
    public var delay: Duration
    /// The maximum delay between restarts, from 100 ms to 24 hours. It must not be shorter than ``delay``.
    public var maxDelay: Duration

    /// The default for ``delay``: 1 second.
    public static let defaultDelay = Duration.seconds(1)
    /// The default for ``maxDelay``: 1 minute. This keeps a crash loop cheap, while a fix still takes effect soon.
    public static let defaultMaxDelay = Duration.seconds(60)

    /// Creates a restart policy. The defaults are the same as ``always``.
    public init(
        condition: Condition = .always,
        maxRetries: Int? = nil,
        delay: Duration = RestartPolicy.defaultDelay,
        maxDelay: Duration = RestartPolicy.defaultMaxDelay
    ) {
        self.condition = condition
        self.maxRetries = maxRetries
        self.delay = delay
        self.maxDelay = maxDelay
    }

    /// Restarts after every exit. This is the default, and `"restart": true` in an app file.
    public static let always = RestartPolicy()
    /// Restarts only after a failure. In an app file, this is `"restart": "on-failure"`.
    public static let onFailure = RestartPolicy(condition: .onFailure)
    /// Never restarts. In an app file, this is `"restart": false`.
    public static let never = RestartPolicy(condition: .never)
}
