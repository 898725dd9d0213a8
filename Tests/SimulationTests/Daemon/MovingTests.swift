import StellarAgent
import StellarCore
import StellarPlanning
import StellarState
import StellarTestKit
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// `sctl volumes move`. The database starts on n0, and n2 runs the commands. The simulator checks every write in these tests.
@Suite(.tags(.full))
struct MovingTests {
    @Test func theReplicaRunsDuringTheFirstPassAndIsStoppedForTheLast() async throws {
        for (step, expected) in [(VolumeProgress.Step.copying, ["shop.db.0 on n0"]), (.finishing, [])] {
            try await DatabaseCluster.with { test in
                test.expect(test.move(at: step) { test.expect(test.running, expected) }, nil)
                test.expect(test.running, ["shop.db.0 on n1"])
                test.expect(test.roles, ["none", "primary", "none"])
                test.expect(test.trash, [1, 0, 0])
            }
        }
    }

    @Test func servicesThatShareAVolumeMoveTogether() async throws {
        var app = DatabaseCluster.shop()
        app.services +=
            DatabaseCluster.shop { service in
                service.name = "worker"
                service.process.args = ["work"]
                service.volumes.append(Volume(name: "media", destination: "/media"))
            }.services
        try await DatabaseCluster.with(app) { test in
            test.run { _ = try await $0.volumes.move("shop.media", to: "n1") { _ in } }
            test.expect(test.running, ["shop.db.0 on n1", "shop.worker.0 on n1"])
            test.expect(test.trash, [2, 0, 0])
        }
    }

    @Test(arguments: [HostStep.firstPass, .finalPass, .receiveVolume, .installVolume, .writeVolume])
    func aFailedMoveLeavesTheReplicaWhereItWas(step: HostStep) async throws {
        try await DatabaseCluster.with { test in
            for host in test.cluster.hosts { host.faults.broken = [step] }
            test.move(to: "n1", refusal: "\(step) failed")
            test.expect(test.running, ["shop.db.0 on n0"])
            test.wait(1)
            test.expect(test.cluster.hosts[1].disk.staging, [:])
        }
    }

    @Test func aTargetThatIsLostBeforeTheHandoverChangesNothing() async throws {
        try await DatabaseCluster.with { test in
            test.expect(test.move(at: .copied) { test.cluster.powerOff(1) } != nil, true)
            test.wait(5)
            test.expect(test.running, ["shop.db.0 on n0"])
        }
    }

    /// A move that reports success stays done, and one that fails leaves exactly one primary.
    @Test(arguments: VolumeProgress.Step.allCases, 0..<3)
    func aCrashOrPartitionAtAnyStepLosesNothing(step: VolumeProgress.Step, node: Int) async throws {
        for isCrash in [true, false] {
            try await DatabaseCluster.with { test in
                let error = test.move(at: step) { isCrash ? test.cluster.crash(node) : test.cluster.cutOff(node) }
                test.wait(28)
                test.cluster.reconnect()
                test.cluster.restart(node)
                test.wait(90)
                let home = error == nil ? 1 : test.roles.firstIndex(of: "primary") ?? 0
                test.expect(test.running, ["shop.db.0 on n\(home)"])
                test.expect(test.roles.filter { $0 == "primary" || $0 == "diverged" }, ["primary"])
            }
        }
    }

    @Test func anUninvolvedNodeThatIsCutOffDoesNotUndoTheMove() async throws {
        try await DatabaseCluster.with { test in
            test.cluster.cutOff(2)
            test.run(on: 0) { _ = try await $0.volumes.move("shop", to: "n1") { _ in } }
            test.wait(28)
            test.cluster.reconnect()
            test.wait(90)
            test.expect(test.running, ["shop.db.0 on n1"])
            test.expect(test.roles, ["none", "primary", "none"])
        }
    }

    @Test func aVolumeCanLeaveAFullDisk() async throws {
        try await DatabaseCluster.with { test in
            test.cluster.setDiskFull(true, on: 0)
            test.wait(1)
            test.move(to: "n1")
            test.wait(70)
            test.expect(test.running, ["shop.db.0 on n1"])
            test.expect(test.cluster.hosts[0].disk.contents.count, 0)
            test.cluster.setDiskFull(false, on: 0)
            test.wait(60)
            test.expect(test.running, ["shop.db.0 on n1"])
        }
    }

    @Test func aDeployThatFailsOnAFullDiskIsNotLeftPending() async throws {
        try await DatabaseCluster.with { test in
            for host in test.cluster.hosts { host.faults.delays = [.pull: .seconds(5)] }
            test.cluster.after(2_000_000_000) { test.cluster.setDiskFull(true, on: 2) }
            let update = DatabaseCluster.shop { $0.image = "docker.io/library/db:2" }
            test.expect(test.attempt { try await $0.commands.run(.deploy(update)) { _ in } } != nil, true)
            test.cluster.setDiskFull(false, on: 2)
            test.wait(60)
            guard let daemon = test.cluster.lives[0]?.daemon else { return test.expect("n0", "running") }
            let cache = daemon.reconciler.cache.current
            test.expect(daemon.store.pendingCommands(on: ["n2"], cache).count, 0)
            test.expect(cache.apps["shop"]?.app.services[0].image, "docker.io/library/db:latest")
        }
    }

    @Test func anImpossibleMoveIsRefusedBeforeTheReplicaStops() async throws {
        try await DatabaseCluster.with { test in
            test.move(to: "n0", refusal: "already on n0")
            test.move(to: "nowhere", refusal: "node nowhere not found")
            test.cluster.hosts[1].disk.isFull = true
            test.move(to: "n1", refusal: "no space left")
            test.expect(test.cluster.hosts[0].stopped, [])
        }
    }

    @Test func aNodeWithoutRoomIsRefused() async throws {
        let app = DatabaseCluster.shop { service in
            service.replicas = 2
            service.volumes[0].scope = .replica
            service.placementPreference = PlacementPreference(maxReplicasPerNode: 1)
        }
        try await DatabaseCluster.with(app) { test in
            test.run(refusal: "n1") { _ = try await $0.volumes.move("shop.db.0", to: "n1") { _ in } }
            test.expect(test.running, ["shop.db.0 on n0", "shop.db.1 on n1"])
        }
    }

    @Test func theVolumeOfAStoppedServiceCanMove() async throws {
        try await DatabaseCluster.with { test in
            test.run(.stop("shop"))
            test.move(to: "n1")
            test.run(.start("shop"))
            test.expect(test.running, ["shop.db.0 on n1"])
        }
    }

    @Test(arguments: [0, 2]) func aSecondMoveAtTheSameTimeFails(node: Int) async throws {
        try await DatabaseCluster.with { test in
            let error = test.move(at: .copying) { test.cluster.give(.move("shop", to: "n2"), about: "shop", on: node) }
            test.expect(error, nil)
            test.wait(10)
            test.expect(test.cluster.ledger.history(of: "shop"), contains: "failed: volume shop.data is on n1")
            test.expect(test.running, ["shop.db.0 on n1"])
        }
    }
}
