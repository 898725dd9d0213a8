import StellarAPI
import StellarCore
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarPlanning
@testable import StellarSimulator

@Suite(.timeLimit(.minutes(10)))
struct ReplicaImageTests {
    @Test func theStatusShowsTheImageThatAStoppedDeployHasLeftInAReplica() async throws {
        let (old, new) = ("sha256:" + String(repeating: "1", count: 64), "sha256:" + String(repeating: "2", count: 64))
        let app = App.sample("shop", [.sample("db", image: "docker.io/library/db:1", replicas: 2)])
        var state = DesiredApp(app: app, assignment: Assignment(), createdAt: 0, images: [app.services[0].image: old])
        for id in app.replicaIDs { state.assignment[id] = FakeNode.id }
        state.release.upgradedReplicas[app.replicaIDs[1]] = .sample("db", image: "docker.io/library/db:2@\(new)")
        let stopped = state
        try await FakeNode.with { node in
            let replicas = try await node.run { await $0.reconciler.snapshot([:]).message(stopped).replicas }
            #expect(replicas.map { ImageReference.shown($0.image) } == ["db:1", "db:2"])
            #expect(replicas.map(\.imageDigest) == [old, new])
            #expect(replicas.compactMap { $0.decodedSpec?.image } == replicas.map(\.image))
            #expect(replicas.allSatisfy { !$0.status.outdated })
        }
    }
}
