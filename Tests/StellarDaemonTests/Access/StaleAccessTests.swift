import StellarAPI
import StellarCore
import StellarStore
import StellarTestKit
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// The role deploy acts through a node that has not seen what an admin did.
@Suite(.timeLimit(.minutes(10)))
struct StaleAccessTests {
    private let replica = ContainerID(app: "agent", service: "main", replica: 0)

    private func app(privileged: Bool) -> App {
        var service = Service.sample("main")
        service.privileged = privileged
        service.node = nil
        return App(name: "agent", services: [service])
    }

    private func asDeploy(_ body: () async throws -> Void) async throws {
        try await Requester.$current.withValue(Requester(name: "ci", role: .deploy), operation: body)
    }

    @Test func aPrivilegedAppIsProtectedOnEveryNodeAsSoonAsItExists() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app(privileged: true)) { _ in }
            let other = try nodes["n3"].apps
            let replacement = await #expect(throws: (any Error).self) {
                try await asDeploy { _ = try await other.create(app(privileged: false)) { _ in } }
            }
            #expect(replacement.map { Cause(of: $0).code } == .permissionDenied)
            for name in ["agent", "agent.main", "agent.main.0"] {
                let deletion = await #expect(throws: (any Error).self) {
                    try await asDeploy { _ = try await other.delete(name) { _ in } }
                }
                #expect(deletion.map { Cause(of: $0).code } == .permissionDenied)
            }
        }
    }

    @Test func theNodeOfAMarkedVolumeDoesNotMountItForDeploy() async throws {
        try await FakeNodes.withGossip { nodes in
            let node = try nodes["n1"]
            try await asDeploy { _ = try await node.apps.create(app(privileged: false)) { _ in } }
            // The mark was not known when the deploy was accepted.
            let key = Tables.volumes.storeKey(NestedKey("n1", VolumeID(replica: replica, name: "data")))
            try await node.store.write([StoreChange(key, VolumeStatus(createdAt: 1, needsAdmin: true).encoded)])
            try await TemporaryDirectory.with { directory in
                let volumes = HostVolumes(
                    directory: directory,
                    node: "n1",
                    cache: node.reconciler.cache,
                    policy: PrivilegePolicy(),
                    containers: { [] },
                    logger: FakeClusterNode.silent
                )
                let refusal = await #expect(throws: Cause.self) { try await volumes.using(replica) {} }
                #expect(refusal?.code == .permissionDenied)
                try await node.apps.create(app(privileged: false)) { _ in }
                try await volumes.using(replica) {}
            }
        }
    }
}
