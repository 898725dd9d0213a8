import StellarAPI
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

@Suite(.timeLimit(.minutes(10)))
struct HistoryTests {
    private func app(_ version: Int) -> App {
        var service = Service.sample("web")
        service.node = "n1"
        service.process.env = ["VERSION=\(version)"]
        return App(name: "demo", services: [service])
    }

    private func environment(_ nodes: FakeNodes) throws -> [String] {
        try nodes["n1"].reconciler.cache.current.desired("demo").app.services[0].process.env
    }

    @Test func aRollbackIsANewEntry() async throws {
        try await FakeNodes.with { nodes in
            let node = try nodes["n1"]
            for version in 1...2 { try await node.apps.create(app(version)) { _ in } }
            let before = try node.view.history(of: "demo")
            try await node.apps.rollback("demo", to: "1") { _ in }
            try await node.apps.scale("demo", to: 2) { _ in }
            let history = try node.view.history(of: "demo")
            #expect(history.map(\.number) == [3, 2, 1])
            #expect(history.map(\.current) == [true, false, false])
            #expect(history.map(\.id) == [before[1].id, before[0].id, before[1].id])
            #expect(history[0].command == "rollback to 1" && history[0].changes == ["web: variable VERSION"])
            #expect(history[2] == before[1])
            // Every role sees this field.
            #expect(AppHistory(of: "demo", in: node.reconciler.store).revisions[0].changes == ["web: variables"])
        }
    }

    @Test func aSecondRollbackGoesFurtherBack() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            for version in 1...3 { try await apps.create(app(version)) { _ in } }
            for version in [2, 1] {
                try await apps.rollback("demo", to: "") { _ in }
                try expectEqual(environment(nodes), ["VERSION=\(version)"])
            }
            let error = await #expect(throws: AppError.self) { try await apps.rollback("demo", to: "") { _ in } }
            #expect(error?.code == .notFound)
            try await apps.rollback("demo", to: "3") { _ in }
            try expectEqual(environment(nodes), ["VERSION=3"])
        }
    }

    @Test func eachVersionHasTheCommitOfItsCode() async throws {
        try await FakeNodes.with { nodes in
            let node = try nodes["n1"]
            // The second and third deploys change nothing, and the last one is a revert.
            for (version, commit) in [
                (1, "0000000-dirty"), (1, "aaaaaaa"), (1, "bbbbbbb"), (2, "ccccccc"), (1, "ddddddd"),
            ] {
                try await node.apps.commands.run(.deploy(app(version)), commit: GitCommit(commit)) { _ in }
            }
            try await node.apps.commands.run(.update(app(3))) { _ in }
            try await node.apps.rollback("demo", to: "1") { _ in }
            try await node.apps.create(app(4)) { _ in }
            let commits = try node.view.history(of: "demo").reversed().map(\.commit)
            #expect(commits == ["aaaaaaa", "ccccccc", "ddddddd", "ddddddd", "aaaaaaa", ""])
        }
    }

    @Test func aFailureMarkKeepsTheNodeAndTimeOfAnEntry() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app(1)) { _ in }
            try await nodes.exchangeAll()
            let other = try nodes["n2"]
            var expected = try other.view.history(of: "demo")
            let desired = try other.reconciler.cache.current.desired("demo")
            try await other.store.write(
                AppHistory(of: "demo", in: other.store).mark(desired.release, failure: "it failed")
            )
            expected[0].failure = "it failed"
            try expectEqual(other.view.history(of: "demo"), expected)
            #expect(expected[0].node == "n1")
        }
    }

    @Test func aRollbackSkipsARevisionThatAConcurrentDeploySuperseded() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app(1)) { _ in }
            try await nodes.exchangeAll()
            // n2 writes version 2, but n1 deploys version 3 before it hears of that.
            let other = try nodes["n2"]
            let first = try other.reconciler.cache.current.desired("demo")
            var superseded = first
            superseded.app = app(2)
            let history = AppHistory(of: "demo", in: other.store)
            try await other.store.write(history.record(&superseded, replacing: first, node: "n2", time: 0))
            try await nodes["n1"].apps.create(app(3)) { _ in }
            try await nodes.exchangeAll()
            try expectEqual(nodes["n1"].view.history(of: "demo").map(\.number), [2, 2, 1])
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.rollback("demo", to: "2") { _ in }
            }
            #expect(error?.code == .invalidArgument)
            try await nodes["n1"].apps.rollback("demo", to: "") { _ in }
            try expectEqual(environment(nodes), ["VERSION=1"])
        }
    }

    @Test func aRestoredAppKeepsItsRollbackTarget() async throws {
        try await FakeNodes.with { nodes in
            let node = try nodes["n1"]
            for version in 1...2 { try await node.apps.create(app(version)) { _ in } }
            var restored = try node.reconciler.cache.current.desired("demo")
            let history = AppHistory(of: "demo", in: node.store)
            try await node.store.write(history.record(&restored, from: .backup, replacing: nil, node: "n1", time: 0))
            #expect(restored.release.id.number == 3 && restored.release.parent?.number == 1)
            try await node.apps.rollback("demo", to: "") { _ in }
            try expectEqual(environment(nodes), ["VERSION=1"])
        }
    }

    @Test func whyNamesALostRemoval() async throws {
        try await FakeNodes.with { nodes in
            let node = try nodes["n1"]
            try await node.apps.create(app(1)) { _ in }
            let desired = try node.reconciler.cache.current.desired("demo")
            try await node.store.write(AppRemoval.record(desired, at: .zero, in: node.store))
            try await expectValue(node.view.why("demo").joined()) { !$0.contains("was lost") }
            try await node.store.write([Tables.apps.put(desired, at: "demo")])
            try await expectValue(node.view.why("demo").joined()) { $0.contains("The removal of demo on n1 was lost") }
        }
    }

    @Test func failedDeploysDoNotPushOutTheRollbackTarget() async throws {
        try await FakeNodes.with { nodes in
            let node = try nodes["n1"]
            try await node.apps.create(app(1)) { _ in }
            let working = try node.reconciler.cache.current.desired("demo")
            for version in 2...15 {
                var next = working
                next.app = app(version)
                let history = AppHistory(of: "demo", in: node.store)
                try await node.store.write(history.record(&next, replacing: working, node: "n1", time: 0))
            }
            try expectEqual(node.view.history(of: "demo").map(\.number), [15, 14, 13, 12, 11, 10, 9, 8, 7, 1])
        }
    }
}
