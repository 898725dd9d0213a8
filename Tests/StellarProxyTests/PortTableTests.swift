import StellarCore
import StellarTestKit
import Testing

@testable import StellarNet
@testable import StellarPlanning
@testable import StellarProxy
@testable import StellarState

struct PortTableTests {
    private func app(
        _ name: String,
        _ ports: [String],
        mode: PublishedPort.Mode? = nil,
        on nodes: [String] = ["n1"],
        host: String? = nil,
        created: Int64 = 0
    ) throws -> DesiredApp {
        var service = Service(name: "web", image: "a", replicas: nodes.count)
        service.ports = try ports.map { text in
            var port = try PublishedPort.parse(text)
            port.mode = mode
            return port
        }
        if let host { service.endpoints = [Endpoint(service: "web", protocol: .http, host: host, port: 80)] }
        var assignment = Assignment()
        for (index, node) in nodes.enumerated() {
            assignment[ContainerID(app: name, service: "web", replica: index)] = node
        }
        return DesiredApp(app: App(name: name, services: [service]), assignment: assignment, createdAt: created)
    }

    private let nodes = ["n1", "n2", "n3"].map { PortNode(Node(id: $0, address: ""), isPublic: false) }

    private func makeTable(_ apps: [DesiredApp]) -> PortTable { PortTable(apps, nodes: nodes) }

    private func conflict(of new: DesiredApp, with old: DesiredApp) -> String? {
        makeTable([old]).conflict(with: makeTable([new]).entries)
    }

    private let one = IPv4Address(10, 0, 0, 2)
    private let two = IPv4Address(10, 0, 1, 2)

    @Test func portForwardsToLocalOrAllReplicas() throws {
        let apps = try [app("a", ["80:80"], on: ["n1", "n2"]), app("b", ["81:81"], mode: .host, on: ["n1", "n2"])]
        let table = makeTable(apps)
        let own = ["a.web": [Replica(address: one)], "b.web": [Replica(address: one)]]
        let all = own.mapValues { [Replica(address: two)] + $0 }
        let ports = table.forwards(on: "n1", all: all, own: own).map(\.1)
        #expect(ports.map(\.targets) == [[one, two], [one]])
        // A node without a replica publishes only the mesh port.
        #expect(table.forwards(on: "n3", all: all, own: [:]).map(\.0.service) == ["a.web"])
    }

    /// The apps were created on opposite sides of a network partition.
    @Test func theOlderAppKeepsItsPort() throws {
        let table = makeTable(try [app("new", ["80:80"], created: 2), app("old", ["80:81"], created: 1)])
        #expect(table.entries.map(\.service) == ["old.web"])
        #expect(table.refused.map(\.holder) == ["old.web"] && table.refused.map(\.entry.service) == ["new.web"])
        // On different nodes, both apps keep their port.
        let apart = try [app("new", ["80:80"], mode: .host), app("old", ["80:81"], mode: .host, on: ["n2"])]
        #expect(makeTable(apart).refused.isEmpty)
    }

    @Test func portConflictNamesTheOtherApp() throws {
        let old = try app("old", ["80:81", "9000:9000"], mode: .host)
        let new = try app("new", ["80:80"])
        let objection = try #require(conflict(of: new, with: old))
        #expect(objection.contains("80:80") && objection.contains("old.web"))
        // The placement finds a node where it is free.
        let alike = try app("new", ["80:80"], mode: .host, on: ["n2"])
        #expect(conflict(of: alike, with: old) == nil)
        #expect(
            PortTable.taken(by: [old, alike], without: "new", nodes: nodes)["n1"]?.map(\.service) == [
                "old.web", "old.web",
            ]
        )
        #expect(PortTable.taken(by: [old], without: "old", nodes: nodes).isEmpty)
        // An app does not conflict with its own ports.
        try expectNil(conflict(of: app("old", ["80:80"]), with: old))
    }

    @Test func proxyPortsAreReservedWhileAnAppHasAHostName() throws {
        let port = try app("a", ["80:80"])
        let host = try app("b", [], host: "www.example.org")
        #expect(PortTable.objection(to: port.app, among: [], front: [80, 443]) == nil)
        for (new, old) in [(port, host), (host, port)] {
            let objection = try #require(PortTable.objection(to: new.app, among: [old], front: [80, 443]))
            #expect(objection.contains("a.web") && objection.contains("www.example.org"), "\(objection)")
            #expect(objection.contains("x-ports") && objection.contains("another port"), "\(objection)")
        }
        var onHost = host.app
        onHost.services[0].networkMode = .host
        #expect(
            PortTable.objection(to: onHost, among: [], front: [80, 443])?.contains("b.web publishes port 80") == true
        )
        try expectNil(PortTable.objection(to: app("a", ["80:80/udp"]).app, among: [host], front: [80, 443]))
    }

    /// Otherwise, the older app would receive the other app's connections.
    @Test func portConflictIsDetectedBetweenInterfaceAndSubnet() throws {
        let (thief, victim) = (try app("a", ["eth0:5432:5432"]), try app("b", ["10.0.0.0/8:5432:5432"]))
        #expect(conflict(of: thief, with: victim)?.contains("b.web") == true)
    }

    /// The ports are reserved even while no proxy is running, or the next proxy would send its queries to the app.
    @Test(arguments: ["127.0.0.1:920-980:920-980/udp", "980:80", "900-920:900-920"])
    func appsCannotPublishInternalProxyPorts(port: String) throws {
        let thief = try app("a", [port])
        #expect(PortTable.objection(to: thief.app, among: [], front: [])?.contains("920 to 980") == true)
        // The nodes do not rely on that check.
        #expect(makeTable([thief]).entries.isEmpty && makeTable([thief]).refused.map(\.holder) == ["the proxy"])
    }

    @Test func aNewPortDoesNotExposeOldReplicas() throws {
        func targets(from old: DesiredApp, to port: String) throws -> Int {
            var changing = try app("a", [port])
            changing.rollout = Rollout(.updating(.init()), former: [.init(old.release, slots: Set(old.ids(on: "n1")))])
            let all = ["a.web": [Replica(address: one), Replica(address: two, number: 1)]]
            return makeTable([changing]).forwards(on: "n1", all: all, own: all).flatMap(\.1.rules).count
        }
        try expectEqual(targets(from: app("a", ["127.0.0.1:81:80"]), to: "81:80"), 1)
        try expectEqual(targets(from: app("a", ["81:80"]), to: "127.0.0.1:81:80"), 2)
        var guarded = try app("a", [])
        try expectEqual(targets(from: guarded, to: "81:80"), 2)
        var http = Endpoint.HTTP()
        http.users = ["me": "hash"]
        guarded.app.services[0].endpoints = [
            Endpoint(service: "http", protocol: .http, host: "x.test", port: 80, http: http)
        ]
        try expectEqual(targets(from: guarded, to: "81:80"), 1)
    }

    @Test func duringARolloutOldReplicasKeepTheirPort() throws {
        var changing = try app("a", ["80:9090"])
        let old = try app("a", ["80:8080"])
        changing.rollout = Rollout(.updating(.init()), former: [.init(old.release, slots: Set(old.ids(on: "n1")))])
        let all = ["a.web": [Replica(address: one), Replica(address: two, number: 1)]]
        let rules = makeTable([changing]).forwards(on: "n1", all: all, own: all).flatMap(\.1.rules)
        #expect(rules.map { $0.split(separator: " ").last } == ["10.0.0.2:8080", "10.0.1.2:9090"])
    }
}
