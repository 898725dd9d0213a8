import StellarAgent
import StellarCore
import StellarPlanning
import StellarState
import StellarTestKit
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

@Suite(.tags(.full))
struct ScheduledJobTests {
    private static let replica = ContainerID(app: "shop", service: "report", replica: 0)

    /// An app whose job runs every minute.
    private static func shop(
        takes seconds: Int = 2,
        exits status: Int = 0,
        job: String = #""schedule": "* * * * *""#,
        more: String = ""
    ) throws -> App {
        try AppFile.parse(
            #"""
            {"name": "shop", "services": [{"name": "report", "image": "postgres", "job": {\#(job)}\#(more),
                "process": {"args": ["report", "1", "exit", "\#(status)", "after", "\#(seconds)"]}}]}
            """#
        )
    }

    @Test func aJobRunsOncePerMinuteInTheClusterUntilItIsStopped() async throws {
        try await DatabaseCluster.with(Self.shop()) { test in
            test.wait(25 * 60)
            test.expect(Set(test.gaps.dropFirst()), [60])
            test.expect((25...26).contains(test.starts.count), true)
            test.expect(test.runs.count <= JobRun.historyLimit + 1, true)
            test.run(.stop("shop"))
            let count = test.starts.count
            test.wait(300)
            test.expect(test.starts.count, count)
            test.run(.delete("shop"))
            test.wait(10)
            test.expect(test.runs, [])
            test.expect(test.cluster.hosts.flatMap(\.things), [])
        }
    }

    @Test func aScheduleSurvivesTheLossOfItsNode() async throws {
        try await DatabaseCluster.with(Self.shop()) { test in
            test.wait(90)
            let node = test.jobNode
            test.cluster.powerOff(node)
            test.wait(300)
            test.cluster.reconnect()
            test.cluster.restart(node)
            test.wait(300)
            test.expect(test.gaps.allSatisfy { $0 < 120 }, true)
            test.expect((10...12).contains(test.starts.count), true)
            test.expect(Set(test.runs.map { $0.startedAt / 60 }).count, test.starts.count)
        }
    }

    @Test func missedSchedulesCauseOneRun() async throws {
        let app = try Self.shop(job: #""schedule": "*/10 * * * *""#, more: #", "volumes": ["data:/backups"]"#)
        try await DatabaseCluster.with(app) { test in
            _ = test.cluster.run(within: .seconds(700)) { test.runs.last?.state == .succeeded }
            let node = test.jobNode
            test.cluster.powerOff(node)
            test.wait(35 * 60)
            test.expect(test.starts.count, 1)
            test.cluster.reconnect()
            test.cluster.restart(node)
            test.wait(120)
            test.expect(test.starts.count, 2)
        }
    }

    @Test func runsDoNotOverlapAndSurviveADaemonCrash() async throws {
        try await DatabaseCluster.with(Self.shop(takes: 150)) { test in
            test.wait(70)
            let node = test.jobNode
            test.cluster.crash(node)
            test.wait(5)
            test.cluster.restart(node)
            test.wait(600)
            test.expect(test.gaps.allSatisfy { (150...160).contains($0) }, true)
            test.expect(test.runs.map(\.state), [.succeeded, .succeeded, .succeeded, .succeeded, .running])
        }
    }

    @Test(arguments: [false, true])
    func aPartitionDuplicatesRunsUnlessTheJobMustRunOnce(once: Bool) async throws {
        try await DatabaseCluster.with(Self.shop(more: once ? #", "availability": "once""# : "")) { test in
            test.wait(90)
            test.cluster.cutOff(test.jobNode)
            test.wait(300)
            test.cluster.reconnect()
            test.wait(200)
            let minutes = test.runs.map { $0.startedAt / 60 }
            test.expect(Set(minutes).count >= 8, true)
            test.expect(Set(minutes).count == minutes.count, once)
            test.expect(test.gaps.suffix(2), [60, 60])
        }
    }

    @Test(arguments: [(1, 2, "exited with status 1"), (0, 500, "did not finish within its timeout of 10s")])
    func aFailedRunIsRetried(status: Int, seconds: Int, reason: String) async throws {
        let app = try Self.shop(takes: seconds, exits: status, job: #""manual": true, "retries": 2, "timeout": "10s""#)
        try await DatabaseCluster.with(app) { test in
            test.expect(test.starts.count, 0)
            guard let agent = test.cluster.lives[test.jobNode]?.daemon?.reconciler else {
                return test.expect("down", "up")
            }
            test.run(on: test.jobNode) { _ in _ = try await agent.startJob(Self.replica) }
            test.run(on: test.jobNode, refusal: "still in progress") { _ in _ = try await agent.startJob(Self.replica) }
            test.wait(120)
            test.expect(test.starts.count, 3)
            test.expect(test.runs.map { "\($0.state) \($0.attempt) \($0.reason)" }, ["failed 3 \(reason)"])
            test.expect(test.cluster.hosts.flatMap(\.things), [])
        }
    }
}

extension DatabaseCluster {
    private var daemon: SimulatedDaemon? { cluster.up.lazy.compactMap { [cluster] in cluster.lives[$0]?.daemon }.first }

    fileprivate var runs: [JobRun] { daemon?.store.jobRuns(of: "shop") ?? [] }

    fileprivate var jobNode: Int {
        let node = daemon?.reconciler.cache.current.apps["shop"]?.assignment.entries.first?.node
        return cluster.hosts.indices.first { cluster.node($0).id == node } ?? 0
    }

    /// The seconds between consecutive starts, rounded.
    fileprivate var gaps: [Int64] {
        zip(starts, starts.dropFirst()).map { ($1.time - $0.time + 500_000_000) / 1_000_000_000 }
    }
}
