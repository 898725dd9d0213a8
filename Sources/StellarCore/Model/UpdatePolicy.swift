/// The settings for a rolling update, which replaces a service's replicas in batches while the rest keep running.
public struct UpdatePolicy: Sendable, Hashable {
    /// The order in which a replica and its replacement stop and start. The raw values are those used in app files.
    public enum Order: String, Sendable, Hashable, CaseIterable {
        /// Start the new replica, and stop the old one once the new one is ready.
        case startFirst = "start_first"
        /// Stop the old replica before starting the new one.
        case stopFirst = "stop_first"
    }

    /// The action to take when a new replica fails. The raw values are those used in app files.
    public enum FailureAction: String, Sendable, Hashable, CaseIterable {
        /// Roll all replicas back to the previous version.
        case rollback
        /// Stop the deploy instead of rolling it back. The name is Docker Compose's.
        case pause
        /// Continue to update the remaining replicas.
        case proceed = "continue"
    }

    /// The maximum number of replicas in a batch, from 1 to ``AppFile/maximumReplicas``.
    ///
    /// Until it is set, it reads as 1, and batches may grow: a service whose new replicas start first updates one replica,
    /// then half of all, and then the rest, if the nodes have room. Setting any value, including 1, turns that off.
    public var maxParallel: Int {
        get { statedMaxParallel ?? 1 }
        set { statedMaxParallel = newValue }
    }
    /// ``maxParallel``, if it has been set.
    package var statedMaxParallel: Int?
    /// The update order, or `nil` to choose one automatically.
    ///
    /// The default is ``Order/startFirst``. It is ``Order/stopFirst`` if ``Service/hasDataOnNodes`` is `true`, because
    /// most software cannot share its files with a second process, and for a service with one replica, no ports and no
    /// dependents, which may be a scheduler that must not run twice. Global services, services on the host network,
    /// and services with ``Service/runsOnce`` always stop first. So do those that write to a volume whose scope is not
    /// ``Volume/Scope/app``.
    public var order: Order?
    /// How long a new replica must run before the update continues, up to 24 hours.
    ///
    /// If `nil`, the update continues as soon as the replica's check passes, or after ``defaultMinHealthyTime`` if it
    /// has no check.
    public var minHealthyTime: Duration?
    /// How long the update may go without another replica becoming ready, from 1 second to 24 hours.
    ///
    /// The default is 10 minutes, as in Nomad and Kubernetes.
    public var progressDeadline = Duration.seconds(600)
    /// The action to take when a new replica fails.
    ///
    /// If `nil`, the app is rolled back, unless that would put data or a working service at risk. The deploy then stops.
    public var onFailure: FailureAction?

    /// The default for ``minHealthyTime`` if a replica has neither a health check nor a TCP port: 5 seconds.
    public static let defaultMinHealthyTime = Duration.seconds(5)

    /// Creates the default policy.
    public init() {}
}

extension Service {
    /// Whether the service's own settings let a new replica run beside an old one. See ``App/startsFirst(_:)``.
    package var canOverlap: Bool {
        !isGlobal && !runsOnce && volumes.allSatisfy(\.isShareable) && networkMode != .host && networkOwner == nil
            && (update.order ?? (hasDataOnNodes ? .stopFirst : .startFirst)) == .startFirst
    }
}

extension App {
    /// Whether a new replica of a service starts before an old one stops.
    package func startsFirst(_ service: Service) -> Bool { service.canOverlap && !isSingleton(service) }

    /// Whether nothing would notice a short absence of a service, while two of it might do its work twice.
    package func isSingleton(_ service: Service) -> Bool {
        service.replicas == 1 && service.canOverlap && service.update.order == nil && service.job == nil
            && service.endpoints.isEmpty && service.ports.isEmpty
            && !services.contains { $0.dependsOn[service.name] != nil }
    }
}
