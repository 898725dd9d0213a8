import StellarCore
import Testing

@testable import StellarPlanning

struct DesiredReplicaTests {
    private static let tag = "docker.io/library/db:latest"
    private let ids = (0..<4).map { ContainerID(app: "shop", service: "db", replica: $0) }

    private static func digest(_ version: Int) -> String { "sha256:" + String(repeating: "\(version)", count: 64) }

    /// All versions have the same tag, so only their digests tell them apart.
    private func release(_ version: Int, upgrading id: ContainerID? = nil, to upgrade: Int = 0) -> Release {
        let app = App(name: "shop", services: [Service(name: "db", image: Self.tag, replicas: 4)])
        var release = Release(app: app, images: [Self.tag: Self.digest(version)])
        release.id.number = version
        if let id { release.upgradedReplicas[id] = app.pinned(to: [Self.tag: Self.digest(upgrade)]).services[0] }
        return release
    }

    private func state(_ release: Release) -> DesiredApp {
        var state = DesiredApp(app: release.app, assignment: Assignment(), createdAt: 0)
        state.release = release
        for id in ids { state.assignment[id] = "n\(id.replica)" }
        return state
    }

    @Test func eachReplicaRunsTheSpecOfItsOwnRelease() {
        var state = state(release(3, upgrading: ids[2], to: 4))
        let old = release(1, upgrading: ids[1], to: 2)
        state.rollout = Rollout(.updating(.init()), former: [.init(old, slots: [ids[0], ids[1]])])
        let replicas = state.replicas
        #expect(replicas.map(\.standing) == [.outdated, .outdated, .keptUpgraded, .current])
        #expect(replicas.map(\.release.id.number) == [1, 1, 3, 3])
        #expect(replicas.map(\.node) == ["n0", "n1", "n2", "n3"])
        let digests = [1, 2, 4, 3].map(Self.digest)
        #expect(replicas.compactMap(\.digest) == digests)
        #expect(replicas.map(\.service.image) == digests.map { "\(Self.tag)@\($0)" })
        #expect(state.oldSpecs(of: "db").keys.sorted() == [0, 1, 2])
        #expect(AppPlan(from: nil, to: state).steps.map(\.slot) == replicas.map(\.slot))
    }

    @Test func aHeldReplicaKeepsItsStandingButDoesNotRun() {
        var state = state(release(1, upgrading: ids[0], to: 2))
        #expect(state.slots(on: "n0").count == 1 && state.activeServices == ["db"])
        state.restore = RestoreHold(id: 1, source: "shop", services: ["db"])
        #expect(state.replica(ids[0])?.isHeld == true && state.replica(ids[0])?.standing == .keptUpgraded)
        #expect(state.slots(on: "n0").isEmpty && state.activeAssignment.isEmpty)
    }

    @Test func aReplicaWithoutANodeHasTheSpecThatItWouldGet() {
        var state = state(release(1))
        state.impose(.scale(service: "db", replicas: 5))
        let added = state.replica(ContainerID(app: "shop", service: "db", replica: 4))
        #expect(added?.node == nil && added?.service == state.pinned.services[0] && added?.service.replicas == 5)
        #expect(state.replicas.count == 4)
        #expect(state.replica(ContainerID(app: "shop", service: "other", replica: 0)) == nil)
    }

    @Test func aRestoredCopyKeepsItsUpgradedReplica() {
        let copy = state(release(1, upgrading: ids[3], to: 2)).copyToRestore(as: "copy", replacing: nil)
        #expect(copy.replicas.map(\.id.description) == (0..<4).map { "copy.db.\($0)" })
        #expect(copy.replicas.compactMap(\.digest) == [1, 1, 1, 2].map(Self.digest))
    }
}
