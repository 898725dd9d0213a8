import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// A replica that starts while a container with the same volume, host directory or host ports is leaving.
@Suite(.timeLimit(.minutes(10)))
struct PredecessorTests {
    enum Resource: CaseIterable {
        case volume, directory, hostNetwork
    }

    private func service(_ name: String, using resource: Resource, replicas: Int = 1) -> Service {
        var service = Service.sample(name, replicas: replicas)
        switch resource {
        case .volume: service.volumes = [Volume(name: "data", destination: "/data", scope: .app)]
        case .directory: service.mounts = [Mount(source: "/srv/data", destination: "/data", createsSource: true)]
        case .hostNetwork: service.networkMode = .host
        }
        return service
    }

    /// Deploys `services`, unassigns `leaving` without removing it, and starts `starting`.
    ///
    /// - Returns: Whether `leaving` still ran after that start.
    private func overlaps(_ services: [Service], leaving: String, starting: Slot) async throws -> Bool {
        let leaving = try #require(ContainerID(leaving))
        var result = false
        try await FakeNode.with { node in
            result = try await node.run { daemon in
                try await daemon.apps.create(.sample("demo", services)) { _ in }
                let reconciler = daemon.reconciler
                // Otherwise, the reconciler could remove the replica by itself.
                return await reconciler.holding("demo") {
                    await reconciler.apply("demo")
                    await reconciler.send(leaving) { $0.apply(nil) }
                    await reconciler.send(starting.id) { $0.apply(DesiredSlot(starting)) }
                    let failures = await reconciler.request([starting.id], { _ in }, { $0.request(.requested, $1) })
                    #expect(failures.isEmpty && node.host.running.contains(starting.id.description))
                    return node.host.running.contains(leaving.description)
                }
            }
        }
        return result
    }

    /// The first replica of a new version of `service`.
    private func slot(_ service: Service) -> Slot {
        var service = service
        service.process.env = ["VERSION=2"]
        return Slot(id: ContainerID(app: "demo", service: service.name, replica: 0), service: service)
    }

    @Test(arguments: [Resource.volume, .directory])
    func servicesThatShareDataDoNotWaitForEachOther(resource: Resource) async throws {
        let services = [service("web", using: resource, replicas: 2), service("worker", using: resource)]
        try await expectEqual(overlaps(services, leaving: "demo.web.1", starting: slot(services[1])), true)
    }

    @Test(arguments: Resource.allCases) func aRenamedServiceWaitsWithoutFailing(resource: Resource) async throws {
        let renamed = slot(service("pg", using: resource))
        try await expectEqual(
            overlaps([service("db", using: resource)], leaving: "demo.db.0", starting: renamed),
            false
        )
    }

    @Test(arguments: [false, true]) func replicasOfOneServiceOverlapOnlyWithStartFirst(startsFirst: Bool) async throws {
        var web = service("web", using: .volume, replicas: 2)
        web.update.order = startsFirst ? .startFirst : .stopFirst
        try await expectEqual(overlaps([web], leaving: "demo.web.1", starting: slot(web)), startsFirst)
    }
}
