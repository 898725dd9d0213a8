/// The settings of a job: a service that runs to completion and succeeds by exiting with status 0.
///
/// A job that has no ``schedule`` and is not manual runs once in each deploy that adds or changes it, or a service
/// that depends on it. `sctl jobs run` can start any job. Runs of the same job never overlap.
public struct JobPolicy: Sendable, Hashable {
    /// The job's cron schedule, or `nil` if it is not scheduled. It cannot be combined with ``isManual``.
    public var schedule: CronSchedule?
    /// The IANA time zone of ``schedule``, such as `Europe/Berlin`. `nil` means UTC.
    public var timeZone: String?
    /// Whether the job runs only on request.
    public var isManual = false
    /// The number of times to retry a failed run, from 0 to ``maximumRetries``.
    public var retries = 0
    /// The timeout for each attempt, from 1 second to 7 days.
    public var timeout = JobPolicy.defaultTimeout

    /// The default for ``timeout``: 1 hour. Without a timeout, one hung run would block all later runs.
    public static let defaultTimeout = Duration.seconds(3600)
    /// The maximum value of ``retries``.
    public static let maximumRetries = 100

    /// Creates the policy of a job that runs during a deploy.
    public init() {}

    /// Whether a deploy that adds or changes the job runs it.
    public var runsOnDeploy: Bool { schedule == nil && !isManual }

    /// Whether the job runs when the cluster's healthy public addresses change.
    package var followsAddresses: Bool { schedule?.followsAddresses == true }
}

/// A command that must succeed before a new version of a service starts, such as a database migration.
///
/// The step runs once per deploy, not once per replica. It has its own container, with the service's image, environment
/// and volumes. See `pre_start` in the Compose Specification.
public struct PreStartStep: Sendable, Hashable {
    /// The command and its arguments. It replaces the service's `args` if they are set, and otherwise its `command`.
    public var command: [String]
    /// The user to run as, in the format of ``Service/Process/user``. If `nil`, the service's user is used.
    public var user: String?
    /// The working directory, as an absolute path. If `nil`, the service's working directory is used.
    public var workdir: String?
    /// Environment variables, as `KEY=value`, that add to or override those of the service.
    public var env: [String] = []
    /// The step's timeout, from 1 second to 7 days. The default is 1 hour.
    public var timeout = JobPolicy.defaultTimeout

    /// The maximum number of steps in a service.
    public static let maximumCount = 8

    /// Creates a step that runs `command` with the service's user, working directory and environment.
    public init(command: [String]) {
        self.command = command
    }
}

/// The condition of a `depends_on` entry. The raw values match the Compose Specification.
public enum DependencyCondition: String, Sendable, Hashable, CaseIterable {
    /// A replica of the dependency is running.
    case started = "service_started"
    /// All reachable replicas of the dependency pass their health checks.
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
    /// The replica numbers reserved for job runs. They are higher than those used by replicas and by `sctl run`.
    private static let runNumbers = 1_000_000..<10_000_000

    /// The number of the run that this container belongs to; nil for any other container.
    package var runNumber: Int? { Self.runNumbers.contains(replica) ? replica - Self.runNumbers.lowerBound : nil }

    /// The id of the container for run `number` of this replica's service.
    package func run(_ number: Int) -> ContainerID {
        ContainerID(
            app: app,
            service: service,
            replica: Self.runNumbers.lowerBound + abs(number % Self.runNumbers.count)
        )
    }
}
