import StellarAPI
public import StellarCore
public import StellarPlatform
import SwiftProtobuf

/// One run of a job or of a `pre_start` step, including its retries.
public struct JobRunSummary: ClusterResult {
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
    public var job: String { document["job"].text }
    /// Counts the job's runs from 1.
    public var number: Int { document["run"].int ?? 0 }
    /// The state.
    public var state: State { document["state"].word() ?? .running }
    /// When the first attempt started.
    public var startTime: Date { document["started_at"].time }
    /// Why the last attempt failed.
    public var reason: String? { document["reason"].string }
    /// The node that runs it.
    public var node: String { document["node"].text }
    /// What started the run; nil if the cluster is newer than this client.
    public var triggerKind: JobTrigger? { JobTrigger(rawValue: trigger) }
    /// The ``triggerKind`` as text.
    public var trigger: String { document["trigger"].text }
    /// The number of attempts so far.
    public var attempts: Int { document["attempts"].int ?? 0 }
    /// When it finished.
    public var finishTime: Date? { document["finished_at"].date }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("job", "run") }
}

/// A job, or a service that has `pre_start` steps, as in `sctl jobs list`.
public struct JobSummary: ClusterResult {
    /// The job, as `APP.SERVICE`.
    public var name: String { document["name"].text }
    /// What starts the job; nil if the cluster is newer than this client.
    public var triggerKind: JobTrigger? { JobTrigger(rawValue: trigger) }
    /// The ``triggerKind`` as text.
    public var trigger: String { document["trigger"].text }
    /// The schedule in cron syntax.
    public var schedule: String? { document["schedule"].string }
    /// The IANA time zone of the schedule; nil for UTC.
    public var timeZone: String? { document["timezone"].string }
    /// The node that starts the next run.
    public var node: String? { document["node"].string }
    /// When the next scheduled run is due. A time in the past means that it is late.
    public var nextRunTime: Date? { document["next_run"].date }
    /// Why the time of the next run could not be computed.
    public var warning: String? { document["warning"].string }
    /// Whether the service has 0 replicas.
    public var isStopped: Bool { document["stopped"].isTrue }
    /// The last 20 runs, newest first.
    public var runs: [JobRunSummary] { document["runs"].results() }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "runs") }
}

extension ClusterClient {
    /// Starts the job `APP.SERVICE`, and waits until it has succeeded or failed. Cancelling the task does not stop it.
    public func runJob(
        _ name: String,
        output: (LogBatch<LogLine>) async -> Void = { _ in },
        onStart: (JobRunSummary) async -> Void = { _ in }
    ) async throws -> JobRunSummary {
        let run = JobRunSummary(
            json: try await call(timeout: Self.queryTimeout) { try await $0.jobs.start(.with { $0.name = name }) }
        )
        await onStart(run)
        return try await readLogs(
            ofJob: run.job,
            run: run.number,
            node: run.node,
            follow: true,
            allowsMissingNodes: true,
            receive: output
        )
    }

    /// Reads the output of one run of a job or of a `pre_start` step. This throws if the connected node fails.
    ///
    /// - Parameters:
    ///   - name: `APP.SERVICE`.
    ///   - number: The run's number; nil for the latest run.
    ///   - node: The run's node. Runs on both sides of a network partition can have the same number.
    ///   - follow: Whether to wait until the run has finished.
    ///   - allowsMissingNodes: Whether to accept the last lines if the log is deleted or its node is unreachable.
    ///   - receive: Receives the output.
    /// - Returns: The run's state at the end of the output.
    /// - Throws: ``PartialResultError`` after the last lines, if the rest is missing and that is not allowed.
    @discardableResult
    public func readLogs(
        ofJob name: String,
        run number: Int? = nil,
        node: String? = nil,
        follow: Bool = false,
        allowsMissingNodes: Bool = false,
        receive: (LogBatch<LogLine>) async -> Void
    ) async throws -> JobRunSummary {
        var request = JobsLogsRequest()
        request.name = name
        request.run = UInt32(clamping: number ?? 0)
        request.node = node ?? ""
        request.follow = follow
        var run = JobsRun()
        var joiner = LogLineJoiner()
        var missing: [ClusterMissingNode] = []
        var failure: (any Error)?
        do {
            try await call { api in
                try await api.jobs.logs(request) { response in
                    if response.hasRun { run = response.run }
                    missing += response.missing
                    await receive(LogBatch(records: joiner.add(response.records), missing: response.missing))
                }
            }
        } catch {
            failure = error
        }
        await receive(LogBatch(records: joiner.finish()))
        if let failure { throw failure }
        if !allowsMissingNodes { try missing.requireNone() }
        return JobRunSummary(json: run)
    }
}
