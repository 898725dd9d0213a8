import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct JobList: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List jobs, or the recent runs of one job.",
        usage: "sctl [global options] jobs list [<name> ...]",
        discussion: """
            Shows each job's schedule, next run and last result. Services with pre_start steps are listed too.

            EXAMPLES:
              sctl jobs list              # List the project's jobs, or all
              sctl jobs list shop         # List the jobs of one app
              sctl jobs list shop.backup  # List the recent runs of one job
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @Argument(
        help: ArgumentHelp(
            "The app or job: APP or APP.SERVICE. (default: this directory's project, or all)",
            valueName: "name"
        ),
        completion: NameCompletion.jobs
    )
    var names: [String] = []

    func run(with client: ClusterClient) async throws {
        let listing = try await list(names, in: scope) { (names: $0, jobs: try await client.listJobs($0)) }
        let jobs = listing?.jobs.items ?? []
        for job in jobs where !job.warning.isEmpty { console.note("warning: \(job.name): \(job.warning)".singleLine) }
        try render(gathered: listing?.jobs ?? Gathered()) {
            let now = Int64(time(nil))
            let isOneJob = names.count == 1 && listing?.names.first.flatMap { Selection($0) }?.service != nil
            return isOneJob ? Self.table(of: jobs.flatMap(\.runs), now: now) : Self.table(of: jobs, now: now)
        }
    }

    /// - Parameter now: seconds since 1970.
    static func table(of jobs: [JobsJob], now: Int64) -> String {
        var table = Table(["JOB", "SCHEDULE", "NODE", "NEXT RUN", "LAST RUN", "RESULT"], minimumWidth: 0)
        for job in jobs {
            table.add(
                job.name,
                job.scheduleText,
                job.node.isEmpty ? "-" : job.node,
                job.nextRunText(now: now),
                job.runs.first?.startedAt.ago(now: now) ?? "never",
                job.runs.first?.result ?? "-"
            )
        }
        return table.text
    }

    static func table(of runs: [JobsRun], now: Int64) -> String {
        var table = Table(["RUN", "TRIGGER", "NODE", "STARTED", "DURATION", "ATTEMPTS", "RESULT"], minimumWidth: 0)
        for run in runs {
            let duration = run.startedAt.span(to: run.hasFinishedAt ? run.finishedAt.seconds : now)
            table.add(
                "\(run.number)",
                run.trigger,
                run.node,
                run.startedAt.text,
                GoDuration.format(max(duration, .zero)),
                "\(run.attempts)",
                run.result
            )
        }
        return table.text
    }
}

extension JobsJob {
    fileprivate var scheduleText: String {
        guard !schedule.isEmpty else { return JobTrigger(rawValue: trigger) == .deploy ? "on deploy" : trigger }
        if (try? CronSchedule(schedule))?.followsAddresses == true { return schedule }
        return "\(schedule) (\(timezone.isEmpty ? "UTC" : timezone))"
    }

    fileprivate func nextRunText(now: Int64) -> String {
        guard hasNextRun else { return stopped ? "stopped" : "-" }
        let late = nextRun.span(to: now)
        if late < .zero { return "in \(RelativeTime.format(.zero - late))" }
        return late < .seconds(60) ? "now" : "\(RelativeTime.format(late)) late"
    }
}

extension JobsRun {
    fileprivate var result: String {
        JobRunSummary.State(rawValue: state) == .failed && !reason.isEmpty ? "failed: \(reason)" : state
    }
}
