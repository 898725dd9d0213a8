import StellarCore
import StellarTestKit
import Testing

@testable import StellarPlanning

/// Tests the rescheduling rules on the planner alone, without nodes.
struct HealingStepTests {
    private static let ids = (0..<3).map { ContainerID(app: "demo", service: "web", replica: $0) }

    /// One replica on each of a, b and c.
    private func app(_ change: (inout Service) -> Void = { _ in }) -> DesiredApp {
        var service = Service(name: "web", image: "docker.io/library/web:1", replicas: 3)
        service.update.maxParallel = AppFile.maximumReplicas
        (service.lostAfter, service.update.order) = (.seconds(30), .startFirst)
        change(&service)
        var assignment = Assignment()
        for (id, node) in zip(Self.ids, ["a", "b", "c"]) { assignment[id] = node }
        return DesiredApp(app: App(name: "demo", services: [service]), assignment: assignment, createdAt: 0)
    }

    private func step(
        _ app: DesiredApp,
        _ places: [String: ReschedulePlanner.NodeCondition],
        room: Int = 8,
        works: Set<String> = [],
        gone: Set<String> = []
    ) -> DesiredApp {
        let (live, away) = (
            ["a", "b", "c"].filter { places[$0]?.absence == nil && places[$0]?.schedule == nil },
            ["a", "b", "c"].filter { places[$0]?.absence != nil || places[$0]?.schedule != nil }
        )
        var planner = ReschedulePlanner(
            nodes: places,
            input: PlacementInput(nodes: live.map { Node(id: $0) }, unavailable: away.map { Node(id: $0) }),
            replica: { _, node in
                (works.contains(node) ? .ready : ReschedulePlanner.ReplicaCondition()).union(
                    gone.contains(node) ? .gone : []
                )
            },
            now: 1000,
            budget: room,
            leader: ""
        )
        return planner.plan(app)
    }

    private func away(_ seconds: Int) -> ReschedulePlanner.NodeCondition {
        ReschedulePlanner.NodeCondition(absence: .seconds(seconds))
    }

    @Test(arguments: [false, true])
    func sidecarAndOwnerMoveTogether(isSidecarPinned: Bool) {
        var sidecar = Service(name: "proxy", image: "docker.io/library/proxy:1")
        (sidecar.lostAfter, sidecar.update.order) = (.seconds(86_400), .stopFirst)
        sidecar.networkMode = .service("web")
        sidecar.node = isSidecarPinned ? "a" : nil
        var before = app { $0.replicas = 1 }
        before.app.services.append(sidecar)
        for id in Self.ids.dropFirst() { before.assignment[id] = nil }
        before.assignment[ContainerID(app: "demo", service: "proxy", replica: 0)] = "a"
        let after = step(before, ["a": away(3600)])
        let nodes = Set(after.assignment.entries.map(\.node))
        #expect(nodes.count == 1 && nodes.contains("a") == isSidecarPinned)
        #expect(step(after, ["a": away(3601)]) == after)
    }

    @Test func replicaIsRescheduledOnlyAfterLostAfter() {
        #expect(step(app(), [:]) == app())
        #expect(step(app(), ["c": away(29)]) == app())
        let moved = step(app(), ["c": away(30)])
        #expect(moved.assignment[Self.ids[2]] != "c" && moved.moves.keys.map(\.replica) == [2])
        // Nothing moves twice for one failure.
        #expect(step(moved, ["c": away(31)]) == moved)
        // A clean shutdown may be an upgrade, so it gets a longer grace period.
        #expect(step(app(), ["c": ReschedulePlanner.NodeCondition(absence: .seconds(59), hasLeft: true)]) == app())
        #expect(step(app(), ["c": ReschedulePlanner.NodeCondition(absence: .seconds(60), hasLeft: true)]) != app())
        #expect(step(app { $0.lostAfter = .zero }, ["c": away(86_400)]).moves.isEmpty)
    }

    @Test func replicaMovesBackOnceReadyOnRecoveredNode() {
        let moved = step(app(), ["c": away(30)])
        let justBack = ReschedulePlanner.NodeCondition(presence: .seconds(4))
        #expect(step(moved, ["c": justBack], works: ["c"]) == moved)
        let back = ReschedulePlanner.NodeCondition(presence: ReschedulePlanner.returnDelay)
        #expect(step(moved, ["c": back]) == moved)
        #expect(step(moved, ["c": back], works: ["c"]) == app())
        // The replica stays on its new node if it does not become ready on the old one, or if the old one is draining.
        for place in [
            ReschedulePlanner.NodeCondition(presence: ReschedulePlanner.returnLimit),
            ReschedulePlanner.NodeCondition(presence: .seconds(9), schedule: .draining),
        ] {
            let steady = ReschedulePlanner.NodeCondition(presence: ReschedulePlanner.returnLimit)
            let kept = step(moved, ["a": steady, "b": steady, "c": place])
            #expect(kept.moves.isEmpty && kept.assignment == moved.assignment)
        }
    }

    @Test func onceReplicaMovesOnlyWithAMajority() {
        let once = app { $0.runsOnce = true }
        let here = ReschedulePlanner.NodeCondition()
        let moved = step(once, ["a": here, "b": here, "c": away(30)])
        // The replica does not move back, because both nodes would briefly run it.
        #expect(moved.assignment[Self.ids[2]] != "c" && moved.ids(on: "c").isEmpty)
        let back = step(
            moved,
            ["c": ReschedulePlanner.NodeCondition(presence: ReschedulePlanner.returnDelay)],
            works: ["c"]
        )
        #expect(back.assignment == moved.assignment && back.moves.isEmpty)
        // The replica can move again while its original node is still down.
        let host = moved.assignment[Self.ids[2]] ?? ""
        var parallel = moved
        parallel.app.services[0].update.maxParallel = 2
        #expect(
            step(parallel, ["c": away(60), host: ReschedulePlanner.NodeCondition(schedule: .draining)]).moves[
                Self.ids[2]
            ]?.from == host
        )
        #expect(step(once, ["a": here, "b": away(30), "c": away(30)]) == once)
        let drained = step(once, ["a": here, "b": here, "c": ReschedulePlanner.NodeCondition(schedule: .draining)])
        #expect(drained.moves[Self.ids[2]]?.runsOn == .neither)
    }

    @Test func concurrentMovesAreLimited() {
        let lost = ["b": away(60), "c": away(60)]
        #expect(step(app(), lost, room: 0) == app())
        #expect(step(app(), lost, room: 1).moves.count == 1)
        let moved = step(app(), lost)
        #expect(moved.assignment.replicas(on: "a").count == 3 && Set(moved.moves.values.map(\.from)) == ["b", "c"])
    }

    @Test func drainKeepsOldReplicaUntilNewOneIsReady() throws {
        let draining = ["b": ReschedulePlanner.NodeCondition(schedule: .draining)]
        let moving = step(app { $0.update.maxParallel = 1 }, draining)
        let target = try #require(moving.assignment[Self.ids[1]])
        #expect(target != "b" && moving.ids(on: "b") == [Self.ids[1]] && moving.ids(on: target).contains(Self.ids[1]))
        #expect(step(moving, draining) == moving)
        let moved = step(moving, draining, works: [target])
        #expect(moved.moves.isEmpty && moved.ids(on: "b").isEmpty)

        // A stop-first replica runs on neither node until its old container is gone.
        let stopping = step(app { $0.update.order = .stopFirst }, draining)
        #expect(["a", "b", "c"].allSatisfy { !stopping.ids(on: $0).contains(Self.ids[1]) })
        #expect(step(stopping, draining, works: [target]) == stopping)
        let started = step(stopping, draining, gone: ["b"])
        #expect(["a", "c"].contains { started.ids(on: $0).contains(Self.ids[1]) })
    }

    @Test func aReplicaWithHostDataNeverStartsElsewhereByItself() {
        let data = Mount(type: "bind", source: "/srv", destination: "/data")
        let stateless = self.app { _ in }
        let app = app { $0.mounts = [data] }
        #expect(step(app, ["c": away(600)]) == app)
        #expect(step(app, ["c": ReschedulePlanner.NodeCondition(schedule: .draining)]) == app)
        let forgotten = ReschedulePlanner.NodeCondition(absence: .seconds(600), isForgotten: true)
        #expect(step(app, ["c": forgotten]) == app)
        #expect(step(stateless, ["c": forgotten]).assignment.replicas(on: "c").isEmpty)
    }

    @Test func nextReplicaStopsOnlyAfterPreviousMoveIsReady() throws {
        var crowded = app { ($0.update.order, $0.update.maxParallel) = (.stopFirst, 1) }
        for id in Self.ids { crowded.assignment[id] = "b" }
        let draining = ["b": ReschedulePlanner.NodeCondition(schedule: .draining)]
        let starting = step(step(crowded, draining), draining, gone: ["b"])
        #expect(starting.ids(on: "b").count == 2 && step(starting, draining, gone: ["b"]) == starting)
        try expectEqual(DesiredApp(decoding: starting.encoded).moves, starting.moves)
        #expect(step(starting, draining, works: ["a", "c"]).ids(on: "b").count == 1)
    }

    @Test func fullNodeDoesNotBlockGlobalServiceOnOtherNodes() {
        let global = app { ($0.isGlobal, $0.reservations) = (true, Reservations(memory: 1 << 30)) }
        let nodes = ["a", "b", "c", "full", "new"].map { name in
            Node(
                id: name,
                capacity: NodeCapacity(
                    platform: "linux/amd64",
                    cpuMillis: 1000,
                    memory: name == "full" ? 1 << 20 : 8 << 30
                )
            )
        }
        var planner = ReschedulePlanner(
            nodes: [:],
            input: PlacementInput(nodes: nodes),
            replica: { _, _ in [] },
            now: 0,
            budget: 8,
            leader: ""
        )
        #expect(planner.plan(global).nodes(of: "web") == ["a", "b", "c", "new"])
    }

    @Test func keepReplacementPolicyKeepsReadyReplacement() throws {
        let original = app { $0.onReturn = .keepReplacement }
        let moved = step(original, ["c": away(30)])
        try expectEqual(DesiredApp(decoding: moved.encoded).moves, moved.moves)
        #expect(moved.moves[Self.ids[2]]?.failedSince == 970)
        let back = ["c": ReschedulePlanner.NodeCondition(presence: ReschedulePlanner.returnDelay)]
        let kept = step(moved, back, works: ["a", "b", "c"])
        #expect(kept.assignment == moved.assignment && kept.ids(on: "c").isEmpty && step(kept, back).moves.isEmpty)
        #expect(step(moved, back, works: ["c"]) == original)
    }
}
