import StellarCore
import Testing

@testable import StellarOrchestrator

struct RestartOrderTests {
    /// - Parameter dependencies: The direct dependencies of each service.
    private func makeOrder(of replicas: [String], _ dependencies: [String: [String]]) -> RestartOrder {
        let services = dependencies.map { name, needs in
            var service = Service(name: name, image: "img")
            for need in needs { service.dependsOn[need] = .started }
            return service
        }
        return RestartOrder(ids(replicas), of: App(name: "demo", services: services))
    }

    private func ids(_ replicas: [String]) -> [ContainerID] { replicas.compactMap { ContainerID("demo.\($0)") } }

    private func begin(_ order: inout RestartOrder, after finished: [String] = []) -> [[String]] {
        if !finished.isEmpty { order.finish(ids(finished)) }
        return order.beginBatches().map { batch in batch.map { "\($0.service).\($0.replica)" } }
    }

    @Test func aServiceWaitsOnlyForItsOwnDependencies() {
        var order = makeOrder(
            of: ["db.0", "cache.0", "worker.0", "api.0", "web.0"],
            ["db": [], "cache": [], "worker": ["cache"], "api": ["db"], "web": ["api", "cache"]]
        )
        let steps = [[], ["cache.0"], ["worker.0"], ["db.0"], ["api.0"]].map { begin(&order, after: $0) }
        #expect(steps == [[["cache.0"], ["db.0"]], [["worker.0"]], [], [["api.0"]], [["web.0"]]])
        #expect(order.remaining.isEmpty)
    }

    @Test func atMostHalfOfAServiceRestartsAtOnce() {
        var order = makeOrder(of: (0..<5).map { "api.\($0)" } + ["web.0"], ["api": [], "web": ["api"]])
        let steps = [[], [], ["api.0", "api.1"], ["api.2", "api.3"]].map { begin(&order, after: $0) }
        #expect(steps == [[["api.0", "api.1"]], [], [["api.2", "api.3"]], [["api.4"]]])
        #expect(order.remaining == ids(["web.0"]))
    }

    @Test func servicesWithTheSameRelationsShareABatch() {
        var order = makeOrder(of: ["a.0", "b.0", "c.0"], ["a": [], "b": [], "c": []])
        let batches = begin(&order)
        #expect(batches == [["a.0", "b.0", "c.0"]])
    }

    @Test func aDependencyCountsThroughAServiceThatDoesNotRestart() {
        var order = makeOrder(of: ["db.0", "web.0"], ["db": [], "migrate": ["db"], "web": ["migrate"]])
        let steps = [[], ["db.0"]].map { begin(&order, after: $0) }
        #expect(steps == [[["db.0"]], [["web.0"]]])
    }

    @Test func theServicesOfACycleRestartTogether() {
        var order = makeOrder(of: ["a.0", "b.0", "c.0"], ["a": ["b"], "b": ["a"], "c": ["a"]])
        let steps = [[], ["a.0", "b.0"]].map { begin(&order, after: $0) }
        #expect(steps == [[["a.0", "b.0"]], [["c.0"]]])
    }
}
