import StellarCore
import StellarStore
import StellarTestKit
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// A person moves a replica with its volumes, on several nodes with real stores, coordinators and reconcilers.
@Suite(.timeLimit(.minutes(10)))
struct MovingTests {
    private let id = ContainerID(app: "demo", service: "db", replica: 0)
    private var app: App {
        var service = Service.sample("db")
        service.volumes = [Volume(name: "data", destination: "/data")]
        service.node = nil
        return App(name: "demo", services: [service])
    }

    /// The replica is on n1.
    private func with(_ body: (FakeNodes) async throws -> Void) async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            #expect(nodes.running == ["n1": ["demo.db.0"]])
            try await eventually("the others know it") {
                try nodes["n2"].reconciler.cache.current.apps["demo"].map { _ in true }
            }
            try await body(nodes)
        }
    }

    @Test func itStopsWhileItsDataIsCopied() async throws {
        try await with { nodes in
            let from = try await nodes["n2"].apps.volumeMover.move(id, to: "n3") { _ in
            } copy: { _ in
                #expect(nodes.running.values.joined().isEmpty)
            }
            #expect(from == "n1" && nodes.running.filter { !$0.value.isEmpty } == ["n3": ["demo.db.0"]])
            #expect(try nodes["n2"].reconciler.cache.current.desired("demo").moves.isEmpty)
        }
    }

    @Test func aFailedCopyLeavesItWhereItWas() async throws {
        try await with { nodes in
            await #expect(throws: AppError.self) {
                try await nodes["n2"].apps.volumeMover.move(id, to: "n3") { _ in
                } copy: { _ in
                    throw AppError(.resourceExhausted, "the disk is full")
                }
            }
            #expect(nodes.running.filter { !$0.value.isEmpty } == ["n1": ["demo.db.0"]])
        }
    }

    /// Its data is there, and the node is not: nothing may be deleted, and the replica returns.
    @Test func aTargetThatIsLostAfterTheCopyChangesNothing() async throws {
        try await with { nodes in
            await #expect(throws: AppError.self) {
                try await nodes["n2"].apps.volumeMover.move(id, to: "n3") { _ in
                } copy: { _ in
                    nodes.takeDown("n3")
                }
            }
            try await eventually("it is on n1 again") { nodes.running["n1"] == ["demo.db.0"] ? true : nil }
        }
    }

    /// The node that copies is lost: the others send the replica back.
    @Test func withoutItsDriverItReturns() async throws {
        try await with { nodes in
            let (copying, never) = (AsyncStream.makeStream(of: Void.self), AsyncStream.makeStream(of: Void.self))
            let move = Task {
                try await nodes["n2"].apps.volumeMover.move(id, to: "n3") { _ in
                } copy: { _ in
                    copying.continuation.yield()
                    for await _ in never.stream {}
                    throw CancellationError()
                }
            }
            for await _ in copying.stream { break }
            nodes.takeDown("n2")
            try await eventually("it is on n1 again") {
                nodes.running.filter { !$0.value.isEmpty } == ["n1": ["demo.db.0"]] ? true : nil
            }
            never.continuation.finish()
            _ = await move.result
        }
    }

    /// People forget the node of a replica; another one has a copy of its volume.
    @Test func aReplicaOfAForgottenNodeStartsWhereTheCopyIs() async throws {
        try await with { nodes in
            let key = Tables.volumes.storeKey(NestedKey("n3", VolumeID(replica: id, name: "data")))
            try await nodes["n3"].store.write([StoreChange(key, VolumeStatus(createdAt: 1).encoded)])
            nodes.takeDown("n1")
            try await Task.sleep(for: .seconds(2))
            #expect(nodes.running.filter { $0.key != "n1" }.values.joined().isEmpty)
            for value in [[UInt8(1)], nil] {
                try await nodes["n2"].store.write([StoreChange(Tables.nodeInfo.storeKey("n1"), value)])
            }
            try await eventually("it runs with the copy") { nodes.running["n3"] == ["demo.db.0"] ? true : nil }
        }
    }

    @Test func whatCannotWorkIsRefusedBeforeItStops() async throws {
        try await with { nodes in
            for target in ["n1", "nowhere"] {
                await #expect(throws: AppError.self) {
                    try await nodes["n2"].apps.volumeMover.move(id, to: target) { _ in
                    } copy: { _ in
                    }
                }
            }
            #expect(nodes.running == ["n1": ["demo.db.0"]])
            try await nodes["n1"].apps.commands.run(.stop("demo")) { _ in }
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.volumeMover.move(id, to: "n3") { _ in
                } copy: { _ in
                }
            }
            #expect(error?.message.contains("apps start demo.db") == true)
        }
    }

    @Test func aNodeWithoutRoomIsRefused() async throws {
        try await FakeNodes.withGossip { nodes in
            var app = app
            app.services[0].replicas = 2
            app.services[0].placementPreference = PlacementPreference(maxReplicasPerNode: 1)
            try await nodes["n1"].apps.create(app) { _ in }
            let before = nodes.running
            let target = try #require(before.first { $0.value == ["demo.db.1"] }?.key)
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.volumeMover.move(id, to: target) { _ in
                } copy: { _ in
                }
            }
            #expect(error?.code == .failedPrecondition && nodes.running == before)
        }
    }

    /// The caller goes away.
    @Test(arguments: VolumeMover.Step.allCases)
    func aMoveThatIsBrokenOffAtAnyStepLeavesItWhereItWas(step: VolumeMover.Step) async throws {
        try await with { nodes in
            await #expect(throws: AppError.self) {
                try await nodes["n2"].apps.volumeMover.move(id, to: "n3") { next in
                    if next == step { throw CancellationError() }
                } copy: { _ in
                }
            }
            #expect(nodes.running.filter { !$0.value.isEmpty } == ["n1": ["demo.db.0"]])
            let desired = try nodes["n2"].reconciler.cache.current.desired("demo")
            #expect(desired.moves.isEmpty)
        }
    }

    @Test(arguments: ["n1", "n2"]) func aSecondMoveAtTheSameTimeIsRefused(at node: String) async throws {
        try await with { nodes in
            _ = try await nodes["n2"].apps.volumeMover.move(id, to: "n3") { _ in
            } copy: { _ in
                let error = await #expect(throws: AppError.self) {
                    try await nodes[node].apps.volumeMover.move(id, to: "n2") { _ in
                    } copy: { _ in
                    }
                }
                #expect(error?.code == .failedPrecondition)
            }
            #expect(nodes.running.filter { !$0.value.isEmpty } == ["n3": ["demo.db.0"]])
        }
    }
}
