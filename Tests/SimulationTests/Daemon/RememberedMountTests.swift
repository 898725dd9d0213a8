import StellarCore
import StellarPlanning
import StellarState
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// A deploy after `sctl rm` gets the same answer as it would have got without it.
struct RememberedMountTests {
    private static let moved = DatabaseCluster.shop { $0.volumes[0].destination = "/other" }

    /// Deletes the app, and waits until only its volume is left.
    private static func remove(_ test: DatabaseCluster) {
        test.run(.delete("shop"))
        test.wait(90)
        test.run { [test] in test.expect($0.context.store.entries(in: Tables.removals).count, 0) }
    }

    @Test func aChangeThatWouldHideTheDataIsRefused() async throws {
        try await DatabaseCluster.with { test in
            Self.remove(test)
            let written = test.writes(on: 0)
            test.deploy(Self.moved, refusal: "may not find that data")
            test.deploy(DatabaseCluster.shop { $0.volumes[0].subpath = "db" }, refusal: "the subpath of volume")
            test.deploy(DatabaseCluster.shop { $0.volumes = [] }, refusal: "would start without that data")
            test.expect(test.running, [])
            test.deploy(DatabaseCluster.shop())
            test.wait(5)
            test.expect(test.writes(on: 0) > written, true)
        }
    }

    @Test func thePathFollowsTheDataThroughAMoveTheTrashAndARename() async throws {
        try await DatabaseCluster.with { test in
            Self.remove(test)
            test.run { _ = try await $0.volumes.move("shop.data", to: "n1") { _ in } }
            test.run(.delete("shop.data", node: nil))
            test.wait(5)
            test.run(.undelete("shop.data"))
            test.run(.rename("shop.data", to: "files"))
            test.wait(5)
            test.deploy(
                DatabaseCluster.shop { $0.volumes = [Volume(name: "files", destination: "/other")] },
                refusal: "may not find that data"
            )
            test.deploy(DatabaseCluster.shop { $0.volumes[0].name = "files" })
        }
    }

    @Test(arguments: [moved, DatabaseCluster.shop { $0.volumes = [] }])
    func anAcceptedChangeIsNotQuestionedAgain(changed: App) async throws {
        try await DatabaseCluster.with { test in
            test.run { apps in
                var request = ChangeRequest(.deploy(changed))
                request.allowsEmptyVolumes = true
                try await apps.commands.run(request) { _ in }
            }
            test.wait(5)
            Self.remove(test)
            test.deploy(changed)
        }
    }

    @Test func aVolumeOfAnEarlierVersionLearnsItsPath() async throws {
        try await DatabaseCluster.with { test in
            test.cluster.hosts[0].disk.volumes[DatabaseCluster.volume]?.status.mounts = []
            test.cluster.restart(0)
            test.wait(30)
            Self.remove(test)
            test.deploy(Self.moved, refusal: "may not find that data")
        }
    }

    @Test func theDeletionKnowsThePathIfTheVolumeDoesNot() async throws {
        try await DatabaseCluster.with { test in
            test.cluster.cutOff(0)
            test.wait(60)
            test.run { apps in
                var status = try #require(apps.context.store.primaries(of: "shop").first)
                status.mounts = []
                try await apps.context.store.write([Tables.volumes.put(status, at: NestedKey("n0", status.volume))])
            }
            test.attempt { try await $0.delete("shop") { _ in } }
            test.wait(90)
            test.deploy(Self.moved, refusal: "may not find that data")
            test.cluster.reconnect()
        }
    }

    @Test func aServiceThatComesBackMustUseItsPath() async throws {
        try await DatabaseCluster.with { test in
            test.deploy(DatabaseCluster.shop { ($0.name, $0.volumes) = ("web", []) })
            test.wait(5)
            test.deploy(Self.moved, refusal: "may not find that data")
            test.deploy(DatabaseCluster.shop())
        }
    }
}
