import StellarCore
import StellarStore
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarPlanning
@testable import StellarSimulator
@testable import StellarState

struct DeployExtentTests {
    @Test func otherServicesKeepTheirSettingsScaleAndStop() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            var app = App.sample("demo", [.sample("web"), .sample("worker"), .sample("idle"), .sample("orphan")])
            try await apps.create(app) { _ in }
            try await apps.scale("demo.worker", to: 2) { _ in }
            for name in ["demo.web", "demo.idle"] { try await apps.commands.run(.stop(name)) { _ in } }
            let before = try apps.context.cache.current.desired("demo")

            app.services.removeLast()
            for index in app.services.indices { app.services[index].process.env = ["VERSION=2"] }
            let extent = DeployExtent(services: ["web", "orphan"], startsStopped: true)
            try await apps.commands.run(.deploy(app, extent: extent)) { _ in }
            let after = try apps.context.cache.current.desired("demo")
            #expect(after.app.services[0] == app.services[0])
            #expect(after.pinned.services[1...] == before.pinned.services[1...2])
            #expect(after.override(of: "idle").isStopped && after.wantedReplicas(of: "idle") == 1)
            #expect(after.override(of: "worker").replicas == 2 && after.override(of: "web") == ServiceOverride())
        }
    }

    @Test func aSharedTagMovesOnlyForTheNamedService() {
        let (shared, own) = ("docker.io/library/app:1", "docker.io/library/db:1")
        let digest = "sha256:" + String(repeating: "a", count: 64)
        let app = App(
            name: "demo",
            services: [
                Service(name: "web", image: shared), Service(name: "worker", image: shared),
                Service(name: "db", image: own),
            ]
        )
        var current = DesiredApp(
            app: app,
            assignment: Assignment(),
            createdAt: 0,
            images: [shared: digest, own: digest]
        )
        for id in app.replicaIDs { current.assignment[id] = "n1" }
        let extent = DeployExtent(services: ["web"])
        let merged = extent.merge(app, into: current)
        #expect(merged.services.map { ImageReference($0.image)?.digest } == [nil, digest, nil])
        #expect(extent.release(of: app, defaultCounts: [], over: current, at: .zero).images == [own: digest])
        #expect(AppCommand.deploy(app, extent: extent).imagesToResolve(in: current).map(\.name) == ["web"])
    }
}
