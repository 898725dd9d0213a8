import StellarCore
import StellarStore
import StellarTestKit
import Testing

@testable import StellarPlanning

/// Tests the batches of a rollout, without nodes.
@Suite struct RolloutBatchTests {
    private let nodes = ["n1", "n2", "n3"].map { Node(id: $0) }

    private func app(_ replicas: Int, _ image: String, _ change: (inout Service) -> Void = { _ in }) -> App {
        var service = Service(name: "web", image: "docker.io/library/\(image):latest", replicas: replicas)
        // Without a port, a single replica would stop first.
        if replicas == 1 { service.endpoints = [Endpoint(service: "web", protocol: .tcp, port: 80)] }
        change(&service)
        return App(name: "shop", services: [service])
    }

    private func desired(_ app: App, keeping previous: Assignment = Assignment()) throws -> DesiredApp {
        let assignment = try Placement.assign(app, to: PlacementInput(nodes: nodes), keeping: previous)
        return DesiredApp(app: app, assignment: assignment, createdAt: 1)
    }

    /// Returns the running replicas after each batch. `new` marks the new spec.
    private func turns(from old: App, to new: App, away: Set<String> = []) throws -> [[String]] {
        let before = try desired(old)
        var input = PlacementInput(nodes: nodes.filter { !away.contains($0.id) })
        input.unavailable = nodes.filter { away.contains($0.id) }
        var state = try desired(new, keeping: before.assignment).rollout(from: before, .updating(.init()))
        var turns: [[String]] = []
        while !state.outdatedReplicas.isEmpty {
            try #require(turns.count < 100)
            state = try state.nextBatch(input)
            turns.append(state.replicas.map { "\($0.id.replica)\($0.standing == .current ? " new" : "")" })
        }
        return turns
    }

    private func firstBatch(of app: App, from previous: DesiredApp, _ input: PlacementInput) throws -> DesiredApp {
        let inputs = AppCommand.Inputs(digests: [:], placement: input, now: 1, isRestricted: false)
        return try #require(try AppCommand.deploy(app).apply(to: previous, with: inputs)).firstBatch(
            from: previous,
            input
        )
    }

    private func failure(
        of replica: ContainerID = ContainerID(app: "shop", service: "web", replica: 0).run(0)
    ) -> DeployFailure {
        DeployFailure(.rolledBack, of: replica, because: "it fails")
    }

    @Test func extraReplicaStartsFirstThenOthersAreReplacedInPlace() throws {
        let turns = try turns(from: app(3, "v1"), to: app(3, "v2"))
        #expect(
            turns == [
                ["0", "1", "2", "3 new"], ["0", "1", "2 new", "3 new"], ["0", "1 new", "2 new", "3 new"],
                ["1 new", "2 new", "3 new"],
            ]
        )
    }

    /// The replica that has the new version may be failing, so the one that still works must wait for its verdict.
    @Test(arguments: [false, true]) func aRepeatedDeployReplacesNoFurtherReplicaAtFirst(hasStopped: Bool) throws {
        let versions = ["v1", "v2", "v3"].map { app(2, $0) { $0.update.order = .stopFirst } }
        let input = PlacementInput(nodes: nodes)
        var previous = try desired(versions[0])
        if hasStopped {
            previous.release.upgradedReplicas[ContainerID(app: "shop", service: "web", replica: 1)] =
                versions[1].services[0]
        } else {
            previous = try firstBatch(of: versions[1], from: previous, input)
        }
        let repeated = try firstBatch(of: versions[1], from: previous, input)
        #expect(repeated.replicas.map(\.standing) == [.outdated, .current])
        #expect(repeated.updatedReplicas.map(\.id.replica) == [1])
        try expectEqual(repeated.nextBatch(input).replicas.map(\.standing), [.current, .current])
        // Another version starts at once.
        let fixed = try firstBatch(of: versions[2], from: previous, input)
        #expect(fixed.replicas.map(\.standing) == [.outdated, .current])
    }

    @Test func singleReplicaIsReplacedByItsSuccessor() throws {
        try expectEqual(turns(from: app(1, "v1"), to: app(1, "v2")), [["0", "1 new"], ["1 new"]])
    }

    @Test func aReadOnlyBindMountKeepsTheExtraReplicaOnItsNode() throws {
        let mounts = { (service: inout Service) in
            service.mounts = [Mount(source: "/srv", destination: "/data", options: ["ro"])]
        }
        let before = try desired(app(1, "v1", mounts))
        let batch = try firstBatch(of: app(1, "v2", mounts), from: before, PlacementInput(nodes: nodes))
        #expect(batch.assignment.entries.count == 2 && batch.nodes(of: "web") == before.nodes(of: "web"))
        #expect(before.app.services[0].reasonToStay == "it mounts /srv from its node")
    }

    @Test func aServiceThatSharesAHostPathFollowsItsPartnersVolume() throws {
        var spec = app(1, "v1") { $0.mounts = [Mount(source: "/srv", destination: "/srv")] }
        var partner = spec.services[0]
        partner.name = "db"
        partner.volumes = [Volume(name: "data", destination: "/data", scope: .app)]
        spec.services.append(partner)
        var state = try desired(spec)
        let volume = try #require(state.volumeUsers.first?.volumes.first)
        state.volumes.add([VolumeClaim(volume: volume, id: "moved", epoch: 0, generation: 0, node: "other")])
        state.followVolumes()
        #expect(state.assignment.entries.map(\.node) == ["other", "other"])
    }

    @Test func serviceWithWritableBindMountStopsFirst() throws {
        let keeps = { (service: inout Service) in
            service.mounts = [Mount(type: "bind", source: "/srv", destination: "/data")]
        }
        try expectEqual(
            turns(from: app(2, "v1", keeps), to: app(2, "v2", keeps)),
            [
                ["0", "1 new"], ["0 new", "1 new"],
            ]
        )
    }

    @Test(arguments: [1, 2, 3, 7], [1, 2, 3, 7])
    func replicaCountStaysWithinBoundsDuringRollout(_ replicas: Int, _ parallel: Int) throws {
        let new = app(replicas, "v2") { $0.update.maxParallel = parallel }
        let before = try desired(app(replicas, "v1"))
        var state = try desired(new, keeping: before.assignment).rollout(from: before, .updating(.init()))
        while !state.outdatedReplicas.isEmpty {
            let next = try state.nextBatch(PlacementInput(nodes: nodes))
            let kept = state.replicas.count {
                $0.service == next.replica($0.id)?.service && next.assignment[$0.id] != nil
            }
            #expect(kept >= min(replicas, state.assignment.count - parallel))
            #expect(next.assignment.count <= replicas + parallel)
            state = next
        }
        #expect(state.assignment.count == replicas)
    }

    @Test func rolloutCanChangeReplicaCount() throws {
        let more = try turns(from: app(1, "v1"), to: app(3, "v2"))
        #expect(more.first == ["0", "1 new"] && more.last?.count == 3)
        let fewer = try turns(from: app(3, "v1"), to: app(1, "v2"))
        #expect(fewer.last?.count == 1)
        try expectEqual(turns(from: app(3, "v1"), to: app(0, "v2")), [])
    }

    /// Unreachable nodes get the new spec only after it has succeeded on the others.
    @Test func replicasOfUnavailableNodesChangeLast() throws {
        let turns = try turns(from: app(3, "v1"), to: app(3, "v2"), away: ["n1"])
        #expect(turns.prefix(2).allSatisfy { $0.contains("0") } && turns.count == 3)
        #expect(turns.last?.contains("0 new") == true && turns.last?.count == 3)
    }

    @Test func changeWithoutRestartNeedsNoRollout() throws {
        let before = try desired(app(3, "v1"))
        let new = app(3, "v1") {
            $0.lostAfter = .seconds(5)
            $0.update.maxParallel = 2
        }
        try expectNil(desired(new, keeping: before.assignment).rollout(from: before, .updating(.init())).rollout)
    }

    @Test func aRollbackLeavesAStoppedServiceReadyToStart() throws {
        var before = try desired(app(2, "v1"))
        before.impose(.stop(service: "web"))
        before.resize("web")
        let input = PlacementInput(nodes: nodes)
        let inputs = AppCommand.Inputs(digests: [:], placement: input, now: 1, isRestricted: false)
        let up = AppCommand.deploy(app(3, "v2"), extent: DeployExtent(startsStopped: true))
        var deploy = try #require(try up.apply(to: before, with: inputs))
        try #require(deploy.assignment.count == 3)
        deploy.rollout = Rollout(.updating(.init()), former: [.init(before.release)])
        let back = try deploy.rollingBack(after: failure(), input)
        #expect(back.app == before.app && back.assignment.isEmpty)
        #expect(back.override(of: "web").isStopped && back.wantedReplicas(of: "web") == 2)
    }

    @Test func rollbackRemovesFailedReplicasFirst() throws {
        let before = try desired(app(3, "v1"))
        let input = PlacementInput(nodes: nodes)
        let first = try desired(app(3, "v2"), keeping: before.assignment).rollout(from: before, .updating(.init()))
            .nextBatch(input)
        let bad = try #require(first.assignment.entries.last?.slot)
        let back = try first.rollingBack(after: failure(of: bad), input)
        #expect(back.app == before.app && back.assignment == before.assignment && back.rollout == nil)
        #expect(back.lastFailure == failure(of: bad))
        // In the middle, too, and when a later command came in between.
        let second = try first.nextBatch(input)
        let third = try desired(app(3, "v3"), keeping: second.assignment).rollout(from: second, .updating(.init()))
        #expect(third.rollout?.former.first?.release.app == before.app && third.rollout?.former.count == 2)
        var again = try third.nextBatch(input).rollingBack(after: failure(), input)
        for _ in 0..<20 where again.rollout != nil { again = try again.nextBatch(input) }
        #expect(again.app == before.app && again.rollout == nil && again.assignment.count == 3)
    }

    /// Records from other nodes can be inconsistent.
    @Test func rolloutEndsIfOldReplicasAreUnassigned() throws {
        var state = try desired(app(2, "v2"))
        let lost = ContainerID(app: "shop", service: "web", replica: 9)
        state.rollout = Rollout(.updating(.init()), former: [.init(Release(app: app(2, "v1")), slots: [lost])])
        try expectEmpty(state.nextBatch(PlacementInput(nodes: nodes)).outdatedReplicas)
    }

    @Test func anAppThatIsTooLargeForARollingUpdateIsRefused() throws {
        func large(_ version: String) -> App {
            app(3, version) { $0.process.env = (0..<150).map { "V\($0)=" + String(repeating: "x", count: 4000) } }
        }
        let (before, input) = (try desired(large("v1")), PlacementInput(nodes: nodes))
        let error = #expect(throws: AppError.self) { try firstBatch(of: large("v2"), from: before, input) }
        #expect(error?.code == .invalidArgument && error?.message.contains("`sctl stop shop`") == true)
        // The advice works, and a rollback is never refused.
        var inputs = AppCommand.Inputs(digests: [:], placement: input, now: 0, isRestricted: false)
        inputs.stamp = .init(rawValue: 1)
        let stopped = try #require(try AppCommand.stop("shop").apply(to: before, with: inputs))
        try expectEqual(firstBatch(of: large("v2"), from: stopped, input).release.app, large("v2"))
        let back = AppCommand.rollback(Release(app: large("v0")))
        try expectEqual(ChangePlan(for: back, from: before, with: inputs) { _ in nil }.first?.app, large("v0"))
        try expectNotNil(firstBatch(of: app(3, "v2"), from: before, input).rollout)
    }

    @Test func rolloutRecordRoundTrips() throws {
        let before = try desired(app(3, "v1"))
        var first = try desired(app(3, "v2"), keeping: before.assignment).rollout(from: before, .updating(.init()))
            .nextBatch(PlacementInput(nodes: nodes))
        first.release.images = ["docker.io/library/v2:latest": "sha256:" + String(repeating: "a", count: 64)]
        try expectEqual(DesiredApp(decoding: first.encoded), first)
        first.rollout?.phase = .stopping(failure(), failed: ["web"])
        first.release.stop = Release.Stop(failure: failure(), unchanged: ["web"], mayHaveMigrated: true)
        first.release.upgradedReplicas = [first.app.replicaIDs[0]: first.app.services[0]]
        first.impose(.scale(service: "web", replicas: 2))
        first.lastFailure = failure()
        try expectEqual(DesiredApp(decoding: first.encoded), first)
    }

    @Test func replicasOnCordonedNodesUpdateInBatches() throws {
        let before = try desired(app(3, "v1"))
        var input = PlacementInput(nodes: [Node(id: "n4")], unavailable: nodes)
        input.cordoned = Set(nodes.map(\.id))
        let first = try firstBatch(of: app(3, "v2"), from: before, input)
        #expect(first.rollout?.slots.count == 3 && first.assignment.entries.count == 4)
    }

    /// A different replica number would get a different volume.
    @Test func aRollbackKeepsTheReplicaWhoseImageHasAVolume() throws {
        let (old, new) = (app(1, "v1"), app(1, "v2"))
        var (before, input) = (try desired(old), PlacementInput(nodes: nodes))
        before.addImageVolumes([old.services[0].image: ["/data"]])
        input.imageVolumes = [new.services[0].image: ["/data"]]
        let first = try firstBatch(of: new, from: before, input)
        let back = try first.rollingBack(after: failure(), PlacementInput(nodes: nodes))
        #expect(back.app == before.app && back.assignment == before.assignment)
    }

    @Test(arguments: [false, true]) func replicaThatIsNeverReadyHitsProgressDeadline(goesOn: Bool) {
        let service = app(1, "v2") { $0.update.onFailure = goesOn ? .proceed : .rollback }.services[0]
        let (id, start) = (ContainerID(app: "shop", service: "web", replica: 0), ContinuousClock.now)
        let replicas = [RolloutGate.Replica(id: id, node: "n1", service: service, specification: .init(of: service))]
        var gate = RolloutGate(now: start)
        let deadline = start + service.update.progressDeadline
        #expect(gate.verdict(replicas, now: deadline - .seconds(1)) == .wait([id]))
        _ = gate.verdict(replicas, now: deadline)
        switch gate.verdict(replicas, now: deadline) {
        case .passed: #expect(goesOn && gate.ignoredFailure?.id == id)
        case .failed(let failed, _): #expect(!goesOn && failed == id)
        case .wait: Issue.record("it still waits")
        }
    }

    @Test func aLongMigrationDoesNotUseUpTheDeadline() {
        let service = app(1, "v2").services[0]
        let id = ContainerID(app: "shop", service: "web", replica: 0)
        let replica = RolloutGate.Replica(id: id, node: "n1", service: service, specification: .init(of: service))
        let start = ContinuousClock.now
        var gate = RolloutGate(now: start)
        let migrated = start + service.update.progressDeadline * 2
        #expect(gate.verdict([], now: migrated) == .passed)
        #expect(gate.verdict([replica], now: migrated + .seconds(1)) == .wait([id]))
    }

    @Test func oldReplicaStaysIfItsReplacementsNodeDies() throws {
        let before = try desired(app(1, "v1"))
        let apart = app(1, "v2") { $0.placementPreference = PlacementPreference(maxReplicasPerNode: 1) }
        let first = try firstBatch(of: apart, from: before, PlacementInput(nodes: nodes))
        let dead = try #require(first.assignment.entries.last?.node)
        let next = try first.nextBatch(
            PlacementInput(nodes: nodes.filter { $0.id != dead }, unavailable: [Node(id: dead)])
        )
        #expect(next.rollout?.slots.count == 1 && next.assignment.entries.count == 2 && next.ids(on: dead).isEmpty)
        // If no node has room for an extra replica, the old one is replaced in place.
        var full = PlacementInput(nodes: [], unavailable: nodes)
        full.cordoned = Set(nodes.map(\.id)).subtracting([dead])
        try expectEqual(first.nextBatch(full).assignment, before.assignment)
    }

    @Test func replicaThatFailsAfterBecomingHealthyFailsTheGate() {
        let service = app(1, "v2") { $0.update.progressDeadline = .seconds(60) }.services[0]
        let (id, start) = (ContainerID(app: "shop", service: "web", replica: 0), ContinuousClock.now)
        var replica = RolloutGate.Replica(id: id, node: "n1", service: service, specification: .init(of: service))
        replica.status = ReplicaStatus(SlotStatus(state: .running), endpoints: [], specification: nil, accessHash: nil)
        replica.status?.healthReason = "status 503"
        var gate = RolloutGate(now: start)
        let steps: [(Health, RolloutGate.Verdict)] = [
            (.starting, .wait([id])), (.healthy, .passed),
            (.unhealthy, .failed(id, "its health check failed: status 503")),
        ]
        for (health, verdict) in steps {
            replica.status?.health = .known(health)
            #expect(gate.verdict([replica], now: start) == verdict)
        }
        #expect(
            gate.waitMessage(for: replica, now: start + .seconds(23)).hasSuffix("status 503 (timeout in 40s)")
        )
        // A status that describes the old container says nothing about the new one.
        replica.status?.specification = .init(of: app(1, "v1").services[0])
        #expect(gate.waitMessage(for: replica, now: start).contains("it is not running yet"))
    }
}
