import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarStore
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// Tests a `deploy` login that acts through a node that has not yet seen an admin's change.
@Suite(.timeLimit(.minutes(10)))
struct StaleAccessTests {
    private let volume = VolumeID(app: "agent", name: "data")
    private let login = Requester(name: "ci", role: .deploy)

    private func app(privileged: Bool) -> App {
        var service = Service.sample("main")
        service.privileged = privileged
        service.node = nil
        return App(name: "agent", services: [service])
    }

    @Test func aPrivilegedAppIsProtectedOnEveryNodeAsSoonAsItExists() async throws {
        try await FakeNodes.withGossip { nodes in
            try await nodes["n1"].apps.create(app(privileged: true)) { _ in }
            let other = try nodes["n3"].apps
            let replacement = await #expect(throws: (any Error).self) {
                try await other.commands.run(.deploy(app(privileged: false)), by: login) { _ in }
            }
            #expect(replacement.map { StellarError(of: $0).code } == .permissionDenied)
            for name in ["agent", "agent.main", "agent.main.0"] {
                let deletion = await #expect(throws: (any Error).self) {
                    try await other.commands.run(.delete(name), by: login) { _ in }
                }
                #expect(deletion.map { StellarError(of: $0).code } == .permissionDenied)
            }
        }
    }

    @Test func adminOnlyVolumeIsNotMountedForDeployRole() async throws {
        try await FakeNodes.withGossip { nodes in
            let node = try nodes["n1"]
            var app = app(privileged: false)
            app.services[0].node = "n1"
            app.services[0].volumes = [Volume(name: volume.name, destination: "/data")]
            try await node.apps.commands.run(.deploy(app), by: login) { _ in }
            // The mark was not known when the deploy was accepted.
            node.host.disk.volumes[volume]?.status.needsAdmin = true
            let refusal = await #expect(throws: StellarError.self) {
                try await node.reconciler.volumes.using([volume], by: .daemon) {}
            }
            #expect(refusal?.code == .permissionDenied)
            try await node.apps.create(app) { _ in }
            try await node.reconciler.volumes.using([volume], by: .daemon) {}
        }
    }
}
