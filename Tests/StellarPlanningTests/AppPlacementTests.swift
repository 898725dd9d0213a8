import StellarCore
import StellarTestKit
import Testing

@testable import StellarPlanning

/// Checks that each way of placing replicas keeps an app together, and in its group.
@Suite struct AppPlacementTests {
    private static let plain = #""replicas": 1"#
    private static let volume = #""volumes": ["data:/data"]"#
    /// The site comes first, as if it had received the command.
    private let cluster = PlacementInput(nodes: [
        Node(id: "site", labels: [NodeGroups.label: "edge"]), Node(id: "a"), Node(id: "b"), Node(id: "c"),
    ])

    private func app(_ services: String...) throws -> App {
        let list = services.enumerated().map { #"{"name": "s\#($0)", "image": "i", \#($1)}"# }.joined(separator: ",")
        return try AppFile.parse(#"{"name": "shop", "services": [\#(list)]}"#)
    }

    private func apply(
        _ command: AppCommand,
        to current: DesiredApp? = nil,
        _ input: PlacementInput? = nil
    ) throws -> DesiredApp {
        let inputs = AppCommand.Inputs(digests: [:], placement: input ?? cluster, now: 1, isRestricted: false)
        let next = try command.apply(to: current, with: inputs)
        return try #require(next)
    }

    private func nodes(_ desired: DesiredApp) -> [String] { desired.assignment.entries.map(\.node) }

    private func reschedule(
        _ desired: DesiredApp,
        _ input: PlacementInput,
        without names: [String],
        isDrain: Bool = false
    ) -> DesiredApp {
        var input = input
        input.markUnavailable { names.contains($0.id) }
        var conditions: [String: ReschedulePlanner.NodeCondition] = [:]
        for name in names { conditions[name] = isDrain ? .init(schedule: .draining) : .init(absence: .seconds(600)) }
        var planner = ReschedulePlanner(
            nodes: conditions,
            input: input,
            replica: { _, _ in [] },
            now: 2,
            budget: 8,
            leader: "site"
        )
        return planner.plan(desired)
    }

    @Test func keepsSingleReplicasTogetherAndSpreadsTheOthers() throws {
        var input = cluster
        input.load = ["a": NodeLoad(replicas: 1)]
        let desired = try apply(.deploy(app(Self.plain, Self.volume, #""replicas": 3"#, #""mode": "global""#)), input)
        #expect(desired.group == NodeGroups.main)
        #expect(desired.singleServices(on: "b") == ["s0", "s1"])
        #expect(desired.nodes(of: "s2") == ["a", "b", "c"])
        #expect(desired.nodes(of: "s3") == ["a", "b", "c"])
        #expect(reschedule(desired, input, without: []) == desired)
        #expect(desired.explainPlacement(of: desired.app.services[0]) == "shop.s0 is placed on b, together with s1.")
        try expectEqual(apply(.scale("shop.s2", replicas: 1), to: desired).nodes(of: "s2"), ["b"])
    }

    @Test func followsALaterServiceToItsNode() throws {
        try expectEqual(nodes(apply(.deploy(app(Self.plain, #""node": "c""#)))), ["c", "c"])
        try expectEqual(nodes(apply(.deploy(app(Self.plain, #""node": "site""#)))), ["site", "site"])
        let first = try apply(.deploy(app(Self.plain)))
        let extended = try apply(.deploy(app(Self.plain, #""node": "site""#, Self.plain)), to: first)
        #expect(nodes(extended) == ["a", "site", "a"])
        var unpinning = cluster
        unpinning.before = extended.app
        try expectEqual(nodes(apply(.deploy(app(Self.plain, Self.plain)), to: extended, unpinning)), ["a", "a"])

        let spec = try app(Self.plain, Self.volume)
        var input = cluster
        input.homes[spec.services[1].volumeIDs(of: spec.replicaIDs[1])[0]] = "b"
        try expectEqual(nodes(apply(.deploy(spec), input)), ["b", "b"])
    }

    @Test func prefersANodeWithRoomForTheWholeApp() throws {
        var spec = try app(Self.plain, Self.plain, Self.plain)
        for index in spec.services.indices { spec.services[index].reservations.memory = 1 << 30 }
        func place(gigabytes: [UInt64]) throws -> [String] {
            let machines = zip(["a", "b"], gigabytes).map {
                Node(id: $0, capacity: NodeCapacity(platform: "linux/amd64", cpuMillis: 1000, memory: $1 << 30))
            }
            return try Placement.assign(spec, to: machines).entries.map(\.node)
        }
        try expectEqual(place(gigabytes: [2, 3]), ["b", "b", "b"])
        try expectEqual(place(gigabytes: [2, 2]), ["a", "a", "b"])
    }

    @Test func startsAStoppedAppTogether() throws {
        let stopped = try apply(.stop("shop"), to: apply(.deploy(app(Self.plain, #""node": "c""#))))
        try expectEqual(nodes(apply(.start("shop"), to: stopped)), ["c", "c"])
    }

    @Test func updatesAServiceOnItsNode() throws {
        var spec = try app(Self.plain)
        let old = try apply(.deploy(spec))
        spec.services[0].image = "newer"
        spec.services[0].update.order = .startFirst
        try expectEqual(nodes(apply(.deploy(spec), to: old).firstBatch(from: old, cluster)), ["a", "a"])
    }

    @Test(arguments: [false, true]) func movesAnAppAsAWholeWithinItsGroup(isDrain: Bool) throws {
        let desired = try apply(.deploy(app(Self.plain, Self.plain, Self.plain)))
        #expect(nodes(reschedule(desired, cluster, without: ["a"], isDrain: isDrain)) == ["b", "b", "b"])
        #expect(reschedule(desired, cluster, without: ["a", "b", "c"], isDrain: isDrain) == desired)
    }

    @Test func leavesTheGroupOnlyOnRequest() throws {
        let everywhere = try app(#""mode": "global", "placement_preference": {"spread": ["stellar.group"]}"#)
        try expectEqual(nodes(apply(.deploy(everywhere))), ["a", "b", "c", "site"])

        let desired = try apply(.deploy(app(Self.plain)))
        var rest = PlacementInput(nodes: [cluster.nodes[0]])
        let error = #expect(throws: AppError.self) { try apply(.deploy(desired.app), to: desired, rest) }
        #expect(error?.message.hasSuffix("`sctl node label NODE stellar.group=main`") == true)
        rest.nodes[0].labels[NodeGroups.label] = NodeGroups.main
        try expectEqual(nodes(apply(.deploy(desired.app), to: desired, rest)), ["site"])
    }

    @Test func goesToANodeThatHasTheDevice() throws {
        var spec = try app(Self.plain, Self.plain)
        spec.services[1].devices = [.init(source: "/dev/ttyUSB0")]
        var input = cluster
        input.hostPaths.contents = ["a": [:], "b": [:], "c": ["/dev/ttyUSB0": true], "site": ["/dev/ttyUSB0": true]]
        let desired = try apply(.deploy(spec), input)
        #expect(nodes(desired) == ["c", "c"])
        #expect(reschedule(desired, input, without: ["c"], isDrain: true).nodes(of: "s1") == ["c"])
        input.hostPaths.contents["c"] = [:]
        #expect(reschedule(desired, input, without: ["c"]).nodes(of: "s1") == ["c"])
        try expectEqual(nodes(apply(.deploy(spec), input)), ["site", "site"])
    }

    @Test func globalServiceRunsOnEachNodeThatHasTheDevice() throws {
        var spec = try app(#""mode": "global""#)
        spec.services[0].devices = [.init(source: "/dev/dri")]
        var input = cluster
        input.hostPaths.contents = ["a": [:], "b": ["/dev/dri": true], "site": ["/dev/dri": true]]
        let desired = try apply(.deploy(spec), input)
        #expect(nodes(desired) == ["b"])
        #expect(nodes(reschedule(desired, cluster, without: [])) == ["b"])
        input.hostPaths.contents = ["a": [:], "b": [:], "c": ["/dev/dri": true]]
        #expect(nodes(reschedule(desired, input, without: [])) == ["b", "c"])
        try expectEqual(nodes(apply(.deploy(spec), to: desired, input)), ["c"])
    }

    @Test func avoidsAFullDiskButMovesNothing() throws {
        let spec = try app(#""replicas": 3"#)
        var input = cluster
        input.fullDisks = ["a", "c"]
        try expectEqual(nodes(apply(.deploy(spec), input)), ["b", "b", "b"])
        try expectEqual(nodes(apply(.deploy(spec), to: apply(.deploy(spec)), input)), ["a", "b", "c"])
    }

    @Test func rebalanceBringsAReplicaBackIntoTheGroup() throws {
        var desired = try apply(.deploy(app(#""replicas": 4"#)))
        desired.assignment[ContainerID(app: "shop", service: "s0", replica: 3)] = "site"
        #expect(nodes(desired.rebalanced(cluster, now: 2)) == ["a", "b", "c", "a"])
    }

    @Test func leavesAScatteredAppAloneUntilItIsRebalanced() throws {
        var old = try apply(.deploy(app(Self.plain, Self.plain, Self.volume)))
        for (id, node) in zip(old.app.replicaIDs, ["b", "a", "c"]) { old.assignment[id] = node }
        try expectEqual(apply(.deploy(old.app), to: old).assignment, old.assignment)
        #expect(nodes(old.rebalanced(cluster, now: 2)) == ["c", "c", "c"])
    }

    @Test func staysWithItsDataWhenItsNodeChangesGroups() throws {
        let desired = try apply(.deploy(app(Self.plain, Self.volume)))
        var input = cluster
        input.nodes[1].labels[NodeGroups.label] = "other"
        let redeployed = try apply(.deploy(desired.app), to: desired, input)
        #expect(redeployed.group == NodeGroups.main && redeployed.assignment == desired.assignment)
        #expect(desired.rebalanced(input, now: 2) == desired)
    }

    @Test func rebalanceUsesTheFewestNodesThatHaveRoom() throws {
        let service = #""reservations": {"memory": 1073741824}"#
        var old = try apply(.deploy(app(service, service, service, service)))
        for (id, node) in zip(old.app.replicaIDs, ["a", "b", "c", "c"]) { old.assignment[id] = node }
        var input = cluster
        let capacity = NodeCapacity(platform: "linux/amd64", cpuMillis: 1000, memory: 5 << 29)
        for index in input.nodes.indices { input.nodes[index].capacity = capacity }
        #expect(nodes(old.rebalanced(input, now: 2)) == ["a", "a", "b", "b"])
        for index in input.nodes.indices { input.nodes[index].capacity?.memory = 3 << 29 }
        #expect(old.rebalanced(input, now: 2) == old)
    }

    @Test func rebalancesWholeApps() throws {
        let desired = try apply(.deploy(app(Self.plain, Self.plain)))
        #expect(desired.rebalanced(cluster, now: 2) == desired)
        var input = cluster
        input.load = ["a": NodeLoad(replicas: 2)]
        #expect(nodes(desired.rebalanced(input, now: 2)) == ["b", "b"])
    }
}
