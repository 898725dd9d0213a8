import StellarCore
import StellarPlanning
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// A service gets separate copies of its data only if its file or its operator says so.
struct SplitDataTests {
    private static let refusal = "--allow split-data"

    /// A database whose only volume comes from its image.
    private static func database(_ change: (inout Service) -> Void = { _ in }) -> App {
        DatabaseCluster.shop { service in
            service.image = SimulatedHost.imageWithVolume + ":latest"
            service.volumes = []
            change(&service)
        }
    }

    private static func accept(_ command: AppCommand, in test: DatabaseCluster) {
        test.run { apps in
            var request = ChangeRequest(command)
            request.allowsSplitData = true
            try await apps.commands.run(request) { _ in }
        }
    }

    @Test func onlyTheFirstSplitNeedsConsent() async throws {
        try await DatabaseCluster.with(Self.database()) { test in
            test.run(.scale("shop.db", replicas: 2), refusal: "sctl scale shop.db 2 --allow split-data")
            test.deploy(Self.database { $0.replicas = 2 }, refusal: Self.refusal)
            test.deploy(Self.database { $0.isGlobal = true }, refusal: Self.refusal)
            test.expect(test.running.count, 1)
            Self.accept(.scale("shop.db", replicas: 2), in: test)
            for count in [3, 1, 2] { test.run(.scale("shop.db", replicas: count)) }
            test.run(.stop("shop"))
            test.run(.start("shop"))
            test.run(.delete("shop"))
            test.deploy(Self.database { $0.replicas = 3 })
            test.expect(test.running.count, 3)
        }
    }

    @Test func theVolumeOfANewImageIsFoundBeforeAnythingChanges() async throws {
        try await DatabaseCluster.with(DatabaseCluster.shop { ($0.volumes, $0.replicas) = ([], 2) }) { test in
            test.deploy(Self.database { $0.replicas = 2 }, refusal: Self.refusal)
            test.expect(test.cluster.hosts.map(\.disk.volumes.count), [0, 0, 0])
        }
    }

    @Test func aCountThatWasDeployedWhileStoppedIsCheckedAtTheStart() async throws {
        try await DatabaseCluster.with(Self.database()) { test in
            test.run(.stop("shop"))
            test.deploy(Self.database { $0.replicas = 2 })
            test.run(.start("shop"), refusal: "sctl scale shop.db 2 --allow split-data")
            Self.accept(.scale("shop.db", replicas: 2), in: test)
            test.expect(test.running.count, 2)
        }
    }

    @Test func aStatedScopeIsConsent() async throws {
        let app = Self.database { $0.volumes = [Volume(name: "data", destination: "/data", scope: .replica)] }
        try await DatabaseCluster.with(app) { test in
            test.run(.scale("shop.db", replicas: 2))
            test.expect(test.running.count, 2)
        }
    }

    @Test func aGlobalServiceOnOneNodeAsksButARollbackDoesNot() async throws {
        let single = DatabaseCluster.shop { ($0.volumes[0].scope, $0.node) = (.replica, "n0") }
        var global = single
        global.services[0].isGlobal = true
        global.services[0].node = nil
        global.services[0].placementPreference = PlacementPreference(nodeIDs: ["n0"])
        global.unscopedVolumes = ["data"]
        try await DatabaseCluster.with(single) { [global] test in
            test.deploy(global, refusal: "nodes that join later")
            Self.accept(.deploy(global), in: test)
            test.deploy(global)
            test.deploy(single)
            test.rollBack()
            test.expect(test.cluster.shop(on: 2)?.app.services[0].isGlobal, true)
            test.expect(test.running, ["shop.db.0 on n0"])
        }
    }
}
