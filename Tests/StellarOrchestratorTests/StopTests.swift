import StellarAPI
import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Apps that people stop and start again.
@Suite(.timeLimit(.minutes(5))) struct StopTests {
    private let app = App.sample("demo", [.sample("db"), .sample("web", replicas: 3)])

    private func code(_ body: () async throws -> Void) async -> StellarError.Code? {
        do {
            try await body()
            return nil
        } catch {
            return StellarError(of: error).code
        }
    }

    @Test func anAppStartsWithAsManyReplicasAsItHad() async throws {
        try await FakeNodes.with { nodes in
            let (one, other) = (try nodes["n1"], try nodes["n2"])
            try await one.apps.create(app) { _ in }
            let before = nodes.running
            try await one.apps.commands.run(.stop("demo")) { _ in }
            #expect(nodes.running.isEmpty)
            try await one.apps.commands.run(.stop("demo")) { _ in }
            #expect(nodes.running.isEmpty)
            try await nodes.exchangeAll()
            await expectEqual(other.view.applications().first?.replicas.isEmpty, true)
            try await other.apps.commands.run(.start("demo.web")) { _ in }
            #expect(nodes.running.values.joined().count == 3)
            try await other.apps.commands.run(.start("demo")) { _ in }
            #expect(nodes.running.values.joined().sorted() == before.values.joined().sorted())
            await expectEqual(code { try await other.apps.commands.run(.start("demo")) { _ in } }, .failedPrecondition)
            await expectEqual(
                code { try await other.apps.commands.run(.stop("demo.web.1")) { _ in } },
                .invalidArgument
            )
            await expectEqual(code { try await other.apps.commands.run(.stop("demo.api")) { _ in } }, .notFound)
        }
    }

    @Test func stoppingAGlobalServiceIsExplained() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            var global = App.sample("demo", [.sample("agent")])
            global.services[0].isGlobal = true
            try await apps.create(global) { _ in }
            var message = ""
            do { try await apps.commands.run(.stop("demo")) { _ in } } catch {
                message = StellarError(of: error).message
            }
            #expect(message.contains("demo.agent, which is a global service"))
        }
    }

    @Test func aGlobalServiceCanBeRemoved() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            var global = App.sample("demo", [.sample("agent"), .sample("web")])
            global.services[0].isGlobal = true
            try await apps.create(global) { _ in }
            try await apps.delete("demo.agent") { _ in }
            try expectEqual(apps.context.cache.current.desired("demo").services.map(\.name), ["web"])
            #expect(Array(nodes.running.values.joined()) == ["demo.web.0"])
        }
    }

    /// An app file without a number says nothing about how many replicas there are.
    @Test func stoppedAppKeepsItsScaleThroughADeploy() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            try await apps.create(.sample("demo", [.sample("web")])) { _ in }
            try await apps.scale("demo", to: 3) { _ in }
            try await apps.commands.run(.stop("demo")) { _ in }
            let deploy = AppCommand.deploy(.sample("demo", [.sample("web")]), keepingScaleOf: ["web"])
            let stopped = await apps.commands.latest("demo")
            #expect(deploy.spec(given: stopped)?.services[0].replicas == 0)
            let warning = "demo.web stays stopped; to start it: `sctl start demo.web`"
            try await expectEqual(apps.commands.dryRun(ChangeRequest(deploy)).warnings, [warning])
            let log = ProgressLog()
            try await apps.commands.run(deploy, log.report)
            #expect(log.findings == [.warning(warning)])
            #expect(nodes.running.values.joined().isEmpty)
            try await apps.commands.run(.start("demo")) { _ in }
            #expect(nodes.running.values.joined().count == 3)
            try expectEqual(apps.context.cache.current.desired("demo").override(of: "web").replicas, 3)
        }
    }

    @Test func aScaleHoldsUntilTheFileChangesItsCount() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            try await apps.create(app) { _ in }
            try await apps.scale("demo.web", to: 5) { _ in }
            let plan = try await apps.commands.dryRun(ChangeRequest(.deploy(app)))
            #expect(
                plan.warnings == ["demo.web stays scaled to 5; to use the app file's count: `sctl scale demo.web 3`"]
            )
            try await apps.create(app) { _ in }
            #expect(nodes.running.values.joined().count == 6)
            var changed = app
            changed.setReplicas(of: "web", to: 2)
            try await apps.create(changed) { _ in }
            #expect(nodes.running.values.joined().count == 3)
        }
    }

    @Test func aStoppedAppKeepsItsNumbersThroughARollback() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            var changed = app
            changed.services[0].process.env = ["A=1"]
            for form in [app, changed] { try await apps.create(form) { _ in } }
            try await apps.commands.run(.stop("demo")) { _ in }
            try await apps.rollback("demo", to: "") { _ in }
            try await apps.commands.run(.start("demo")) { _ in }
            #expect(nodes.running.values.joined().count == 4)
        }
    }

    @Test func onlyAnAdminBringsBackAPrivilegedService() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            var app = App.sample("demo", [.sample("web"), .sample("debug")])
            app.services[1].privileged = true
            try await apps.create(app) { _ in }
            try await apps.delete("demo.debug") { _ in }
            let revive = AppCommand.scale("demo.debug", replicas: 1)
            let error = await #expect(throws: AppError.self) {
                try await apps.commands.run(revive, by: Requester(role: .deploy)) { _ in }
            }
            #expect(error?.code == .permissionDenied)
            let before = nodes.running.values.joined().count
            try await apps.commands.run(revive) { _ in }
            #expect(nodes.running.values.joined().count == before + 1)
        }
    }
}
