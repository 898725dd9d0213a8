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

/// Tests rescheduling from failed and draining nodes, with real stores, orchestrators and reconcilers.
@Suite(.timeLimit(.minutes(10)))
struct HealingTests {
    private func app(_ replicas: Int = 3, _ change: (inout Service) -> Void = { _ in }) -> App {
        var service = Service.sample("web", replicas: replicas)
        service.lostAfter = .seconds(30)
        service.update.order = .startFirst
        change(&service)
        return App(name: "demo", services: [service])
    }

    private let spread = ["n1": ["demo.web.0"], "n2": ["demo.web.1"], "n3": ["demo.web.2"]]

    /// The replicas on nodes that are up, once each.
    private func live(_ nodes: FakeNodes, without lost: String...) -> [String] {
        Set(nodes.running.filter { !lost.contains($0.key) }.values.flatMap { $0 }).sorted()
    }

    private func desired(_ nodes: FakeNodes, _ node: String = "n1") throws -> DesiredApp {
        try #require(try nodes[node].reconciler.cache.current.apps["demo"])
    }

    @Test func replicasAreRescheduledUntilTheirNodeRecovers() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app()) { _ in }
            #expect(nodes.running == spread)
            let pid = try nodes["n3"].host.pid("demo.web.2")
            nodes.takeDown("n3")
            try await eventually("another node runs it") { live(nodes, without: "n3").count == 3 }
            // Any node may write the move, so n1 can learn of it later.
            let move = try await eventually("n1 has the move") { try desired(nodes).moves.values.first }
            #expect(move.from == "n3" && move.reason == .lost)
            try await eventually("other nodes show it") {
                let services = try await nodes["n2"].view.application("demo").replicas
                let status = services.first { $0.name == "demo.web.2" }?.status
                return status?.state == "running" && status?.movedFrom == "n3" && status?.movedBecause == "lost"
            }
            let why = try await nodes["n2"].view.why("demo.web.2")
            #expect(why.contains { $0.contains(" from n3 ") && $0.contains("; rescheduled by n") }, "\(why)")
            nodes.bringBack("n3")
            try await eventually("it has its replica again") { nodes.running == spread }
            // The replica never stopped on its original node.
            try expectEqual(nodes["n3"].host.pid("demo.web.2"), pid)
            try await eventually("n1 has learned that the move is over") { try desired(nodes).moves.isEmpty }
        }
    }

    /// Nodes fail one after another, and each replica must run on exactly one node.
    @Test func theLastNodeRunsEverything() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app()) { _ in }
            nodes.takeDown("n3")
            try await eventually("two nodes run all") { live(nodes, without: "n3").count == 3 }
            nodes.takeDown("n1")
            try await eventually("one node runs all") { live(nodes, without: "n1", "n3").count == 3 }
            try expectEqual(Set(desired(nodes, "n2").moves.values.map(\.from)), ["n1", "n3"])
            for name in ["n1", "n3"] { nodes.bringBack(name) }
            try await eventually("all are at home") { nodes.running == spread }
        }
    }

    /// Replicas stay on their node if they have local data, are pinned, or have rescheduling turned off.
    @Test(arguments: [0, 1, 2])
    func pinnedReplicasAreNotRescheduled(kind: Int) async throws {
        try await FakeNodes.withGossip { nodes in
            let app = app(1) { service in
                switch kind {
                case 0: service.mounts = [Mount(type: "bind", source: "/srv", destination: "/data")]
                case 1: service.lostAfter = .zero
                default: service.node = "n2"
                }
            }
            try await nodes[kind == 2 ? "n1" : "n2"].apps.create(app) { _ in }
            #expect(nodes.running == ["n2": ["demo.web.0"]])
            try await nodes.settle()
            nodes.takeDown("n2")
            try await Task.sleep(for: .seconds(3))
            #expect(live(nodes, without: "n2").isEmpty)
            let why = try await nodes["n1"].view.why("demo")
            #expect(why.contains { $0.contains("It is not rescheduled, because ") }, "\(why)")
        }
    }

    @Test func aHostPathKeepsItsNodeAfterTheAppIsRemoved() async throws {
        try await FakeNodes.withGossip { nodes in
            let app = app(1) { $0.mounts = [Mount(source: "/srv", destination: "/data")] }
            try await nodes["n2"].apps.create(app) { _ in }
            try await nodes["n2"].apps.delete("demo") { _ in }
            try await nodes.exchangeAll()
            try await nodes["n1"].apps.create(app) { _ in }
            #expect(nodes.running == ["n2": ["demo.web.0"]])
        }
    }

    @Test func commandOverridesConcurrentRescheduling() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app()) { _ in }
            nodes.takeDown("n3")
            try await eventually("another node runs it") { live(nodes, without: "n3").count == 3 }
            try await nodes["n1"].apps.scale("demo", to: 1) { _ in }
            nodes.bringBack("n3")
            try await eventually("one is left") { nodes.running == ["n1": ["demo.web.0"]] }
            try await nodes["n2"].apps.delete("demo") { _ in }
            #expect(nodes.running.isEmpty)
        }
    }

    @Test func replicasAreListedWithoutPlacingThemUnlessObstaclesAreWanted() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app(6)) { _ in }
            let maintenance = try nodes["n1"].apps.maintenance
            for node in ["n1", "n2", "n3"] { try await maintenance.setSchedule(of: node, .cordoned) }
            let checked = try await maintenance.replicas(on: "n1")
            let listed = try await maintenance.replicas(on: "n1", findsObstacles: false)
            #expect(!listed.isEmpty && listed.map(\.id) == checked.map(\.id))
            #expect(checked.allSatisfy { $0.status.hasPrefix("no other node") })
            #expect(listed.allSatisfy { $0.status.isEmpty })
        }
    }

    @Test func drainCausesNoDowntime() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app(6)) { _ in }
            try await nodes["n1"].apps.maintenance.setSchedule(of: "n2", .draining)
            var fewest = 6
            try await eventually("it is empty") {
                fewest = min(fewest, live(nodes).count)
                return nodes.running["n2"] == nil
            }
            #expect(fewest == 6 && live(nodes).count == 6)
            try await eventually("the moves are over") { try desired(nodes).moves.isEmpty }
            try await eventually("the other nodes see that") {
                try await nodes["n3"].apps.maintenance.replicas(on: "n2").isEmpty
            }
            // The node gets no replicas until it is uncordoned.
            try await nodes["n3"].apps.scale("demo", to: 8) { _ in }
            #expect(nodes.running["n2"] == nil)
            try await nodes["n3"].apps.maintenance.setSchedule(of: "n2", nil)
            let moved = try await nodes["n3"].apps.maintenance.rebalance("", isDryRun: true)
            #expect(!moved.isEmpty && moved.allSatisfy { $0.to == "n2" } && nodes.running["n2"] == nil)
            _ = try await nodes["n3"].apps.maintenance.rebalance("demo", isDryRun: false)
            try await eventually("it has its share") {
                nodes.running["n2"]?.count == moved.count && nodes.running.values.reduce(0) { $0 + $1.count } == 8
            }
        }
    }

    @Test func whyDoesNotSuggestForgettingAForgottenNode() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app(1) { $0.node = "n2" }) { _ in }
            nodes.takeDown("n2")
            let advice = try await nodes["n1"].view.why("demo").last ?? ""
            #expect(
                advice.hasSuffix("If n2 is gone for good, run: `sctl node remove --gone --move-apps n2`."),
                "\(advice)"
            )
            for value in [[UInt8(1)], nil] {
                try await nodes["n1"].store.write([StoreChange(Tables.nodeInfo.storeKey("n2"), value)])
            }
            let later = try await nodes["n1"].view.why("demo").last ?? ""
            #expect(
                later.contains("ran on n2, which was removed.") && later.contains("To move the replica, ")
                    && !later.contains("sctl"),
                "\(later)"
            )
        }
    }

    /// The new replica starts only after the old one is gone.
    @Test func aServiceThatStopsFirstNeverRunsTwice() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app(1) { $0.update.order = .stopFirst }) { _ in }
            try await nodes["n2"].apps.maintenance.setSchedule(of: "n1", .draining)
            var most = 0
            try await eventually("it has moved") {
                most = max(most, nodes.running.values.reduce(0) { $0 + $1.count })
                return nodes.running["n1"] == nil && live(nodes).count == 1
            }
            #expect(most == 1)
        }
    }

    @Test func globalServiceRunsOnNodesThatJoinLater() async throws {
        try await FakeNodes.withGossip { nodes in
            nodes.takeDown("n3")
            try await nodes["n1"].apps.create(app(1) { $0.isGlobal = true }) { _ in }
            #expect(nodes.running.mapValues(\.count) == ["n1": 1, "n2": 1])
            nodes.bringBack("n3")
            try await eventually("the third has one") { nodes.running.mapValues(\.count)["n3"] == 1 }
            try expectEqual(desired(nodes, "n3").app.services[0].replicas, 3)
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.scale("demo", to: 1) { _ in }
            }
            #expect(error?.message.contains("one replica per node") == true)
            // The second step of a scale that began before the create.
            let (record, input) = (try desired(nodes), PlacementInput(nodes: [Node(id: "n1")]))
            let inputs = AppCommand.Inputs(digests: [:], placement: input, now: 0, isRestricted: false)
            #expect(throws: AppError.self) {
                try AppCommand.scale("demo.web", replicas: 5).apply(to: record, with: inputs)
            }
        }
    }

    @Test func rollbackRestoresAVersionFromHistory() async throws {
        try await FakeNodes.withGossip { nodes in
            func version(_ number: Int) -> App { app { $0.process.env = ["VERSION=\(number)"] } }
            for number in 1...3 { try await nodes["n1"].apps.create(version(number)) { _ in } }
            try await nodes["n1"].apps.scale("demo", to: 2) { _ in }
            try await nodes.settle()
            let history = try nodes["n2"].view.history(of: "demo")
            #expect(history.map(\.current) == [true, false, false])
            #expect(history.map(\.changes) == [["web: variable VERSION"], ["web: variable VERSION"], []])
            func environment() throws -> [String] { try desired(nodes).app.services[0].process.env }
            try await nodes["n2"].apps.rollback("demo", to: "") { _ in }
            try await eventually("it is back") { try environment() == ["VERSION=2"] }
            try await nodes["n1"].apps.rollback("demo", to: String(history[2].id.prefix(6))) { _ in }
            try expectEqual(environment(), ["VERSION=1"])
            #expect(live(nodes).count == 2)
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.rollback("demo", to: "x") { _ in }
            }
            #expect(error?.code == .notFound)
            try await nodes["n1"].apps.delete("demo") { _ in }
            try expectEmpty(nodes["n1"].store.entries(StoreBucket.history))
        }
    }

    /// A failed version stays in the history, but a rollback skips it by default.
    @Test func aRollbackSkipsVersionsThatFailed() async throws {
        try await FakeNodes.withGossip { nodes in
            func version(_ number: Int) -> App { app { $0.process.env = ["VERSION=\(number)"] } }
            let apps = try nodes["n1"].apps
            try await apps.create(version(1)) { _ in }
            for name in ["n1", "n2", "n3"] {
                try nodes[name].host.state.withLock { $0.badVariables = ["VERSION=2"] }
            }
            await #expect(throws: AppError.self) { try await apps.create(version(2)) { _ in } }
            try await apps.create(version(3)) { _ in }
            let history = try nodes["n1"].view.history(of: "demo")
            #expect(history.map { !$0.failure.isEmpty } == [false, true, false])
            try await apps.rollback("demo", to: "") { _ in }
            try expectEqual(desired(nodes).app.services[0].process.env, ["VERSION=1"])
        }
    }

    @Test func whyReportsHostNameConflictAfterPartition() async throws {
        try await FakeNodes.with { nodes in
            for (name, node, other) in [("a", "n1", "n2"), ("b", "n2", "n1")] {
                var app = app(1) {
                    ($0.node, $0.endpoints) = (
                        node, [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
                    )
                }
                app.name = name
                nodes.takeDown(other)
                try await nodes[node].apps.create(app) { _ in }
                nodes.bringBack(other)
            }
            try await nodes.exchangeAll()
            try await eventually("the newer app says so") {
                try await nodes["n2"].view.why("b").joined().contains("routes shop.test to the older app a.")
            }
        }
    }
}
