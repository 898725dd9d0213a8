import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// A deploy says when it is live, and is watched to the end whether or not its user waits.
struct LiveReportTests {
    private struct Record: Sendable {
        var reports: [LiveReport] = []
        /// nil while the command runs.
        var hasSucceeded: Bool?
    }

    private final class Recorder: Sendable {
        let record = Mutex(Record())

        @Sendable func add(_ progress: CommandProgress) {
            if case .live(let report) = progress { record.withLock { $0.reports.append(report) } }
        }
    }

    private static func request(_ arguments: String, hasWorker: Bool = false) throws -> ChangeRequest {
        let list = arguments.split(separator: " ").map { "\"\($0)\"" }.joined(separator: ", ")
        let web =
            #"{"name": "web", "image": "shop", "restart": true, "process": {"args": [\#(list)]}, "endpoints": ["shop.test:80/http"]}"#
        let worker = hasWorker ? #", {"name": "worker", "image": "shop", "restart": true}"# : ""
        var request = ChangeRequest(.deploy(try AppFile.parse(#"{"name": "shop", "services": [\#(web)\#(worker)]}"#)))
        request.watchesStartup = true
        return request
    }

    /// What the user has seen after four seconds, and at the end.
    private static func deploy(_ request: ChangeRequest, in cluster: ClusterSimulation) -> (early: Record, end: Record)
    {
        let recorder = Recorder()
        cluster.command(seconds: 4) { apps in
            let hasSucceeded = (try? await apps.commands.run(request, recorder.add)) != nil
            recorder.record.withLock { $0.hasSucceeded = hasSucceeded }
        }
        let early = recorder.record.withLock { $0 }
        cluster.run(for: .seconds(40))
        return (early, recorder.record.withLock { $0 })
    }

    @Test(arguments: [(false, false), (false, true), (true, false)])
    func theURLIsReportedOnceBeforeTheWatchEnds(isUpdate: Bool, hasWorker: Bool) async throws {
        let (early, end) = try await ClusterSimulation.with(1) { cluster in
            if isUpdate { _ = Self.deploy(try Self.request("1"), in: cluster) }
            return Self.deploy(try Self.request("2", hasWorker: hasWorker), in: cluster)
        }
        let report = try #require(early.reports.first)
        #expect(early.hasSucceeded == nil)
        #expect(report.urls == [LiveReport.URL(service: "shop.web", url: "http://shop.test", status: 200)])
        #expect(report.remainingWatch > .seconds(1) && report.remainingWatch <= .seconds(5))
        #expect(end.reports.count == 1 && end.hasSucceeded == true)
    }

    @Test(arguments: [false, true], [("2 http-500", 0), ("2 exit 1 after 4", 1)])
    func onlyAVersionThatAnswersIsLiveAndItCanStillFail(isUpdate: Bool, version: (String, Int)) async throws {
        let end = try await ClusterSimulation.with(1) { cluster in
            if isUpdate { _ = Self.deploy(try Self.request("1"), in: cluster) }
            return Self.deploy(try Self.request(version.0), in: cluster).end
        }
        #expect(end.reports.count == version.1 && end.hasSucceeded == false)
    }

    @Test func aReplicaWithoutACheckMustRunForASecondFirst() async throws {
        let end = try await ClusterSimulation.with(1) { cluster in
            Self.deploy(try Self.request("1", hasWorker: true), in: cluster).end
        }
        #expect(end.reports.map { $0.remainingWatch <= .seconds(4) } == [true])
    }

    @Test func aFirstDeployIsWatchedAfterItsUserHasLeft() async throws {
        let ending = try await ClusterSimulation.with(1) { cluster in
            let request = try Self.request("1 exit 1 after 4")
            cluster.command { apps in
                let (reports, continuation) = AsyncStream<Void>.makeStream()
                await withTaskGroup(of: Void.self) { group in
                    group.addTask {
                        _ = try? await apps.commands.run(request) { if case .live = $0 { continuation.finish() } }
                    }
                    for await _ in reports {}
                    group.cancelAll()
                }
            }
            return cluster.shop(on: 0)?.lastFailure?.ending
        }
        #expect(ending == .stopped)
    }
}
