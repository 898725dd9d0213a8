import StellarAPI
import StellarCore
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Image digests are resolved once, by the node that accepts the command, and are the same on all nodes.
@Suite struct AppImagesTests {
    private static let image = "docker.io/library/img:latest"
    private let app = App.sample("demo", [.sample("web", replicas: 3)])

    private func images(_ nodes: FakeNodes, _ names: [String] = ["n1", "n2", "n3"]) throws -> Set<String> {
        try Set(names.flatMap { try nodes[$0].host.state.withLock { $0.containers.values.map(\.service.image) } })
    }

    private func push(_ nodes: FakeNodes) throws {
        for name in ["n1", "n2", "n3"] {
            try nodes[name].host.state.withLock { $0.pushes[Self.image, default: 0] += 1 }
        }
    }

    @Test func historyShowsARepushedTagAlongWithOtherChanges() async throws {
        try await FakeNodes.with { nodes in
            var app = app
            try await nodes["n1"].apps.create(app) { _ in }
            try push(nodes)
            app.services[0].process.env = ["A=1"]
            try await nodes["n1"].apps.create(app) { _ in }
            let changes = try nodes["n1"].view.history(of: "demo")[0].changes
            #expect(changes == ["web: newer image, variable A"])
        }
    }

    @Test func deployPicksUpARepushedTag() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            let first = "\(Self.image)@\(SimulatedHost.digest(Self.image))"
            try expectEqual(images(nodes), [first])
            let pids = try nodes["n1"].host.pid("demo.web.0")
            // The image is unchanged, so no replica is replaced.
            try await nodes["n1"].apps.create(app) { _ in }
            try expectEqual(nodes["n1"].host.pid("demo.web.0"), pids)
            try push(nodes)
            try await nodes["n1"].apps.scale("demo", to: 4) { _ in }
            try expectEqual(images(nodes), [first])
            try await nodes["n1"].apps.create(app) { _ in }
            try expectEqual(images(nodes), ["\(Self.image)@\(SimulatedHost.digest(Self.image, push: 1))"])
            let shown = try await nodes["n1"].view.application("demo")
            #expect(Set(shown.replicas.map(\.imageDigest)) == [SimulatedHost.digest(Self.image, push: 1)])
            #expect(Set(shown.replicas.map(\.image)) == [Self.image])
        }
    }

    @Test func retaggedImageDoesNotReplaceReplicas() async throws {
        try await FakeNodes.with(["n1"]) { nodes in
            let digest = "@" + SimulatedHost.digest("x")
            try await nodes["n1"].apps.create(.sample("demo", [.sample("web", image: "docker.io/x/y:1" + digest)])) {
                _ in
            }
            let pid = try nodes["n1"].host.pid("demo.web.0")
            try await nodes["n1"].apps.create(.sample("demo", [.sample("web", image: "docker.io/x/y:2" + digest)])) {
                _ in
            }
            try expectEqual(nodes["n1"].host.pid("demo.web.0"), pid)
        }
    }

    /// Checks which digest is used if the registry has a different image than the node, or none.
    @Test(
        arguments: [
            (nil, true, true, 1), (nil, true, false, 1), (nil, false, true, nil), (nil, false, false, nil),
            (.always, true, true, 1), (.always, false, true, nil),
            (.missing, true, true, 0), (.missing, true, false, 1),
            (.never, true, true, 0), (.never, true, false, nil),
        ] as [(PullPolicy?, Bool, Bool, Int?)]
    )
    func pullPolicy(policy: PullPolicy?, isInRegistry: Bool, isOnNode: Bool, push: Int?) async throws {
        try await FakeNodes.with(["n1"]) { nodes in
            try nodes["n1"].host.state.withLock { state in
                state.pushes[Self.image] = 1
                if !isInRegistry { state.missingImages = [Self.image] }
                if !isOnNode { state.images = [] }
            }
            var service = Service.sample("web")
            service.pullPolicy = policy
            let log = ProgressLog()
            do {
                try await nodes["n1"].apps.create(.sample("demo", [service]), log.report)
                let expected = try #require(push)
                try expectEqual(
                    images(nodes, ["n1"]),
                    ["\(Self.image)@\(SimulatedHost.digest(Self.image, push: expected))"]
                )
                #expect(log.words.isEmpty)
            } catch let error as AppError {
                #expect(push == nil && error.code == .notFound && error.message.contains(Self.image), "\(error)")
                try expectEmpty(nodes["n1"].store.pendingCommands(on: ["n1"], nodes["n1"].reconciler.cache.current))
            }
        }
    }

    @Test(arguments: [StellarError.Code.unavailable, .unauthenticated])
    func cachedImageIsUsedOnlyInAnOutage(code: StellarError.Code) async throws {
        try await FakeNodes.with(["n1", "n2"]) { nodes in
            for name in ["n1", "n2"] { try nodes[name].host.state.withLock { $0.registryError = code } }
            let log = ProgressLog()
            _ = try? await nodes["n1"].apps.create(.sample("demo", [.sample("web")]), log.report)
            try expectEqual(images(nodes, ["n1", "n2"]).isEmpty, (code != .unavailable))
            #expect(log.findings.isEmpty == (code != .unavailable))
        }
    }

    /// Another node may have the image, or the credentials for its registry.
    @Test func imageResolutionFallsBackToAnotherNode() async throws {
        try await FakeNodes.with(["n1", "n2"]) { nodes in
            try nodes["n1"].host.state.withLock { ($0.missingImages, $0.images) = ([Self.image], []) }
            var service = Service.sample("web")
            service.node = "n2"
            try await nodes["n1"].apps.create(.sample("demo", [service])) { _ in }
            #expect(nodes.running == ["n2": ["demo.web.0"]])
        }
    }

    @Test func allMissingImagesAreReportedAtOnce() async throws {
        try await FakeNodes.with(["n1"]) { nodes in
            let services = ["web", "db"].map { Service(name: $0, image: "docker.io/library/\($0):latest") }
            try nodes["n1"].host.state.withLock { $0.missingImages = Set(services.map(\.image)) }
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.create(.sample("demo", services)) { _ in }
            }
            for service in services { #expect(error?.message.contains("demo.\(service.name).0") == true) }
        }
    }

    @Test func onlyDeployPicksUpARepushedTag() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            var app = App.sample("demo", [.sample("web"), .sample("worker")])
            try await apps.create(app) { _ in }
            let first = try images(nodes)
            try await apps.scale("demo.worker", to: 0) { _ in }
            try push(nodes)
            try await apps.scale("demo.worker", to: 1) { _ in }
            try expectEqual(images(nodes), first)
            app.services[0].replicas = 2
            try await apps.commands.run(.update(app)) { _ in }
            try expectEqual(images(nodes), first)
            #expect(nodes.running.values.joined().count == 3)
        }
    }
}
