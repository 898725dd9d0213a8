import StellarTestKit
import Testing

@testable import StellarCore

@Suite struct PublishedPortTests {
    @Test(arguments: [
        ("8080:80", PublishedPort(8080...8080, to: 80)),
        ("53:53/UDP", PublishedPort(53...53, to: 53, transport: .udp)),
        ("9000-9010:9000-9010", PublishedPort(9000...9010, to: 9000)),
        ("8000-8001:80-81", PublishedPort(8000...8001, to: 80)),
        ("0.0.0.0:80:80", PublishedPort(80...80, to: 80, on: .allIPv4)),
        ("eth1:80:8080/tcp", PublishedPort(80...80, to: 8080, on: .interface("eth1"))),
    ])
    func parsesPortMappings(_ text: String, _ port: PublishedPort) throws {
        try expectEqual(PublishedPort.parse(text), port)
        try expectEqual(PublishedPort.parse(port.description), port)
    }

    @Test func parsesBindAddressesAndSubnets() throws {
        let one = try PublishedPort.parse("127.0.0.1:5432:5432")
        try expectEqual(one.place, .subnet(#require(IPv4Subnet("127.0.0.1/32"))))
        #expect(one.description == "127.0.0.1:5432:5432")
        let many = try PublishedPort.parse("10.0.0.0/8:80:80/udp")
        try expectEqual(many.place, .subnet(#require(IPv4Subnet("10.0.0.0/8"))))
        #expect(many.description == "10.0.0.0/8:80:80/udp")
    }

    @Test(arguments: [
        ("80", #""80:80""#), ("", "8080:80"), ("80:", "8080:80"), ("0:80", "8080:80"), ("65536:80", "8080:80"),
        ("080:80", "8080:80"),
        ("80:80/sctp", "8080:80"), ("[::1]:80:80", "8080:80"), ("[::1]:80:80/udp", "IPv6"),
        ("10.0.0.1/8:80:80", "8080:80"),
        ("a b:80:80", "8080:80"),
        ("eth1234567890123:80:80", "8080:80"), ("90-80:90-80", "8080:80"), ("80-90-95:80", "8080:80"),
        ("1:2:3:4", "8080:80"),
        ("80-90:80", "11"), ("1000-1100:2000-2100", "100"), ("-:80", "8080:80"), ("80:80/", "8080:80"),
        ("80:80/tcp/udp", "8080:80"),
    ])
    func invalidMappingErrorSuggestsFix(_ text: String, _ part: String) {
        let error = #expect(throws: PublishedPort.ParseError.self) { try PublishedPort.parse(text) }
        #expect(error?.description.contains(part) == true, "\(error?.description ?? "")")
    }

    @Test(arguments: [
        ("80:80", "80:81", true), ("80:80", "80:80/udp", false), ("80:80", "81:80", false),
        ("70-90:70-90", "80:1", true),
        ("80:80", "10.0.0.1:80:80", true), ("10.0.0.1:80:80", "10.0.0.2:80:80", false),
        ("10.0.0.0/8:80:80", "10.0.0.2:80:80", true),
        ("eth0:80:80", "eth1:80:80", false), ("eth0:80:80", "eth0:80:80", true), ("eth0:80:80", "80:80", true),
    ])
    func detectsOverlappingPorts(_ one: String, _ other: String, _ overlap: Bool) throws {
        let (one, other) = (try PublishedPort.parse(one), try PublishedPort.parse(other))
        #expect(one.overlaps(other) == overlap && other.overlaps(one) == overlap)
    }

    @Test func defaultModeDependsOnService() throws {
        var service = Service(name: "web", image: "a")
        let port = try PublishedPort.parse("80:80")
        #expect(service.mode(of: port) == .mesh)
        service.node = "ctr-01"
        #expect(service.mode(of: port) == .host)
        // A global service, such as an ingress, runs on every node and needs the client's IP address.
        (service.node, service.isGlobal) = (nil, true)
        #expect(service.mode(of: port) == .host)
        #expect(service.mode(of: PublishedPort(80...80, to: 80, mode: .mesh)) == .mesh)
    }

    @Test func parsesPortsAsStringsOrObjects() throws {
        let text = #"""
            {"name": "a", "services": [{"name": "b", "image": "c",
                "ports": ["8080:80", {"port": "53:53/udp", "mode": "Host"}, {"port": "81:81"}]}]}
            """#
        let app = try AppFile.parse(text)
        #expect(
            app.services[0].ports == [
                PublishedPort(8080...8080, to: 80), PublishedPort(53...53, to: 53, transport: .udp, mode: .host),
                PublishedPort(81...81, to: 81),
            ]
        )
        try expectEqual(AppFile.parse(AppFile.encode(app)), app)
        // A change of ports needs no new container.
        var other = app.services[0]
        other.ports = []
        #expect(SpecificationHash(of: other) == SpecificationHash(of: app.services[0]))
    }

    @Test func rejectsPortPublishedByTwoServices() throws {
        let text = #"""
            {"name": "a", "services": [{"name": "b", "image": "c", "ports": ["8080:80"]},
                {"name": "d", "image": "c", "ports": ["81:81", "10.0.0.1:8080:80"]}]}
            """#
        let errors = #expect(throws: AppFileErrors.self) { try AppFile.parse(text) }
        #expect(errors?.errors.map(\.path) == ["services[1].ports[1]"])
        #expect(errors?.description.contains("services[0].ports[0]") == true)
    }

    @Test func rejectsAContainerRangeThatEndsAbove65535() {
        var service = Service(name: "web", image: "a")
        service.ports = [PublishedPort(80...90, to: 65530)]
        #expect(throws: AppFileErrors.self) { try App(name: "a", services: [service]).validate() }
    }

    /// The overlap check is quadratic, so the number of entries is limited.
    @Test func rejectsTooManyPortEntries() throws {
        let ports = (1...1000).map { #""\#($0):1""# }.joined(separator: ",")
        let services = ["s0", "s1"].map { #"{"name": "\#($0)", "image": "c", "ports": [\#(ports)]}"# }
        let text = #"{"name": "a", "services": [\#(services.joined(separator: ","))]}"#
        let errors = #expect(throws: AppFileErrors.self) { try AppFile.parse(text) }
        #expect(errors?.description.contains("ranges") == true)
    }

    @Test func placementAvoidsNodesWithPortConflicts() throws {
        var service = Service(name: "web", image: "a", replicas: 1)
        service.ports = [PublishedPort(80...80, to: 80, mode: .host)]
        let app = App(name: "new", services: [service])
        var input = PlacementInput(nodes: [Node(id: "n1"), Node(id: "n2")], load: [:])
        input.takenPorts = ["n1": [.init(port: PublishedPort(80...80, to: 8080), service: "old.web")]]
        try expectEqual(Placement.assign(app, to: input).entries.map(\.node), ["n2"])
        // An existing replica also moves if its node has a conflict with the new port.
        var previous = Assignment()
        previous[ContainerID(app: "new", service: "web", replica: 0)] = "n1"
        try expectEqual(Placement.assign(app, to: input, keeping: previous).entries.map(\.node), ["n2"])
        input.nodes.removeLast()
        let errors = #expect(throws: PlacementErrors.self) { try Placement.assign(app, to: input) }
        #expect(errors?.description.contains("old.web uses 80:8080") == true, "\(errors?.description ?? "")")
    }
}
