import StellarCore
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Deploys of an app whose only node is cut off.
@Suite(.timeLimit(.minutes(10)))
struct CutOffAppTests {
    private func app(_ version: String, services: [String] = ["web"]) -> App {
        var app = App(name: "shop-berlin")
        app.labels[Site.appLabel] = "berlin"
        app.services = services.map { name in
            var service = Service.sample(name, replicas: 1)
            service.image = "docker.io/library/\(name):\(version)"
            service.placementPreference = PlacementPreference(labels: [Site.nodeLabel: "berlin"])
            service.update.order = .stopFirst
            service.update.minHealthyTime = .milliseconds(100)
            service.update.progressDeadline = .seconds(2)
            return service
        }
        return app
    }

    private func tags(on node: FakeNodes.Member) -> [String] {
        node.host.containers.values.filter(\.isRunning).compactMap { ImageReference($0.service.image)?.tag }
    }

    @Test func theOldVersionRunsUntilTheImagesHaveArrived() async throws {
        try await FakeNodes.with(["n1", "n2"], labels: ["n2": [Site.nodeLabel: "berlin"]]) { nodes in
            let (hub, site) = (try nodes["n1"], try nodes["n2"])
            try await hub.apps.create(app("1")) { _ in }
            nodes.takeDown("n2")
            let error = await failure { try await hub.apps.create(app("2", services: ["web", "worker"])) { _ in } }
            #expect((error as? AppError)?.outcome == .waitingForNode, "\(String(describing: error))")

            site.host.state.withLock { $0.registryError = .unavailable }
            nodes.bringBack("n2")
            // Longer than the progress deadline.
            for _ in 0..<40 {
                try await nodes.exchangeAll()
                #expect(tags(on: site) == ["1"] && hub.reconciler.cache.current.apps["shop-berlin"]?.failure == nil)
                try await Task.sleep(for: .milliseconds(100))
            }
            site.host.state.withLock { $0.registryError = nil }
            try await eventually("the site has the new version") {
                try await nodes.exchangeAll()
                return tags(on: site) == ["2", "2"] && hub.reconciler.cache.current.apps["shop-berlin"]?.rollout == nil
            }
        }
    }
}
