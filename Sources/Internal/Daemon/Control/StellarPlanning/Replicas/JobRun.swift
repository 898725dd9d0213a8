package import StellarCore

/// One run of a job or of a `pre_start` step. The node that runs it writes this record before the container starts.
package struct JobRun: StoredValue {
    package typealias Trigger = JobTrigger

    package enum State: String, Sendable, Hashable, Codable {
        case running, succeeded, failed
    }

    /// The number of finished runs that are kept for each service.
    package static let historyLimit = 20

    /// The replica whose node and volumes the run uses. For a job, this is its only replica.
    package var replica: ContainerID
    /// Counts the service's runs from 1. Runs on both sides of a network partition can have the same number.
    package var number: Int
    package var node: String
    package var trigger: Trigger
    /// For a run that is part of a deploy, the ``Rollout/Run/id`` that it answers.
    package var request: String?
    /// The hash of the container's spec. A retry is skipped if the spec has changed.
    package var specification: SpecificationHash
    /// The sorted public addresses that a job with the schedule `@addresses` was given.
    package var addresses: [String]?
    package var state = State.running
    /// Counts the attempts from 1.
    package var attempt = 1
    /// When the run started, in seconds since 1970.
    package var startedAt: Int64
    /// When the current attempt started, in seconds since 1970; nil while the run waits to retry.
    package var attemptStartedAt: Int64?
    /// The time limit of each attempt.
    package var timeoutSeconds: Int64 = 0
    /// When the run finished, in seconds since 1970.
    package var finishedAt: Int64?
    /// Why the last attempt failed, such as `exited with status 1`; empty if it did not.
    package var reason = ""
    /// Whether the run was cut short because a command stopped or changed its service.
    @OmittedIfEmpty package var wasCancelled = false
    /// The last lines of output of the last finished attempt.
    package var output: [String] = []

    package init(
        replica: ContainerID,
        number: Int,
        node: String,
        trigger: Trigger,
        specification: SpecificationHash,
        startedAt: Int64
    ) {
        self.replica = replica
        self.number = number
        self.node = node
        self.trigger = trigger
        self.specification = specification
        self.startedAt = startedAt
        attemptStartedAt = startedAt
    }

    /// The id of the run's temporary container, and of its log.
    package var container: ContainerID { replica.run(number) }
}

extension ContainerID {
    /// The id that stands for a whole service in a failure or progress report. It is that of a run, so no replica has it.
    package static func wholeService(_ service: String, of app: String) -> ContainerID {
        ContainerID(app: app, service: service, replica: 0).run(0)
    }
}

extension DesiredApp {
    /// Starts the clock of each schedule that is new, changed or no longer stopped, so that earlier times do not count as
    /// missed runs.
    ///
    /// - Parameter now: seconds since 1970.
    package mutating func startSchedules(after previous: DesiredApp?, now: Int64) {
        scheduledSince = [:]
        for service in app.services where service.replicas > 0 {
            guard let job = service.job, job.schedule != nil else { continue }
            let old = previous?.app.service(named: service.name)?.job
            let isSame = old?.schedule == job.schedule && old?.timeZone == job.timeZone
            scheduledSince[service.name] = (isSame ? previous?.scheduledSince[service.name] : nil) ?? now
        }
    }
}
