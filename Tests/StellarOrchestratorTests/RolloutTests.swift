import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Rollouts on several nodes: real stores, coordinators and reconcilers on fake hosts.
@Suite(.timeLimit(.minutes(10)))
struct RolloutTests {
    /// Three replicas that change one at a time.
    private func app(_ version: String, _ change: (inout UpdatePolicy) -> Void = { _ in }) -> App {
        var service = Service.sample("web", replicas: 3)
        service.process.env = ["VERSION=\(version)"]
        service.update = UpdatePolicy()
        service.update.minHealthyTime = .milliseconds(300)
        change(&service.update)
        return App(name: "demo", services: [service])
    }

    /// The distinct versions that are running.
    private func versions(_ nodes: FakeNodes) throws -> [String] {
        let all = try ["n1", "n2", "n3"].flatMap { name in
            try nodes[name].host.state.withLock { state in
                state.containers.values.filter(\.isRunning).flatMap(\.service.process.env)
            }
        }
        return Set(all).sorted().map { String($0.dropFirst("VERSION=".count)) }
    }

    /// Returns the error of a failing command.
    private func words(_ body: () async throws -> Void) async -> String {
        (await failure(body) as? AppError)?.message ?? ""
    }

    private func count(_ nodes: FakeNodes) -> Int { nodes.running.values.reduce(0) { $0 + $1.count } }

    @Test func deployUpdatesOneReplicaAtATimeAndWaitsForAll() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            let log = ProgressLog()
            async let created = nodes["n1"].apps.create(app("2"), log.report)
            var counts: Set<Int> = []
            for _ in 0..<2000 where try versions(nodes) != ["2"] {
                counts.insert(count(nodes))
                try await Task.sleep(for: .milliseconds(5))
            }
            _ = try await created
            #expect(counts.min() ?? 0 >= 3 && counts.max() ?? 9 <= 4, "\(counts)")
            #expect(
                count(nodes) == 3 && log.last.values.allSatisfy { [.running, .removed].contains($0) },
                "\(log.last)"
            )
            let new = Dictionary(grouping: log.all.filter { $0.version == .new }, by: \.id).values.map {
                $0.map(\.state)
            }
            #expect(new.count == 3 && new.allSatisfy { $0.firstIndex(of: .running) == $0.count - 1 }, "\(new)")
            let desired = try #require(try nodes["n1"].reconciler.cache.current.apps["demo"])
            #expect(desired.hasSucceeded)
        }
    }

    @Test func aReplicaWhoseNodeDiesInARolloutIsNotReportedAsRunning() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            nodes.takeDown("n3", isSeen: false)
            let log = ProgressLog()
            async let created = nodes["n1"].apps.create(app("2") { $0.maxParallel = 3 }, log.report)
            func there() throws -> [String] {
                let desired = try nodes["n1"].reconciler.cache.current.apps["demo"]
                return desired?.assignment.replicas(on: "n3").map(\.description) ?? []
            }
            try await eventually("it waits for the replica there") {
                try there().contains { log.words.joined().contains("\($0): waiting to become ready") }
            }
            nodes.takeDown("n3")
            _ = try await created
            try expectValue(there()) { !$0.isEmpty }
            for id in try there() {
                #expect(log.last[id] == .waiting && log.words.last { $0.hasPrefix(id) }?.contains("n3 is down") == true)
            }
        }
    }

    @Test func aVersionThatDoesNotRunIsRolledBack() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            let before = nodes.running
            for name in ["n1", "n2", "n3"] { try nodes[name].host.state.withLock { $0.badVariables = ["VERSION=2"] } }
            let error = await #expect(throws: AppError.self) {
                try await nodes["n2"].apps.create(app("2")) { _ in }
            }
            #expect(
                error?.message.contains("exited immediately") == true
                    && error?.message.contains("rolled back") == true
            )
            try expectEqual(versions(nodes), ["1"])
            #expect(nodes.running == before)
            let why = try await nodes["n2"].view.why("demo")
            #expect(why.contains { $0.hasPrefix("demo was rolled back: demo.web.3 failed") }, "\(why)")
            // A later command builds on the running version.
            try await nodes["n2"].apps.scale("demo", to: 4) { _ in }
            try expectEqual(versions(nodes), ["1"])
            #expect(count(nodes) == 4)
        }
    }

    @Test func everyCommandWorksAfterADeployHasStopped() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            for name in ["n1", "n2", "n3"] { try nodes[name].host.state.withLock { $0.badVariables = ["VERSION=2"] } }
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.create(app("2") { $0.onFailure = .pause }) { _ in }
            }
            let message = error?.message ?? ""
            #expect(error?.outcome == .stopped && message.hasPrefix("demo.web.3 failed"), "\(message)")
            #expect(message.contains("the failure action of demo.web is pause. Previous version: web"), "\(message)")
            try expectNil(nodes["n1"].reconciler.cache.current.desired("demo").rollout)
            try expectEqual(versions(nodes), ["1"])
            #expect(count(nodes) == 3)
            for replicas in [2, 5, 3] {
                try await nodes["n1"].apps.scale("demo", to: replicas) { _ in }
                try expectEqual(versions(nodes), ["1"])
                #expect(count(nodes) == replicas)
            }
            // Fix the cause of the failure.
            for name in ["n1", "n2", "n3"] { try nodes[name].host.state.withLock { $0.badVariables = [] } }
            try await nodes.exchangeAll()
            try await nodes["n3"].apps.create(app("2")) { _ in }
            try expectEqual(versions(nodes), ["2"])
            #expect(count(nodes) == 3)
            try await nodes["n3"].apps.rollback("demo", to: "") { _ in }
            try expectEqual(versions(nodes), ["1"])
        }
    }

    @Test func aScaleDoesNotSupersedeARollout() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            async let changed = words {
                try await nodes["n1"].apps.create(app("2") { $0.minHealthyTime = .seconds(1) }) { _ in }
            }
            try await eventually("both versions run") { try versions(nodes) == ["1", "2"] }
            try await nodes["n2"].apps.scale("demo", to: 2) { _ in }
            await expectEqual(changed, "")
            try await eventually("two new replicas run") { try versions(nodes) == ["2"] && count(nodes) == 2 }
        }
    }

    @Test func aRollbackCancelsARollout() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            async let changed = words {
                try await nodes["n1"].apps.create(app("2") { $0.minHealthyTime = .seconds(100) }) { _ in }
            }
            try await eventually("both versions run") { try versions(nodes) == ["1", "2"] }
            try await nodes["n3"].apps.rollback("demo", to: "") { _ in }
            await expectValue(changed) { $0.contains("superseded by a newer command (rollback to 1) for demo from n3") }
            try await eventually("the old version runs alone") {
                try versions(nodes) == ["1"] && count(nodes) == 3
            }
        }
    }

    @Test func laterCommandSupersedesRollout() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            async let second = words {
                try await nodes["n1"].apps.create(app("2") { $0.minHealthyTime = .seconds(100) }) { _ in }
            }
            try await eventually("both versions run") { try versions(nodes) == ["1", "2"] }
            try await nodes["n3"].apps.create(app("3")) { _ in }
            await expectValue(second) { $0.contains("superseded by a newer command (deploy) for demo from n3") }
            try expectEqual(versions(nodes), ["3"])
            #expect(count(nodes) == 3)
        }
    }

    /// Another node resumes the rollout, at whatever step the driver died.
    @Test func anotherNodeResumesRolloutIfDriverDies() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            let policy = { (policy: inout UpdatePolicy) in policy.minHealthyTime = .seconds(1) }
            async let changed = words { try await nodes["n1"].apps.create(app("2", policy)) { _ in } }
            try await eventually("both versions run") { try versions(nodes) == ["1", "2"] }
            await nodes.crash("n1")
            try await eventually("the others have the new version") {
                let running = try ["n2", "n3"].flatMap { name in
                    try nodes[name].host.state.withLock {
                        $0.containers.values.filter(\.isRunning).flatMap(\.service.process.env)
                    }
                }
                let desired = try nodes["n2"].reconciler.cache.current.apps["demo"]
                return Set(running) == ["VERSION=2"] && desired?.rollout == nil
            }
            _ = await changed
        }
    }

    /// After the first new replica starts, the registry fails, and nodes that have not used the image lose their copy.
    @Test func registryOutageDuringRolloutLosesNoReplica() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app("1")) { _ in }
            let (image, hosts) = ("docker.io/library/new:latest", try ["n1", "n2", "n3"].map { try nodes[$0].host })
            var new = app("2") { $0.progressDeadline = .seconds(3) }
            new.services[0].image = image
            await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.create(new) { event in
                    guard let line = event.ofReplica, line.state == .starting else { return }
                    for host in hosts {
                        host.state.withLock {
                            $0.images = $0.images.filter { !$0.hasPrefix(image) }
                            $0.missingImages = [image]
                        }
                    }
                }
            }
            try await eventually("all is as before") { try versions(nodes) == ["1"] && count(nodes) == 3 }
        }
    }
}
