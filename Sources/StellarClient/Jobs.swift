package import StellarAPI
import StellarCore
public import StellarPlatform
import SwiftProtobuf

/// One run of a job or of a `pre_start` step, including its retries.
public struct JobRunSummary: Sendable, Hashable, Codable {
    /// The state of a run.
    public enum State: String, Sendable, Codable {
        /// It has not finished.
        case running
        /// It has exited with status 0.
        case succeeded
        /// Its last attempt has failed.
        case failed
    }

    /// The job, as `APP.SERVICE`.
    public var job: String
    /// Counts the job's runs from 1.
    public var number: Int
    /// The state.
    public var state: State
    /// When the first attempt started.
    public var startTime: Date
    /// Why the last attempt failed.
    public var reason: String?
    /// The node that runs it.
    public var node = ""
    /// The run's trigger: `deploy`, `schedule`, `manual` or `pre_start`.
    public var trigger = ""
    /// The number of attempts so far.
    public var attempts = 1
    /// When it finished.
    public var finishTime: Date?
    package var source = SourceMessage(JobsRun())

    private enum CodingKeys: CodingKey {
        case job, number, state, startTime, reason, node, trigger, attempts, finishTime
    }

    fileprivate init(_ run: JobsRun) {
        job = run.job
        number = Int(run.number)
        state = State(rawValue: run.state) ?? .running
        startTime = run.startedAt.date
        reason = run.reason.nonEmpty
        node = run.node
        trigger = run.trigger
        attempts = Int(run.attempts)
        finishTime = run.hasFinishedAt ? run.finishedAt.date : nil
        source = SourceMessage(run)
    }

    /// Creates a value, as for a test.
    public init(job: String, number: Int, state: State, startTime: Date, reason: String? = nil) {
        self.job = job
        self.number = number
        self.state = state
        self.startTime = startTime
        self.reason = reason
    }
}

/// A job, or a service that has `pre_start` steps.
public struct JobSummary: Sendable, Hashable, Codable {
    /// The job, as `APP.SERVICE`.
    public var name: String
    /// The job's trigger: `deploy`, `schedule`, `manual` or `pre_start`.
    public var trigger: String
    /// The schedule in cron syntax.
    public var schedule: String?
    /// The IANA time zone of the schedule; nil for UTC.
    public var timeZone: String?
    /// The node that starts the next run.
    public var node: String?
    /// When the next scheduled run is due. A time in the past means that it is late.
    public var nextRunTime: Date?
    /// Why the time of the next run could not be computed.
    public var warning: String?
    /// Whether the service has 0 replicas.
    public var isStopped = false
    /// The last 20 runs, newest first.
    public var runs: [JobRunSummary] = []
    package var source = SourceMessage(JobsJob())

    private enum CodingKeys: CodingKey {
        case name, trigger, schedule, timeZone, node, nextRunTime, warning, isStopped, runs
    }

    fileprivate init(_ job: JobsJob) {
        self.init(name: job.name, trigger: job.trigger)
        schedule = job.schedule.nonEmpty
        timeZone = job.timezone.nonEmpty
        node = job.node.nonEmpty
        nextRunTime = job.hasNextRun ? job.nextRun.date : nil
        warning = job.warning.nonEmpty
        isStopped = job.stopped
        runs = job.runs.map { JobRunSummary($0) }
        source = SourceMessage(job)
    }

    /// Creates a value, as for a test.
    public init(name: String, trigger: String) {
        self.name = name
        self.trigger = trigger
    }
}

extension ClusterClient {
    /// Returns the jobs of `APP` or `APP.SERVICE`, or with nil, of all apps.
    public func jobs(of name: String? = nil) async throws -> [JobSummary] {
        try await query { try await $0.jobs.list(.with { $0.name = name ?? "" }) }.jobs.map { JobSummary($0) }
    }

    /// Starts the job `APP.SERVICE`, and waits until it has succeeded or failed. Cancelling the task does not stop it.
    public func runJob(
        _ name: String,
        output: (LogBatch<LogLine>) async -> Void = { _ in },
        onStart: (JobRunSummary) async -> Void = { _ in }
    ) async throws -> JobRunSummary {
        let run = JobRunSummary(
            try await call(timeout: Self.queryTimeout) { try await $0.jobs.start(.with { $0.name = name }) }
        )
        await onStart(run)
        return try await readLogs(ofJob: run.job, run: run.number, node: run.node, follow: true, receive: output)
    }

    /// Reads the output of one run of a job or of a `pre_start` step. This throws if the connected node fails.
    ///
    /// - Parameters:
    ///   - name: `APP.SERVICE`.
    ///   - number: The run's number; nil for the latest run.
    ///   - node: The run's node. Runs on both sides of a network partition can have the same number.
    ///   - follow: Whether to wait until the run has finished.
    ///   - receive: Receives the output.
    /// - Returns: The run's state at the end of the output.
    @discardableResult
    public func readLogs(
        ofJob name: String,
        run number: Int? = nil,
        node: String? = nil,
        follow: Bool = false,
        receive: (LogBatch<LogLine>) async -> Void
    ) async throws -> JobRunSummary {
        var request = JobsLogsRequest()
        request.name = name
        request.run = UInt32(clamping: number ?? 0)
        request.node = node ?? ""
        request.follow = follow
        var run = JobsRun()
        var joiner = LogLineJoiner()
        var failure: (any Error)?
        do {
            try await call { api in
                try await api.jobs.logs(request) { response in
                    if response.hasRun { run = response.run }
                    let lines = joiner.add(response.records).map { LogLine($0) }
                    await receive(LogBatch(entries: lines, warning: response.warning.nonEmpty))
                }
            }
        } catch {
            failure = error
        }
        await receive(LogBatch(entries: joiner.finish().map { LogLine($0) }))
        if let failure { throw failure }
        return JobRunSummary(run)
    }
}
