import StellarCore
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// Tests the sizes and the waits of a rolling update, by the processes that the hosts ran.
@Suite(.tags(.full))
struct BatchSizeTests {
    private static func shop(_ arguments: String..., replicas: Int = 8, maxParallel: Int? = nil) -> App {
        var service = Service(name: "web", image: "docker.io/library/web:latest", replicas: replicas)
        service.restart = .always
        service.process.args = ["web"] + arguments
        service.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
        service.update.statedMaxParallel = maxParallel
        return App(name: "shop", services: [service])
    }

    @Test(arguments: [nil, 1] as [Int?]) func batchesGrowUnlessTheirSizeIsStated(maxParallel: Int?) async throws {
        try await DatabaseCluster.with(Self.shop("1")) { test in
            for host in test.cluster.hosts { host.faults.delays[.startTask] = .seconds(2) }
            let fewest = test.fewestProcesses(deploying: Self.shop("2", maxParallel: maxParallel)) { _ in true }
            let times = test.starts.filter { $0.process.args[1] == "2" }.map(\.time)
            var sizes = [1]
            for (earlier, later) in zip(times, times.dropFirst()) {
                if later - earlier > 1_000_000_000 { sizes.append(0) }
                sizes[sizes.count - 1] += 1
            }
            test.expect(sizes, maxParallel == nil ? [1, 4, 3] : Array(repeating: 1, count: 8))
            test.expect(fewest, 8)
            test.expect(test.programs, Array(repeating: "web 2", count: 8))
            test.expect(test.cluster.counts.sorted(), [2, 3, 3])
        }
    }

    @Test func nodesAreAskedForMemoryOnlyWhileReplicasAreLeftToStart() async throws {
        try await DatabaseCluster.with(Self.shop("1")) { test in
            test.deploy(Self.shop("2"))
            let requests = test.cluster.hosts.flatMap(\.memoryRequests)
            let lastStart = test.starts.last?.time ?? 0
            test.expect(requests.isEmpty, false)
            test.expect(requests.filter { $0 > lastStart }, [])
        }
    }

    @Test func oldReplicasDrainWhileTheNextBatchStarts() async throws {
        try await DatabaseCluster.with(Self.shop("1")) { test in
            for host in test.cluster.hosts { host.requestDuration = .seconds(8) }
            test.deploy(Self.shop("2"))
            let times = test.starts.filter { $0.process.args[1] == "2" }.map(\.time)
            // Only the drain of the second batch comes before the last start.
            test.expect(times.map { ($0 - times[0]) / 8_000_000_000 }, [0, 0, 0, 0, 0, 1, 1, 1])
        }
    }

    @Test func aVersionThatCrashesInItsWatchNeverHasTheServiceToItself() async throws {
        try await DatabaseCluster.with(Self.shop("1")) { test in
            let crashing = Self.shop("2", "exit", "1", "after", "4")
            let fewest = test.fewestProcesses(deploying: crashing, refusal: "was rolled back") { $0 == "web 1" }
            test.expect(fewest, 3)
            test.expect(test.programs, Array(repeating: "web 1", count: 8))
        }
    }

    @Test func aReleaseIsLiveWhileItsLastOldReplicaDrains() async throws {
        try await DatabaseCluster.with(Self.shop("1", replicas: 1)) { test in
            for host in test.cluster.hosts { host.requestDuration = .seconds(3) }
            let whenLive = Mutex<[[String]]>([])
            test.run { apps in
                try await apps.create(Self.shop("2", replicas: 1)) { event in
                    if case .live = event { whenLive.withLock { $0.append(test.programs) } }
                }
            }
            test.expect(whenLive.withLock { $0 }, [["web 1", "web 2"]])
        }
    }

    @Test func aCrashIsReportedWhileTheLastOldReplicaDrains() async throws {
        try await DatabaseCluster.with(Self.shop("1", replicas: 1)) { test in
            for host in test.cluster.hosts { host.requestDuration = .seconds(8) }
            let hasStopped = Mutex<[Bool]>([])
            test.run(refusal: "was rolled back") { apps in
                try await apps.create(Self.shop("2", "exit", "1", "after", "3", replicas: 1)) { event in
                    guard case .replica(let replica) = event, replica.state == .failed else { return }
                    hasStopped.withLock { $0.append(!test.programs.contains("web 1")) }
                }
            }
            test.expect(hasStopped.withLock { $0.first }, false)
        }
    }
}

extension DatabaseCluster {
    /// Deploys an app, and returns the lowest number of matching ``programs`` that ran meanwhile.
    fileprivate func fewestProcesses(deploying app: App, refusal: String? = nil, where matches: (String) -> Bool) -> Int
    {
        let outcome = Mutex<String?>(nil)
        cluster.command(on: 2, seconds: 0) { apps in
            let error = await failure { try await apps.create(app) { _ in } }
            outcome.withLock { $0 = error.map { StellarError(of: $0).message } ?? "success" }
        }
        var fewest = Int.max
        _ = cluster.run(within: .seconds(120), every: .milliseconds(20)) {
            fewest = min(fewest, programs.count(where: matches))
            return outcome.withLock { $0 != nil }
        }
        expect(outcome.withLock { $0 } ?? "no outcome", contains: refusal ?? "success")
        return fewest
    }
}
