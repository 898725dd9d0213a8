import StellarTestKit
import Testing

@testable import StellarCore

struct VolumeTests {
    private func volumes(_ text: String, _ more: String = "") throws -> [Volume] {
        let file = #"{"name": "a", "services": [{"name": "db", "image": "i", "volumes": [\#(text)]\#(more)}]}"#
        let app = try AppFile.parse(Array(file.utf8))
        try expectEqual(AppFile.decode(AppFile.node(of: app).numbered()), app)
        return app.services[0].volumes
    }

    @Test func shortAndLongVolumeSyntaxAreEquivalent() throws {
        let long = #"{"name": "data", "destination": "/var/lib/mysql", "read_only": true}"#
        let expected = [Volume(name: "data", destination: "/var/lib/mysql", readOnly: true)]
        try expectEqual(volumes(long), expected)
        try expectEqual(volumes(#""data:/var/lib/mysql:ro""#), expected)
        try expectEqual(volumes(#"{"name": "d", "destination": "/d", "subpath": "./a//b/"}"#)[0].subpath, "a/b")
    }

    /// Each invalid volume produces an error that names the field or the fix.
    @Test(arguments: [
        (#""/srv:/data""#, "", "mounts"), (#""data""#, "", "data:/var/lib/mysql"), (#""Data:/d""#, "", "\"data\""),
        (#""data:/d:rx""#, "", "invalid volume"), (#""data:d""#, "", "absolute"), (#""data:/""#, "", "cannot be /"),
        (#"{"name": "d"}"#, "", "destination"), (#"{"destination": "/d"}"#, "", "name"),
        (#"{"name": "d", "destination": "/d", "subpath": "../x"}"#, "", "mysql/data"),
        (#"{"name": "d", "destination": "/d", "subpath": "/x"}"#, "", "mysql/data"),
        (#""a:/d", "b:/d/""#, "", "its own destination"),
        (#""a:/d""#, #", "mounts": [{"source": "/srv", "destination": "/d"}]"#, "its own destination"),
        (#""a:/d", {"name": "a", "destination": "/e", "subpath": "x"}"#, "", "overlap"),
        (#""a:/d""#, #", "replicas": 2"#, #""scope": "replica""#),
        (#""a:/d""#, #", "mode": "global""#, "its own volume"),
        (#"{"name": "_d", "destination": "/d"}"#, "", "name"), (#""a:/d""#, #", "standby": {"every": "1s"}"#, "every"),
        (#""a:/d""#, #", "standby": {"copies": 0}"#, "copies"),
        (#""a:/d""#, #", "standby": {"start_alone_after": "1s"}"#, "start_alone_after"),
    ])
    func reportsInvalidVolumes(text: String, more: String, part: String) {
        #expect { try volumes(text, more) } throws: { error in
            (error as? AppFileErrors)?.errors.contains { "\($0)".contains(part) } == true
        }
    }

    @Test func allowsDisjointSubpathsOfOneVolume() throws {
        let pair =
            #"{"name": "a", "destination": "/d", "subpath": "x"}, {"name": "a", "destination": "/e", "subpath": "xy"}"#
        try expectEqual(volumes(pair).count, 2)
    }

    @Test func volumeIDsRoundTripThroughStrings() throws {
        let replica = ContainerID(app: "shop", service: "db", replica: 3)
        for id in [
            VolumeID(app: "shop", name: "data"), VolumeID(replica: replica, name: "data"),
            Volume(imagePath: "/var/lib/my_sql").id(for: replica),
            Volume(imagePath: "/" + String(repeating: "ä/", count: 200)).id(for: replica),
        ] {
            #expect(VolumeID(id.description) == id)
            #expect(id.description.utf8.count <= 255)
        }
        #expect(Volume(imagePath: "/data/").id(for: replica).description == "shop.db.3._data")
        #expect(Volume(imagePath: "/a/b").id(for: replica) != Volume(imagePath: "/a_b").id(for: replica))
        for text in [
            "shop.db.3", "shop.db.x.data", "shop.db.3.", "shop.db.3.a/b", "shop.db.3._..", "shop.db.3.Data", "",
            "shop._data", "../x.data", "shop.",
        ] {
            #expect(VolumeID(text) == nil, "\(text)")
        }
    }

    @Test func replicaIsPlacedWithItsVolumes() throws {
        var service = Service(name: "db", image: "i", replicas: 2)
        service.volumes = [Volume(name: "data", destination: "/d", scope: .replica)]
        let ids = (0...1).map { VolumeID(replica: ContainerID(app: "a", service: "db", replica: $0), name: "data") }
        var input = PlacementInput(nodes: [Node(id: "x"), Node(id: "y")], unavailable: [Node(id: "z")])
        input.homes = [ids[0]: "z", ids[1]: "x"]
        let placed = { try Placement.assign(App(name: "a", services: [service]), to: input) }
        try expectEqual(placed().entries.map(\.node), ["z", "x"])
        // Pinning the service to another node fails, unless the pin was already there before the volume moved.
        service.node = "x"
        #expect { try placed() } throws: { error in
            (error as? PlacementErrors)?.errors.first?.reason
                == .volumesElsewhere(ContainerID(app: "a", service: "db", replica: 0))
        }
        input.before = App(name: "a", services: [service])
        try expectEqual(placed().entries.map(\.node), ["z", "x"])
    }

    @Test func stoppedServiceReusesReplicaNumberThatHasData() throws {
        var service = Service(name: "db", image: "i")
        service.volumes = [Volume(name: "data", destination: "/d", scope: .replica)]
        var input = PlacementInput(nodes: [Node(id: "x"), Node(id: "y")])
        input.homes = [VolumeID(replica: ContainerID(app: "a", service: "db", replica: 1), name: "data"): "y"]
        let placed = try Placement.assign(App(name: "a", services: [service]), to: input)
        #expect(placed.entries.map { "\($0.slot) \($0.node)" } == ["a.db.1 y"])
    }

    private func app(_ services: String...) throws -> App {
        let list = services.enumerated().map { #"{"name": "s\#($0)", "image": "i\#($0)", \#($1)}"# }
        return try AppFile.parse(Array(#"{"name": "a", "services": [\#(list.joined(separator: ", "))]}"#.utf8))
    }

    /// s0 and s1 share nothing, but s2 connects them.
    @Test func servicesThatShareVolumesRunOnOneNode() throws {
        var app = try app(
            #""volumes": ["a:/a"]"#,
            #""volumes": ["b:/b:ro"], "replicas": 2"#,
            #""volumes": ["a:/a", "b:/b"]"#
        )
        var input = PlacementInput(nodes: ["x", "y", "z"].map { Node(id: $0) })
        func nodes() throws -> Set<String> { Set(try Placement.assign(app, to: input).entries.map(\.node)) }
        try expectEqual(nodes(), ["x"])
        input.homes = [VolumeID(app: "a", name: "b"): "y"]
        try expectEqual(nodes(), ["y"])
        input.homes = [:]
        app.services[2].node = "z"
        try expectEqual(nodes(), ["z"])
    }

    @Test(arguments: [
        (#""volumes": [{"name": "a", "destination": "/a", "subpath": "x"}]"#, "subpath"),
        (#""volumes": ["a:/a"], "userns": "auto""#, "userns"), (#""volumes": ["a:/a"], "node": "y""#, "node"),
    ])
    func servicesThatShareAVolumeMustAgree(second: String, field: String) {
        #expect { try app(#""volumes": ["a:/a"], "node": "x""#, second) } throws: { "\($0)".contains("\"\(field)\"") }
    }

    @Test func identicalServicesNeedExplicitScopeToShareVolume() throws {
        func parse(_ second: String) throws {
            let file = #"""
                {"name": "a", "services": [{"name": "db", "image": "i", "volumes": ["a:/a"]},
                    {"name": "other", "image": "i", \#(second)}]}
                """#
            _ = try AppFile.parse(Array(file.utf8))
        }
        #expect { try parse(#""volumes": ["a:/a"]"#) } throws: { "\($0)".contains("two copies of the same command") }
        try parse(#""volumes": ["a:/a:ro"]"#)
        try parse(#""volumes": ["a:/a"], "process": {"args": ["worker"]}"#)
        try parse(#""volumes": [{"name": "a", "destination": "/a", "scope": "app"}]"#)
    }

    @Test func createsImageVolumesOnlyForUnmountedPaths() throws {
        var app = try app(
            #""volumes": ["a:/named"], "mounts": [{"type": "tmpfs", "destination": "/tmp"}], "standby": {}"#
        )
        app.services[0].setImageVolumes([
            "/named/below", "/tmp", "/data/", "/data", "/", "/dev/x", "relative", "/a/../b",
        ])
        #expect(app.services[0].volumes.map(\.name) == ["a", "_data"])
        #expect(app.services[0].standby == StandbyPolicy(copies: 1, every: .seconds(300)))
        try expectEqual(app.validated(), app)
    }

    /// After a delete, replicas of a global service are numbered again.
    @Test func globalServiceReusesEachNodesVolumes() throws {
        var service = Service(name: "db", image: "i")
        (service.isGlobal, service.volumes) = (true, [Volume(name: "data", destination: "/d", scope: .replica)])
        var input = PlacementInput(nodes: ["x", "y", "z"].map { Node(id: $0) })
        for (number, node) in [(0, "z"), (2, "x")] {
            input.homes[VolumeID(replica: ContainerID(app: "a", service: "db", replica: number), name: "data")] = node
        }
        let placed = try Placement.assign(App(name: "a", services: [service]), to: input)
        #expect(placed.entries.map { "\($0.slot.replica) \($0.node)" } == ["0 z", "1 y", "2 x"])
        // An unavailable node's replica number stays reserved until the node returns.
        (input.nodes, input.unavailable) = ([Node(id: "x"), Node(id: "y")], [Node(id: "z")])
        let without = try Placement.assign(App(name: "a", services: [service]), to: input)
        #expect(without.entries.map { "\($0.slot.replica) \($0.node)" } == ["1 y", "2 x"])
    }
}
