import FoundationEssentials
import StellarAPI
import StellarClient
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite struct JobVerbTests {
    private static func run(_ state: String) -> JobsRun {
        .with { run in
            run.job = "shop.backup"
            run.number = 7
            run.node = "n2"
            run.trigger = "manual"
            run.state = state
            run.attempts = 2
            run.startedAt.seconds = 1000
            run.finishedAt.seconds = 1090
            run.reason = state == "failed" ? "exited with status 3" : ""
        }
    }

    @Test(arguments: ["jobs", "secrets", "volumes"], [false, true])
    func aListingCoversTheProject(group: String, allApps: Bool) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.accepts(StellarMethods.Jobs.list, JobsListRequest.self),
                daemon.accepts(StellarMethods.Secrets.list, SecretsListRequest.self),
                daemon.accepts(StellarMethods.Volumes.list, VolumeListRequest.self),
                daemon.accepts(StellarMethods.Application.get, ApplicationGetRequest.self),
            ]
        } _: { address, daemon in
            try await TemporaryDirectory.with { directory in
                let file = "\(directory)/compose.yaml"
                try TemporaryDirectory.write("{name: staging, services: {web: {image: i}}}".utf8, to: file)
                let arguments = ["-a", address, "-f", file, group, "list"] + (allApps ? ["--all-apps"] : [])
                await expectEqual(SctlMain.run(arguments: arguments, console: Transcript().console), .ok)
                #expect(daemon.requests.first?.contains("staging") == !allApps, "\(daemon.requests)")
            }
        }
    }

    @Test(arguments: [("succeeded", SctlExit.ok), ("failed", .notRunning)])
    func runShowsTheOutputAndReportsTheResult(state: String, status: SctlExit) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Jobs.start) { (_: JobsStartRequest) in Self.run("running") },
                daemon.streaming(StellarMethods.Jobs.logs, JobsLogsRequest.self) {
                    (writer: RPCResponseWriter<JobsLogsResponse>) in
                    try await writer.send(.with { $0.records = [.with { $0.text = .init("dumping".utf8) }] })
                    try await writer.send(.with { $0.run = Self.run(state) })
                },
            ]
        } _: { address, daemon in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "jobs", "run", "shop"), status)
            #expect(transcript.out == "dumping\n")
            let failure = "run 7 of shop.backup failed after 2 attempts: it exited with status 3"
            #expect(transcript.error.contains(failure) == (status != .ok), "\(transcript.error)")
            #expect(daemon.requests.contains { $0.contains("run: 7") && $0.contains("n2") && $0.contains("follow") })

            let json = Transcript()
            await expectEqual(json.sctl("-a", address, "-o", "json", "jobs", "run", "shop"), status)
            #expect(json.out.hasPrefix("{") && json.out.contains(state) && json.error.contains("dumping"))
        }
    }

    @Test(arguments: [("shop.backup.1000007", true), ("shop.backup.7", false)])
    func logLinesOfARunHaveItsNumber(container: String, isRun: Bool) {
        let record = ReplicaLogRecord.with { $0.replica = container }
        #expect(record.jsonText().contains(#""run": 7"#) == isRun)
    }

    @Test func tablesShowSchedulesAndRuns() {
        var job = JobsJob()
        job.name = "shop.backup"
        job.schedule = "0 3 * * *"
        job.node = "n2"
        job.nextRun.seconds = 8400
        job.runs = [Self.run("failed")]
        #expect(
            JobList.table(of: [job], now: 1200) == """
                JOB           SCHEDULE          NODE   NEXT RUN     LAST RUN        RESULT
                shop.backup   0 3 * * * (UTC)   n2     in 2 hours   3 minutes ago   failed: exited with status 3

                """
        )
        #expect(JobList.table(of: [job], now: 9000).contains("10 minutes late"))
        #expect(
            JobList.table(of: job.runs, now: 1200) == """
                RUN   TRIGGER   NODE   STARTED                DURATION   ATTEMPTS   RESULT
                7     manual    n2     1970-01-01T00:16:40Z   1m30s      2          failed: exited with status 3

                """
        )
    }

    @Test func aDryRunShowsChangesAndDowntime() {
        var plan = ApplicationPlanResponse()
        plan.changes = [
            .with { change in
                change.name = "shop.db"
                change.field = "process.env.PASSWORD"
                change.newValue = "(secret)"
            }
        ]
        #expect(
            PlanTable.text(DeployPlan(plan)).hasPrefix(
                "shop.db:\n  process.env.PASSWORD: (not set) → (secret)\n\nREPLICA"
            )
        )
        #expect(PlanTable.text(DeployPlan(plan)).contains("No downtime"))
        plan.downtime = [.with { $0.name = "shop.db" }]
        #expect(
            PlanTable.text(DeployPlan(plan)).contains("Downtime for shop.db")
                && !PlanTable.text(DeployPlan(plan)).contains("No downtime")
        )
    }
}
