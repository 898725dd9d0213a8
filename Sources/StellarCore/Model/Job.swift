/// Makes a service a job: a program that runs to completion, and succeeds only by exiting with status 0.
///
/// A job that has no ``schedule`` and is not ``isManual`` runs once in each deploy that adds or changes it. `sctl jobs run` can
/// start any job. Runs of one job never overlap.
public struct JobPolicy: Sendable, Hashable {
    /// When the job runs; nil if it has no schedule.
    public var schedule: CronSchedule?
    /// The IANA time zone of ``schedule``, such as `Europe/Berlin`; nil is UTC.
    public var timeZone: String?
    /// Whether the job runs only on request.
    public var isManual = false
    /// How often a failed run is tried again, 0 to ``maximumRetries``.
    public var retries = 0
    /// The time limit of each attempt, 1 second to 7 days.
    public var timeout = JobPolicy.defaultTimeout

    /// The default of ``timeout``. Without a limit, one hung run would block all later ones.
    public static let defaultTimeout = Duration.seconds(3600)
    /// The largest value of ``retries``.
    public static let maximumRetries = 100

    /// Creates the policy of a job that runs during a deploy.
    public init() {}

    /// Whether a deploy that adds or changes the job runs it.
    public var runsOnDeploy: Bool { schedule == nil && !isManual }
}

/// A command that must succeed before a new revision of a service starts, such as a database migration.
///
/// It runs once per deploy, not per replica, in a container of its own with the service's image, environment and volumes. See
/// `pre_start` in the Compose Specification.
public struct PreStartStep: Sendable, Hashable {
    /// Replaces the service's `args` if it has any, and otherwise its command.
    public var command: [String]
    /// The user, in the format of ``Service/Process/user``; nil is the service's user.
    public var user: String?
    /// The working directory; nil is the service's.
    public var workdir: String?
    /// Variables as `KEY=value`, which add to or replace those of the service.
    public var env: [String] = []
    /// The time limit, 1 second to 7 days.
    public var timeout = JobPolicy.defaultTimeout

    /// The most steps that a service can have.
    public static let maximumCount = 8

    /// Creates a step.
    public init(command: [String]) {
        self.command = command
    }
}

/// The condition of a `depends_on` entry. The raw values match the Compose Specification.
public enum DependencyCondition: String, Sendable, Hashable, CaseIterable {
    /// A replica of the dependency is running.
    case started = "service_started"
    /// All reachable replicas of the dependency pass their checks.
    case healthy = "service_healthy"
    /// The dependency is a job, and has succeeded.
    case completed = "service_completed_successfully"
}

extension Service {
    /// The container spec of one of the service's ``preStart`` steps, as a job.
    package func container(for step: PreStartStep) -> Service {
        var container = self
        if process.args.isEmpty {
            container.process.command = step.command
        } else {
            container.process.args = step.command
        }
        if let user = step.user {
            container.process.user = user
            container.process.uid = nil
            container.process.gid = nil
        }
        container.process.workdir = step.workdir ?? process.workdir
        let replaced = Set(step.env.map { $0.prefix { $0 != "=" } })
        container.process.env = process.env.filter { !replaced.contains($0.prefix { $0 != "=" }) } + step.env
        container.volumes.removeAll(where: \.isOfImage)
        container.endpoints = []
        container.ports = []
        container.healthCheck = nil
        container.job = JobPolicy()
        container.job?.timeout = step.timeout
        return container
    }

    /// The containers that run to completion, in order, when a deploy adds or changes the service.
    package var deployRuns: [Service] {
        job?.runsOnDeploy == true ? [self] : preStart.map(container(for:))
    }
}

extension App {
    /// The services that `service` depends on, directly or through other services.
    package func dependencies(of service: String) -> Set<String> {
        var found: Set<String> = []
        var queue = [service]
        while let name = queue.popLast() {
            queue +=
                (self.service(named: name)?.dependsOn.keys).map(Array.init)?.filter { found.insert($0).inserted } ?? []
        }
        return found
    }
}

extension ContainerID {
    /// The replica numbers of the containers of job runs. They are above those of replicas and of `sctl run`.
    private static let runNumbers = 1_000_000..<10_000_000

    /// The id of the container for run `number` of this replica's service.
    package func run(_ number: Int) -> ContainerID {
        ContainerID(
            app: app,
            service: service,
            replica: Self.runNumbers.lowerBound + abs(number % Self.runNumbers.count)
        )
    }
}
