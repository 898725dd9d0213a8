import StellarTestKit
import Testing

@testable import StellarCore

/// Placement by load, capacity, platform and spread.
@Suite struct PlacementInputTests {
    static func node(
        _ id: String,
        _ labels: Labels = [:],
        memory: UInt64 = 8 << 30,
        platform: String = "linux/amd64"
    ) -> Node {
        Node(
            id: id,
            labels: labels,
            capacity: NodeCapacity(platform: platform, cpuMillis: 2000, memory: memory)
        )
    }

    static let zones = [
        node("a1", ["zone": "a"]), node("a2", ["zone": "a"]), node("a3", ["zone": "a"]), node("b1", ["zone": "b"]),
    ]

    static func app(_ replicas: Int, _ change: (inout Service) -> Void = { _ in }) -> App {
        var service = Service(name: "s", image: "i", replicas: replicas)
        change(&service)
        return App(name: "x", services: [service])
    }

    static func counts(_ assignment: Assignment) -> [String: Int] {
        Dictionary(grouping: assignment.entries, by: \.node).mapValues(\.count)
    }

    @Test func prefersNodesWithFewestContainers() throws {
        let input = PlacementInput(nodes: Self.zones, load: ["a1": NodeLoad(replicas: 5), "a2": NodeLoad(replicas: 1)])
        try expectEqual(Placement.assign(Self.app(2), to: input).entries.map(\.node), ["a3", "b1"])
        // Other services of the same app count towards the load.
        var two = Self.app(1)
        two.services.append(Service(name: "t", image: "i", replicas: 2))
        let even = PlacementInput(nodes: Self.zones)
        try expectEqual(Placement.assign(two, to: even).entries.map(\.node), ["a1", "a2", "a3"])
    }

    @Test func spreadCountsLabelsBeforeNodes() throws {
        let app = Self.app(4) { $0.placementPreference = PlacementPreference(spread: ["zone"]) }
        let assignment = try Placement.assign(app, to: PlacementInput(nodes: Self.zones))
        #expect(Self.counts(assignment) == ["a1": 1, "a2": 1, "b1": 2])
        // Nodes without the label are one group.
        let some = [Self.node("a1", ["zone": "a"]), Self.node("c"), Self.node("d")]
        try expectEqual(Self.counts(Placement.assign(app, to: PlacementInput(nodes: some))), ["a1": 2, "c": 1, "d": 1])
        // Replicas that stay count.
        var previous = Assignment()
        previous[ContainerID(app: "x", service: "s", replica: 0)] = "b1"
        previous[ContainerID(app: "x", service: "s", replica: 1)] = "b1"
        let kept = try Placement.assign(app, to: PlacementInput(nodes: Self.zones), keeping: previous)
        #expect(Self.counts(kept) == ["a1": 1, "a2": 1, "b1": 2])
    }

    @Test func respectsMaxReplicasPerNode() throws {
        let most = PlacementPreference(maxReplicasPerNode: 1)
        let four = Self.app(4) { $0.placementPreference = most }
        try expectValue(Self.counts(Placement.assign(four, to: PlacementInput(nodes: Self.zones))).values) {
            $0.allSatisfy { $0 == 1 }
        }
        do {
            _ = try Placement.assign(
                Self.app(5) { $0.placementPreference = most },
                to: PlacementInput(nodes: Self.zones)
            )
            Issue.record("it was placed")
        } catch {
            #expect(error.errors.map(\.reason) == [.noRoom(ContainerID(app: "x", service: "s", replica: 4))])
            for value in ["x.s.4", "fewer than 1 replica", "a1 (1 replicas"] + Self.zones.map(\.id) {
                #expect(error.description.contains(value), "\(error)")
            }
        }
    }

    @Test func reservesMemoryAndOvercommitsCPUAsLastResort() throws {
        let nodes = [Self.node("small", memory: 1 << 30), Self.node("large", memory: 4 << 30)]
        let app = Self.app(3) { $0.reservations.memory = 1 << 30 }
        let load = ["large": NodeLoad(replicas: 1, memory: 2 << 30)]
        try expectEqual(
            Self.counts(Placement.assign(app, to: PlacementInput(nodes: nodes, load: load))),
            [
                "small": 1, "large": 2,
            ]
        )
        do {
            _ = try Placement.assign(
                Self.app(4) { $0.reservations.memory = 1 << 30 },
                to: PlacementInput(nodes: nodes, load: load)
            )
            Issue.record("it was placed")
        } catch {
            #expect(error.errors.map(\.reason) == [.noRoom(ContainerID(app: "x", service: "s", replica: 3))])
            for value in ["x.s.3", "1.1 GB", "large (2 replicas of s, 0 B of 4.3 GB"] {
                #expect(error.description.contains(value), "\(error)")
            }
        }
        // Replicas that stay need no further room.
        let kept = try Placement.assign(app, to: PlacementInput(nodes: nodes, load: load))
        try expectEqual(Placement.assign(app, to: PlacementInput(nodes: nodes, load: load), keeping: kept), kept)

        let busy = ["a1": NodeLoad(cpuMillis: 2000), "a2": NodeLoad(cpuMillis: 1500)]
        let cpu = Self.app(3) { $0.reservations.cpuMillis = 1000 }
        let placed = try Placement.assign(cpu, to: PlacementInput(nodes: Array(Self.zones.prefix(3)), load: busy))
        #expect(Self.counts(placed) == ["a3": 2, "a1": 1])
    }

    @Test func limitsAndJobsReserveNothing() throws {
        let app = Self.app(3) { $0.resources.memory = 400 << 20 }
        let input = PlacementInput(nodes: [Self.node("small", memory: 1 << 30)])
        try expectEqual(Placement.assign(app, to: input).entries.count, 3)
        var job = Service(name: "s", image: "i", reservations: Reservations(memory: 1 << 30))
        job.job = JobPolicy()
        var load = NodeLoad()
        load.add(job)
        #expect(load == NodeLoad(replicas: 1))
    }

    @Test(arguments: ["amd64", "arm64"]) func servicesThatShareAVolumeNeedACommonPlatform(cpu: String) throws {
        let app = try AppFile.parse(
            """
            {"name": "x", "services": [
              {"name": "a", "image": "any", "volumes": ["data:/d"]}, {"name": "b", "image": "one", "volumes": ["data:/d"]}]}
            """
        )
        let nodes = ["amd64", "arm64"].map { Self.node($0, platform: "linux/\($0)") }
        var input = PlacementInput(nodes: nodes, platforms: [app.services[1].image: ["linux/\(cpu)"]])
        try expectEqual(Placement.assign(app, to: input).entries.map(\.node), [cpu, cpu])
        input.nodes.removeAll { $0.id == cpu }
        let failure = #expect(throws: PlacementErrors.self) { try Placement.assign(app, to: input) }
        #expect(failure?.errors.allSatisfy { $0.reason == .platformMismatch && $0.service == "b" } == true)
    }

    @Test func requiresNodeWithImagePlatform() throws {
        let nodes = [Self.node("x"), Self.node("arm", platform: "linux/arm64")]
        let input = PlacementInput(nodes: nodes, platforms: ["i": ["linux/arm64"]])
        try expectEqual(Self.counts(Placement.assign(Self.app(2), to: input)), ["arm": 2])
        do {
            _ = try Placement.assign(Self.app(1), to: PlacementInput(nodes: nodes, platforms: ["i": ["linux/s390x"]]))
            Issue.record("it was placed")
        } catch {
            #expect(error.errors.map(\.reason) == [.platformMismatch])
            for value in ["x.s", "image i", "linux/s390x", "x (linux/amd64)", "arm (linux/arm64)"] {
                #expect(error.description.contains(value), "\(error)")
            }
        }
    }

    @Test func keepsReplicasOfUnavailableNodesAndAddsNone() throws {
        let input = PlacementInput(nodes: [Self.node("up")], unavailable: [Self.node("down")])
        var previous = Assignment()
        previous[ContainerID(app: "x", service: "s", replica: 0)] = "down"
        previous[ContainerID(app: "x", service: "s", replica: 1)] = "forgotten"
        let assignment = try Placement.assign(Self.app(3), to: input, keeping: previous)
        #expect(assignment.entries.map(\.node) == ["down", "up", "up"])
        // Also without any other node.
        let alone = PlacementInput(nodes: [], unavailable: [Self.node("down")])
        try expectEqual(Placement.assign(Self.app(1), to: alone, keeping: previous).entries.map(\.node), ["down"])
        let error = #expect(throws: PlacementErrors.self) {
            try Placement.assign(Self.app(2), to: alone, keeping: previous)
        }
        #expect(error?.errors.map(\.reason) == [.noNodes])
    }

    @Test func loadIsClampedAndIgnoresServicesWithoutReservations() {
        var load = NodeLoad(replicas: 1, cpuMillis: .max - 1, memory: .max - 1)
        var service = Service(name: "s", image: "i")
        load.add(service)
        #expect(load == NodeLoad(replicas: 2, cpuMillis: .max - 1, memory: .max - 1))
        service.reservations = Reservations(cpuMillis: 1000, memory: 1 << 30)
        load.add(service)
        #expect(load == NodeLoad(replicas: 3, cpuMillis: .max, memory: .max))
    }

    @Test func nodeWithUnknownCapacityAcceptsAnyService() throws {
        let app = Self.app(1) { $0.reservations = Reservations(cpuMillis: 64_000, memory: 1 << 50) }
        let input = PlacementInput(nodes: [Node(id: "n")], platforms: ["i": ["linux/s390x"]])
        try expectEqual(Placement.assign(app, to: input).entries.map(\.node), ["n"])
    }

    /// A higher memory reservation must fit in the node's unreserved memory, just as for a new replica.
    @Test func raisingMemoryReservationRechecksCapacity() throws {
        func node(_ id: String) -> Node {
            Node(id: id, address: "", capacity: NodeCapacity(platform: "linux/amd64", cpuMillis: 1000, memory: 8 << 30))
        }
        func app(_ memory: UInt64, mounts: [Mount] = []) -> App {
            var service = Service(name: "s", image: "i", mounts: mounts)
            service.reservations.memory = memory
            return App(name: "a", services: [service])
        }
        var previous = Assignment()
        previous[ContainerID(app: "a", service: "s", replica: 0)] = "full"
        var input = PlacementInput(
            nodes: [node("full"), node("free")],
            load: ["full": NodeLoad(replicas: 1, memory: 6 << 30)]
        )
        input.before = app(1 << 30)
        try expectEqual(Placement.assign(app(2 << 30), to: input, keeping: previous).entries.map(\.node), ["full"])
        try expectEqual(Placement.assign(app(3 << 30), to: input, keeping: previous).entries.map(\.node), ["free"])
        #expect(throws: PlacementErrors.self) { try Placement.assign(app(9 << 30), to: input, keeping: previous) }
        // Its data is on that node.
        let bound = app(3 << 30, mounts: [Mount(source: "/data", destination: "/data")])
        let error = #expect(throws: PlacementErrors.self) { try Placement.assign(bound, to: input, keeping: previous) }
        #expect(error?.description.contains("full (") == true && error?.description.contains("free (") == false)
        // A replica whose reservation is unchanged stays, even if its node is overcommitted.
        input.before = app(3 << 30)
        try expectEqual(Placement.assign(bound, to: input, keeping: previous).entries.map(\.node), ["full"])
    }

    @Test func errorExplainsWhyPinnedNodeIsUnavailable() {
        var service = Service(name: "s", image: "i")
        service.node = "gone"
        var input = PlacementInput(nodes: [Self.node("up")], unavailable: [Self.node("gone")])
        input.reasons = ["gone": "gone is dead"]
        let error = #expect(throws: PlacementErrors.self) {
            try Placement.assign(App(name: "a", services: [service]), to: input)
        }
        #expect(error?.description.contains("gone is dead") == true, "\(String(describing: error))")
    }
}
