import StellarAPI
import StellarCore
import StellarPlanning
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState
@testable import StellarStore

@Suite(.timeLimit(.minutes(10)))
struct DryRunTests {
    private func plan(_ services: [Service], on nodes: FakeNodes) async throws -> ApplicationPlanResponse {
        let request = ApplicationCreateRequest(App(name: "demo", services: services))
        return try await nodes["n1"].apps.plan(.with { $0.create = request })
    }

    @Test func downtimeIsReportedIfNoReplicaKeepsRunning() async throws {
        try await FakeNodes.with { nodes in
            var services: [Service] = [.sample("web"), .sample("one"), .sample("two", replicas: 2), .sample("gone")]
            for index in services.indices { services[index].update.order = index == 0 ? .startFirst : .stopFirst }
            services[2].update.maxParallel = 1
            try await expectEmpty(plan(services, on: nodes).downtime)
            try await nodes["n1"].apps.create(App(name: "demo", services: services)) { _ in }
            let same = try await plan(services, on: nodes)
            #expect(same.downtime.isEmpty && same.changes.isEmpty, "\(same)")

            services.removeLast()
            for index in services.indices { services[index].process.env = ["PASSWORD=hunter2"] }
            let changed = try await plan(services, on: nodes)
            #expect(changed.downtime.map(\.name) == ["demo.gone", "demo.one"])
            #expect(changed.downtime.last?.reason.hasSuffix("stop_first") == true)
            #expect(changed.changes.map(\.name) == ["demo.web", "demo.one", "demo.two"])
            #expect(changed.changes.allSatisfy { $0.field == "process.env.PASSWORD" && $0.newValue == "(secret)" })

            services[2].update.maxParallel = 2
            try await expectEqual(
                plan(services, on: nodes).downtime.map(\.name),
                ["demo.gone", "demo.one", "demo.two"]
            )
        }
    }

    @Test(arguments: [StellarError.Code.unavailable, .unauthenticated])
    func onlyAnOutageOfTheRegistryIsTolerated(code: StellarError.Code) async throws {
        try await FakeNodes.with(["n1"]) { nodes in
            try nodes["n1"].host.registryError = code
            let response = try? await plan([Service(name: "web", image: "docker.io/library/private:1")], on: nodes)
            #expect((response != nil) == (code == .unavailable))
            _ = try await plan([Service(name: "web", image: "demo.pushed.stellar/web:latest")], on: nodes)
        }
    }

    @Test func anAppsImageDoesNotHideALaterOneForAllApps() async throws {
        try await FakeNodes.with(["n1"]) { nodes in
            let store = try nodes["n1"].store
            func push(_ tag: String, _ content: String, at time: Int64) async throws {
                let digest = "sha256:" + String(repeating: content, count: 64)
                let image = PushedImage(digest: digest, time: time, isRestricted: false)
                _ = try await store.write([Tables.pushedImages.put(image, at: tag)])
            }
            let app = App(name: "demo", services: [Service(name: "web", image: "docker.io/library/web:2")])
            let own = "demo.pushed.stellar/web:2"
            try await push(own, "a", at: 1)
            try await push("pushed.stellar/web:2", "a", at: 2)
            try expectEqual(store.preferringPushedImages(in: app).services[0].image, own)
            try await push("pushed.stellar/web:2", "b", at: 3)
            let error = await #expect(throws: StellarError.self) { try await plan(app.services, on: nodes) }
            #expect(error?.message.contains("sctl images push --app demo") == true)
            #expect(throws: StellarError.self) { try store.preferringPushedImages(in: app, deploying: ["web"]) }
            try expectEqual(store.preferringPushedImages(in: app, deploying: ["db"]).services[0].image, own)
            try await push(own, "a", at: 4)
            try expectEqual(store.preferringPushedImages(in: app).services[0].image, own)
        }
    }

    @Test(arguments: [false, true]) func valuesAreHiddenUntilAskedFor(showsValues: Bool) async throws {
        try await FakeNodes.with { nodes in
            var web = Service.sample("web")
            try await nodes["n1"].apps.create(App(name: "demo", services: [web])) { _ in }
            web.process.args = ["serve", "--pw", "MARK-1"]
            web.process.env = ["DSN=MARK-2"]
            web.labels = ["auth": "MARK-3"]
            web.preStart = [PreStartStep(command: ["psql", "MARK-4"])]
            var request = ApplicationPlanRequest()
            request.create = ApplicationCreateRequest(App(name: "demo", labels: ["key": "MARK-5"], services: [web]))
            request.showValues = showsValues
            let plan = try await nodes["n1"].apps.plan(request)
            #expect(plan.changes.count == 5)
            for number in 1...5 { #expect(plan.textFormatString().contains("MARK-\(number)") == showsValues) }
        }
    }

    @Test func jobsAndPreStartStepsAreRunsNotContainers() async throws {
        try await FakeNodes.with { nodes in
            var services: [Service] = [.sample("migrate"), .sample("nightly"), .sample("web")]
            services[0].job = JobPolicy()
            services[1].job = JobPolicy()
            services[1].job?.schedule = try CronSchedule("@daily")
            services[2].preStart = [PreStartStep(command: ["check", "config"])]
            let steps = try await plan(services, on: nodes).steps.map { "\($0.replica) \($0.action) \($0.note)" }
            #expect(
                steps == [
                    "demo.web run pre_start step 1", "demo.migrate.0 run ",
                    "demo.nightly.0 schedule @daily (UTC)", "demo.web.0 create ",
                ]
            )
        }
    }
}
