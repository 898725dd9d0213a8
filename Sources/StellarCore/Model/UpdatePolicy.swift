/// How the replicas of a service change to a new form of it: some at a time, so that the others go on working.
public struct UpdatePolicy: Sendable, Hashable {
    /// What happens first when a replica changes. Raw values are the words of app files.
    public enum Order: String, Sendable, Hashable, CaseIterable {
        /// A new replica works before an old one stops.
        case startFirst = "start_first"
        /// An old replica stops before its successor starts.
        case stopFirst = "stop_first"
    }

    /// What follows when a new replica does not work. Raw values are the words of app files.
    public enum FailureAction: String, Sendable, Hashable, CaseIterable {
        /// All replicas get the form from before again.
        case rollback
        /// Everything stays as it is, until a person decides.
        case pause
        /// The other replicas change all the same.
        case proceed = "continue"
    }

    /// The most replicas that change at the same time, 1 to ``AppFile/maximumReplicas``.
    public var maxParallel = 1
    /// nil is ``Order/startFirst``, or ``Order/stopFirst`` for a service with data on its nodes
    /// (``Service/hasDataOnNodes``): most programs cannot share their files with a second process.
    public var order: Order?
    /// How long a new replica must run before a rollout continues, up to 24 h. If nil, a rollout continues as soon as the
    /// replica's check passes, or after ``defaultMinHealthyTime`` if it has no check.
    public var minHealthyTime: Duration?
    /// The longest time in which no further replica comes to work, 1 s to 24 h. The default is that of Nomad and Kubernetes.
    public var progressDeadline = Duration.seconds(600)
    /// What follows when a new replica does not work.
    public var onFailure = FailureAction.rollback

    /// The default of ``minHealthyTime`` for a replica that has neither a health check nor a TCP port.
    public static let defaultMinHealthyTime = Duration.seconds(5)

    /// Creates the default policy.
    public init() {}
}

extension Service {
    /// Whether a new replica starts before an old one stops.
    package var startsFirst: Bool {
        !isGlobal && !runsOnce && volumes.isEmpty && networkMode != .host
            && (update.order ?? (hasDataOnNodes ? .stopFirst : .startFirst)) == .startFirst
    }
}
