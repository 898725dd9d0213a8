import StellarCore
import StellarTestKit
import Testing

@testable import StellarPlanning

/// Tests the batches of a service that does not state `max_parallel`, without nodes.
@Suite struct GrowingBatchTests {
    private static let gibibyte: UInt64 = 1 << 30

    /// A rollout on nodes whose replicas each use 1 GiB.
    private struct Update {
        var state: DesiredApp
        var input: PlacementInput
        /// The memory of each node, in GiB.
        var memory: UInt64 = 100
        var evidence = BatchEvidence()
        /// The number of replicas that each batch has started, if any.
        var sizes: [Int] = [1]
        /// The fewest replicas that have kept running through a batch.
        var fewest = Int.max
        /// The most replicas that have run at once, including those that drain.
        var most = 0

        init(from old: App, to new: App, nodes: Int = 1, capacity: NodeCapacity? = nil) throws {
            input = PlacementInput(nodes: (1...nodes).map { Node(id: "n\($0)", capacity: capacity) })
            let before = DesiredApp(app: old, assignment: try Placement.assign(old, to: input), createdAt: 1)
            let assignment = try Placement.assign(new, to: input, keeping: before.assignment)
            state = try DesiredApp(app: new, assignment: assignment, createdAt: 1).firstBatch(from: before, input)
        }

        /// Lets the current batch pass its test, and takes the next one.
        mutating func advance() throws {
            let old = state.outdatedReplicas
            state.rollout?.untested.formIntersection(old)
            var evidence = evidence
            for node in input.nodes {
                let ids = state.assignment.replicas(on: node.id)
                var measured = NodeMemory(available: (memory - min(memory, UInt64(ids.count))) * gibibyte)
                for id in ids { measured.replicas[id] = gibibyte }
                evidence.memory[node.id] = measured
            }
            let next = try state.nextBatch(input, given: evidence)
            let kept = state.replicas.count {
                next.assignment[$0.id] != nil && next.replica($0.id)?.service == $0.service
            }
            let started = next.assignment.count - kept
            if started > 0 { sizes.append(started) }
            fewest = min(fewest, kept)
            most = max(most, Set((state.replicas + next.replicas).map(\.id)).count)
            state = next
        }

        mutating func finish() throws {
            for _ in 0..<100 where !state.outdatedReplicas.isEmpty { try advance() }
            #expect(state.outdatedReplicas.isEmpty)
        }

        var counts: [Int] { input.nodes.map { state.assignment.replicas(on: $0.id).count }.sorted() }
    }

    private func app(_ replicas: Int, _ image: String, _ change: (inout Service) -> Void = { _ in }) -> App {
        var service = Service(name: "web", image: "docker.io/library/\(image):latest", replicas: replicas)
        service.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
        change(&service)
        return App(name: "shop", services: [service])
    }

    private func update(
        _ replicas: Int = 8,
        nodes: Int = 1,
        capacity: NodeCapacity? = nil,
        _ change: (inout Service) -> Void = { _ in }
    ) throws -> Update {
        try Update(from: app(replicas, "v1", change), to: app(replicas, "v2", change), nodes: nodes, capacity: capacity)
    }

    @Test(arguments: [2, 3, 4, 5, 8, 9, 20], [1, 2, 3, 8])
    func oneThenHalfThenTheRest(replicas: Int, nodes: Int) throws {
        var update = try update(replicas, nodes: nodes)
        try update.finish()
        let (half, rest): (Int, Int) = (replicas / 2, (replicas - 1) / 2)
        let expected: [Int] = rest > 0 ? [1, half, rest] : [1, half]
        #expect(update.sizes == expected)
        #expect(update.fewest == replicas)
        #expect(update.state.assignment.count == replicas)
        let spread: Int = update.counts[nodes - 1] - update.counts[0]
        #expect(spread <= 1, "\(update.counts)")
    }

    @Test func aGrownBatchIsTestedBeforeItGetsVisitors() throws {
        var update = try update()
        try update.advance()
        #expect(update.state.untestedReplicas.map(\.replica).sorted() == [9, 10, 11, 12])
    }

    @Test(arguments: ["stated", "stop first", "no memory", "no addresses", "full disk"])
    func otherServicesGoOneAtATime(reason: String) throws {
        var update = try update {
            if reason == "stated" { $0.update.maxParallel = 1 }
            if reason == "stop first" { $0.update.order = .stopFirst }
        }
        if reason == "no memory" { update.memory = 10 }
        if reason == "no addresses" { update.evidence.addresses["n1"] = 9 }
        if reason == "full disk" { update.input.fullDisks = ["n1"] }
        try update.finish()
        #expect(update.sizes == Array(repeating: 1, count: 8))
        #expect(update.most <= 9)
    }

    @Test func withoutAMeasurementNoBatchGrows() throws {
        let update = try update()
        try expectEqual(
            update.state.nextBatch(update.input, given: BatchEvidence()),
            update.state.nextBatch(update.input)
        )
    }

    @Test(arguments: ["reservation", "limit", "memory"]) func aBatchUsesTheRoomThatThereIs(bound: String) throws {
        let capacity = NodeCapacity(platform: "linux/amd64", cpuMillis: 1000, memory: 10 * Self.gibibyte)
        var update = try update(capacity: capacity) {
            if bound == "reservation" { $0.reservations.memory = Self.gibibyte }
            if bound == "limit" { $0.placementPreference = PlacementPreference(maxReplicasPerNode: 10) }
        }
        if bound == "memory" { update.memory = 12 }
        try update.finish()
        #expect(update.sizes == [1, 2, 2, 2, 1])
        #expect(update.most == 10)
        #expect(update.fewest == 8)
    }

    @Test func noContainerIDGetsTooLong() throws {
        let name = String(repeating: "w", count: ContainerID.maximumLength - "shop..9".count)
        var update = try update { $0.name = name }
        while !update.state.outdatedReplicas.isEmpty {
            try update.advance()
            #expect(update.state.replicas.allSatisfy { ContainerID($0.id.description) != nil })
        }
        #expect(update.sizes == [1, 2, 2, 2, 1])
        #expect(update.fewest == 8)
    }

    @Test func aServiceThatHasYetToBeginKeepsItsRoom() throws {
        func shop(_ image: String) -> App {
            var shop = app(8, image) { $0.reservations.memory = Self.gibibyte }
            var front = Service(name: "front", image: shop.services[0].image, replicas: 2)
            front.reservations.memory = Self.gibibyte
            front.dependsOn = ["web": .started]
            shop.services.append(front)
            return shop
        }
        let capacity = NodeCapacity(platform: "linux/amd64", cpuMillis: 1000, memory: 13 * Self.gibibyte)
        var update = try Update(from: shop("v1"), to: shop("v2"), capacity: capacity)
        try update.advance()
        #expect(update.most == 12)
    }

    @Test func aServiceThatShrinksKeepsItsReplicasUntilTheEnd() throws {
        var update = try Update(from: app(16, "v1"), to: app(8, "v2"))
        for _ in 0..<2 { try update.advance() }
        #expect(update.sizes == [1, 4, 3])
        // The first batch has replaced one in place.
        #expect(update.fewest == 15)
        try update.finish()
        #expect(update.state.assignment.count == 8)
    }

    @Test func aFailingOldReplicaGoesFirst() throws {
        var update = try update(nodes: 3)
        let failing = ContainerID(app: "shop", service: "web", replica: 1)
        update.evidence.failing = [failing]
        try update.advance()
        #expect(update.state.assignment[failing] == nil)
        #expect(update.state.outdatedReplicas.count == 7)
    }

    @Test func theLastOldReplicasWaitForTheFirstWatch() throws {
        var update = try update()
        update.evidence.unwatched = ["web"]
        for _ in 0..<4 { try update.advance() }
        #expect(update.sizes == [1, 4, 3])
        #expect(update.state.outdatedReplicas.count == 3)
        update.evidence.unwatched = []
        try update.advance()
        #expect(update.state.outdatedReplicas.isEmpty)
    }

    @Test(arguments: 1...3) func aRollbackKeepsEnoughReplicasThatWork(batches: Int) throws {
        var update = try update(nodes: 3)
        for _ in 0..<batches { try update.advance() }
        let untested = update.state.untestedReplicas
        let failed = try #require(untested.min() ?? update.state.updatedReplicas.first?.id)
        update.state = try update.state.rollingBack(
            after: DeployFailure(.rolledBack, of: failed, because: ""),
            update.input
        )
        for _ in 0..<10 where update.state.rollout != nil {
            // The replicas that are starting have the mark too.
            let marked = update.state.rollout?.untested ?? []
            #expect(update.state.replicas.count { !marked.contains($0.id) } >= 8)
            try update.advance()
        }
        #expect(update.state.rollout == nil)
        #expect(update.state.app == app(8, "v1"))
        #expect(update.state.assignment.count == 8)
    }

    @Test func aStatedOneIsStoredButChangesNoHash() throws {
        let (plain, stated) = (app(8, "v1"), app(8, "v1") { $0.update.maxParallel = 1 })
        let stored = try [plain, stated].map {
            try DesiredApp(decoding: DesiredApp(app: $0, assignment: Assignment(), createdAt: 1).encoded)
        }
        #expect(stored.map { $0.app.services[0].update.statedMaxParallel } == [nil, 1])
        #expect(Release(app: plain).hash == Release(app: stated).hash)
        #expect(SpecificationHash(of: plain.services[0]) == SpecificationHash(of: stated.services[0]))
    }
}
